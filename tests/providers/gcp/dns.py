"""Cloud DNS: zones and their record sets."""

from tests.providers.gcp.compute import ROOT, already_exists, not_found
from tests.providers.tree import ApiError, collection_of, name_of, parent_of

_DONE = {"id": "1", "status": "done"}


class Dns:
    def __init__(self, tree):
        self.tree = tree

    def answer(self, method, path, query, body):
        match method, name_of(path):
            case "GET", "managedZones":
                return {"managedZones": self.tree.children(path)}
            case "GET", "rrsets":
                wanted = query.keys() & {"name", "type"}
                return {"rrsets": [item for item in self.tree.children(path) if all(item[key] == query[key] for key in wanted)]}
            case "POST", "changes":
                self.change(parent_of(path), body.get("additions", ()), body.get("deletions", ()))
                return _DONE
            case "GET", _ if collection_of(path) == "changes":
                return _DONE
        raise NotImplementedError(path)

    def create_zone(self, domain, visibility):
        path = f"{ROOT}/managedZones/{visibility}"
        self.tree[path] = {"name": visibility, "id": "1", "dnsName": f"{domain}.", "visibility": visibility}
        return path

    def change(self, zone, additions, deletions=()):
        for record in deletions:
            path = _path(zone, record)
            if path not in self.tree:
                raise not_found(path)
            if self.tree[path] != record:  # Cloud DNS API, Change.deletions: they must match exactly
                raise ApiError(412, "conditionNotMet", f"Precondition not met for '{path}'")
            del self.tree[path]
        for record in additions:
            path = _path(zone, record)
            if path in self.tree:
                raise already_exists(path)
            self.tree[path] = record


def _path(zone, record):
    return f"{zone}/rrsets/{record['name']} {record['type']}"
