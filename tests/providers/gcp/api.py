"""One project at Google: passes each request to its service, if the role allows it."""

import json
from copy import deepcopy

from tests.providers.gcp import permissions
from tests.providers.gcp.assets import Assets
from tests.providers.gcp.compute import DONE, LINK, PROJECT, SIZES, Compute
from tests.providers.gcp.container import Container
from tests.providers.gcp.dns import Dns
from tests.providers.gcp.iam import Iam
from tests.providers.gcp.strangers import add_strangers
from tests.providers.rest import Rest
from tests.providers.tree import ApiError, Tree, collection_of

_CREDENTIALS = {"type": "authorized_user", "client_id": "test", "client_secret": "test", "refresh_token": "test"}
_LOGIN = {"access_token": "test", "expires_in": 3600, "token_type": "Bearer", "email": "test@example.com"}


class Google(Rest):
    cloud = "gcp"
    hosts = ("*.googleapis.com",)
    settings = {"batching": {"enableBatching": False}}  # it waits three seconds for further grants
    renamed = {
        "gcp:projects/getIamPolicy:getIamPolicy": "google_project_iam_policy",
        "gcp:projects/iAMMember:IAMMember": "google_project_iam_member",
        "gcp:serviceaccount/account:Account": "google_service_account",
        "gcp:serviceaccount/getAccount:getAccount": "google_service_account",
    }

    def __init__(self, folder):
        super().__init__(folder)
        self.env |= {
            "GOOGLE_CREDENTIALS": json.dumps(_CREDENTIALS),
            "GOOGLE_PROJECT": PROJECT,
            "GOOGLE_COMPUTE_CUSTOM_ENDPOINT": f"{self.url}/compute/v1/",  # also for sloth's own requests
            "GCE_METADATA_HOST": self.url.removeprefix("http://"),  # Google's client asks it even with credentials
            # Together they switch off the provider's cache of pools. Pulumi starts a plugin for each operation; this one stays.
            "VCR_MODE": "off",
            "VCR_PATH": str(folder),
        }
        self.tree = Tree()
        self.compute = Compute(self.tree)
        self.assets = Assets(self.tree)
        self.container = Container(self.tree, self.compute)
        self.dns = Dns(self.tree)
        self.iam = Iam(self.tree)
        add_strangers(self, "shop")
        self._strangers = set(self.tree)

    def inventory(self):
        members = {f"{group}/members": sorted(instances) for group, instances in self.compute.members.items()}
        return deepcopy({**self.tree, **members})

    def count_nodes(self):
        own = self.tree.keys() - self._strangers
        instances = sum(collection_of(path) == "instances" for path in own)
        return instances + sum(self.tree[path].get("targetSize", 0) for path in own)

    def complete_result(self, token, result):
        if token.endswith(":getMachineTypes"):
            for size in result["machineTypes"]:
                size["architecture"] = SIZES[size["name"]]
        if token.endswith(":getAddresses"):  # only the beta provider has their labels
            for address in result["addresses"] or ():
                address["labels"] = self.tree[address["selfLink"].removeprefix(LINK)]["labels"]
        return result

    def answer(self, method, path, query, body):
        try:
            return 200, self._route(method, path, query, body)
        except ApiError as error:
            reason = {"reason": error.code, "message": str(error)}
            return error.status, {"error": {"code": error.status, "message": str(error), "errors": [reason]}}

    def _route(self, method, url, query, body):
        if "projects/" not in url:
            return _LOGIN
        path = url[url.index("projects/") :]
        if path.endswith(":searchAllResources"):
            self._require(["cloudasset.assets.searchAllResources"])
            return self.assets.search(query)
        if url.startswith("compute/"):
            self._require(permissions.for_compute(method, path, body, self.tree.get(path, {})))
            service = self.compute
        elif url.startswith("dns/"):
            self._require([permissions.DNS_ROLE])
            service = self.dns
        elif "/locations/" in path:
            self._require(permissions.for_container(method, path))
            service = self.container
        else:
            self._require(permissions.for_iam(method, path))
            service = self.iam
        return DONE if "/operations/" in path else service.answer(method, path, query, body)

    def _require(self, needed):
        if missing := self.find_missing(*needed):
            raise ApiError(403, "forbidden", f"Required '{missing[0]}' permission for 'projects/{PROJECT}'")
