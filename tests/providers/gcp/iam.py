"""Service accounts, and the project's policy. Each grant is a resource of the tree, so that one that is left shows."""

from tests.providers.gcp.compute import PROJECT, ROOT, not_found
from tests.providers.tree import ApiError, name_of


class Iam:
    def __init__(self, tree):
        self.tree = tree

    def answer(self, method, path, query, body):
        any_project = path.startswith("projects/-/")
        path = path.replace("projects/-", ROOT)
        if path.endswith("IamPolicy"):
            return self._policy(body.get("policy"))
        if method == "POST":
            return self.create_account(body["accountId"], body["serviceAccount"])
        if path not in self.tree:
            if any_project:  # hashicorp/terraform-provider-google#3349
                raise ApiError(403, "forbidden", "Permission 'iam.serviceAccounts.get' denied on resource (or it may not exist)")
            raise not_found(path)
        if method == "DELETE":
            del self.tree[path]
            return {}
        self.tree[path].update(body.get("serviceAccount", {}))
        return self.tree[path]

    def create_account(self, name, fields):
        email = f"{name}@{PROJECT}.iam.gserviceaccount.com"
        path = f"{ROOT}/serviceAccounts/{email}"
        if path in self.tree:
            raise ApiError(409, "alreadyExists", f"Service account {name} already exists")
        self.tree[path] = {**fields, "name": path, "email": email, "projectId": PROJECT}
        return self.tree[path]

    def grant(self, role, member):
        self.tree[f"{ROOT}/grants/{name_of(role)} {member}"] = {"role": role, "member": member}

    def _policy(self, new):
        if new:
            self.tree.remove(f"{ROOT}/grants")
            for binding in new.get("bindings", ()):
                for member in binding["members"]:
                    self.grant(binding["role"], member)
        members = {}
        for grant in self.tree.children(f"{ROOT}/grants"):
            members.setdefault(grant["role"], []).append(grant["member"])
        return {"etag": "AA==", "bindings": [{"role": role, "members": members[role]} for role in members]}
