"""The real controller manager and CSI driver of Azure, against a fake with the resources that providers/azure declares."""

import pytest

from sloth import registry
from tests.integrations.cloud_addons.controllers import NODE
from tests.integrations.cloud_addons.proxy import TOKEN, serve
from tests.kube.addons.test_clouds import ID

GROUP = f"/subscriptions/{ID}/resourceGroups/shop-group/providers"
NETWORK, MACHINE = f"{GROUP}/Microsoft.Network", f"{GROUP}/Microsoft.Compute/virtualMachines/{NODE}"
LOGIN = f"https://login.microsoftonline.com/{ID}"


class Azure:
    """PUT, PATCH, GET and DELETE by id, in any letter case, finished at once.

    Sources: Azure/azure-resource-manager-rpc, "Resource API Reference"; learn.microsoft.com/rest/api for the fields.
    """

    def __init__(self):
        self.items = {}
        nic = f"{NETWORK}/networkInterfaces/shop-{NODE}-nic"
        main = {"name": "main", "properties": {"primary": True, "privateIPAddress": "10.140.0.4"}}
        main["properties"]["privateIPAddressVersion"] = "IPv4"
        self.put(nic, {"properties": {"ipConfigurations": [main], "virtualMachine": {"id": MACHINE}}})
        parts = {"networkProfile": {"networkInterfaces": [{"id": nic}]}, "storageProfile": {"dataDisks": []}}
        self.put(MACHINE, {"properties": {**parts, "hardwareProfile": {"vmSize": "Standard_D2s_v5"}}})
        for name in ("shop-firewall", "shop-services"):
            self.put(f"{NETWORK}/networkSecurityGroups/{name}", {"properties": {"securityRules": []}})
        self.put(f"{NETWORK}/loadBalancers/shop-balancer", {"properties": {}})

    def all(self, kind):
        """Name -> properties."""
        return {each["name"]: each["properties"] for each in self.items.values() if each["id"].split("/")[-2] == kind}

    def put(self, path, body):
        made = self.items[path.lower()] = {"location": "westeurope", **body, "id": path, "name": path.rpartition("/")[2]}
        own = made["properties"]
        own["provisioningState"] = "Succeeded"
        for kind, parts in own.items():
            for part in parts if isinstance(parts, list) else ():
                part["id"] = f"{path}/{kind}/{part['name']}"
        if "/publicIPAddresses/" in path:
            own["ipAddress"] = "203.0.113.7"
        if "/disks/" in path:
            own["diskState"] = "Unattached"
        if "storageProfile" in own:
            disks = own["storageProfile"]["dataDisks"]
            disks[:] = [each for each in disks if not each.get("toBeDetached")]
        return made

    def answer(self, method, url, body):
        path, key = url.path, url.path.lower()
        if not key.startswith("/subscriptions/"):
            return login(path, body)
        if key.endswith("/providers/microsoft.compute"):
            return 200, {"resourceTypes": [{"resourceType": "virtualMachines", "zoneMappings": []}]}
        if method == "PUT":
            return 200, self.put(path, body)
        if key.count("/") % 2:
            return 200, {"value": [each for name, each in self.items.items() if name.rpartition("/")[0] == key]}
        if key not in self.items:
            return 404, {"error": {"code": "ResourceNotFound"}}
        if method == "PATCH":
            return 200, self.put(path, {"properties": self.items[key]["properties"] | body["properties"]})
        return 200, self.items.pop(key) if method == "DELETE" else self.items[key]


def login(path, body):
    """Source: learn.microsoft.com/entra/identity-platform, "OpenID Connect" and "client credentials flow"."""
    if path == f"/{ID}/oauth2/v2.0/token":
        return (200, TOKEN) if b"client_secret=testing" in body and f"client_id={ID}".encode() in body else (401, {})
    if path.endswith("/discovery/instance"):
        return 200, {"tenant_discovery_endpoint": f"{LOGIN}/v2.0/.well-known/openid-configuration"}
    if path.endswith("/openid-configuration"):
        ends = {"token_endpoint": "oauth2/v2.0/token", "authorization_endpoint": "oauth2/v2.0/authorize", "issuer": "v2.0"}
        return 200, {name: f"{LOGIN}/{end}" for name, end in ends.items()}
    return 404, {}


@pytest.fixture
def azure(controllers, stack, tmp_path):
    made = Azure()
    controllers.node(NODE, registry.provider("azure").provider_id(MACHINE, ""), {})
    controllers.start(serve(made.answer, ["management.azure.com", "login.microsoftonline.com"], tmp_path, stack))
    return made


@pytest.mark.parametrize("addon", ["azure-ccm"])
def test_a_load_balancer_is_created_and_deleted(azure, controllers):
    with controllers.load_balancer() as address:
        assert address["ip"] == "203.0.113.7"
        (rule,) = (each["properties"] for each in azure.all("loadBalancers")["shop"]["loadBalancingRules"])
        assert rule["enableFloatingIP"], "the nodes' firewall admits only packets that keep the load balancer's address"
        (nic,) = azure.all("networkInterfaces").values()
        assert nic["ipConfigurations"][0]["properties"]["loadBalancerBackendAddressPools"] == [rule["backendAddressPool"]]
        assert [name for name, each in azure.all("networkSecurityGroups").items() if each["securityRules"]] == ["shop-services"]
    assert (list(azure.all("loadBalancers")), azure.all("publicIPAddresses")) == (["shop-balancer"], {})


@pytest.mark.parametrize("addon", ["azure-csi"])
def test_a_volume_is_created_attached_and_deleted(azure, controllers):
    def attached():
        return [each["name"] for each in azure.all("virtualMachines")[NODE]["storageProfile"]["dataDisks"]]

    with controllers.volume(NODE, ""):
        assert (azure.all("disks")["pvc-1"]["diskSizeGB"], attached()) == (10, ["pvc-1"])
    assert (azure.all("disks"), attached()) == ({}, [])
