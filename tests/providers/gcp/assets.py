"""The asset search. Google's index is minutes behind, so this one never forgets what was deleted."""

from tests.providers.gcp.compute import matches
from tests.providers.tree import collection_of

_COLLECTIONS = {
    "compute.googleapis.com/Address": "addresses",
    "compute.googleapis.com/Disk": "disks",
    "compute.googleapis.com/Firewall": "firewalls",
    "compute.googleapis.com/ForwardingRule": "forwardingRules",
    "compute.googleapis.com/Instance": "instances",
    "compute.googleapis.com/Route": "routes",
}


class Assets:
    def __init__(self, tree):
        self.tree = tree
        self._index = {}

    def search(self, query):
        self._index.update(self.tree)
        wanted = {_COLLECTIONS[kind] for kind in query["asset_types"].split(",")}
        results = [
            {"name": f"//compute.googleapis.com/{path}", **{key: item[key] for key in ("labels", "description") if key in item}}
            for path, item in self._index.items()
            if collection_of(path) in wanted and matches(item, query.get("query"))
        ]
        return {"results": results} if results else {}
