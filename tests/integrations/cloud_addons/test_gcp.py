"""Google's real provider and CSI driver, against a fake with the resources that providers/gcp declares."""

import json
from urllib.parse import parse_qs

import pytest

from sloth import registry
from tests.integrations.cloud_addons.controllers import NODE
from tests.integrations.cloud_addons.proxy import TOKEN, serve

API, PROJECT, ZONE = "https://www.googleapis.com/compute/v1/", "projects/shop-1234", "europe-west3-a"
MACHINE = f"{PROJECT}/zones/{ZONE}/instances/{NODE}"
# Source: docs.cloud.google.com/compute/docs/metadata/predefined-metadata-keys
METADATA = {"project/project-id": "shop-1234", "instance/zone": f"projects/1/zones/{ZONE}"}


class Google:
    """insert, get, list and delete; operations are done at once. Source: docs.cloud.google.com/compute/docs/reference/rest."""

    def __init__(self):
        self.items = {}
        self.insert(f"{PROJECT}/zones/{ZONE}", {"region": f"{API}{PROJECT}/regions/{ZONE[:-2]}"})
        self.insert(MACHINE, {"disks": [], "machineType": f"{API}{PROJECT}/zones/{ZONE}/machineTypes/e2-standard-2"})

    def all(self, kind):
        return [each for path, each in self.items.items() if path.split("/")[-2] == kind]

    def insert(self, path, body):
        *_, kind, name = path.split("/")
        own = {"addresses": {"address": "203.0.113.7"}, "disks": {"status": "READY", "zone": f"{API}{PROJECT}/zones/{ZONE}"}}
        self.items[path] = {**body, **own.get(kind, {}), "name": name, "selfLink": API + path}

    def answer(self, method, url, body):
        if url.path == "/token":
            return 200, TOKEN
        if known := METADATA.get(url.path.removeprefix("/computeMetadata/v1/")):
            return 200, known
        path = url.path[url.path.find("projects/") :]
        above, _, last = path.rpartition("/")
        done = {"name": "1", "status": "DONE", "selfLink": f"{API}{PROJECT}/global/operations/1"}
        if "/operations/" in path:
            return 200, done
        if last == "attachDisk":
            self.items[above]["disks"].append(body)
            self.items[body["source"][body["source"].find("projects/") :]]["users"] = [API + above]
        elif last == "detachDisk":
            disks = self.items[above]["disks"]
            disks[:] = [each for each in disks if [each["deviceName"]] != parse_qs(url.query)["deviceName"]]
        elif method == "POST":
            self.insert(f"{path}/{body['name']}", body)
        elif last in ("zones", "instances"):
            return 200, {"items": self.all(last)}
        elif path not in self.items:
            return 404, {"error": {"code": 404, "errors": [{"reason": "notFound"}]}}
        elif method == "GET":
            return 200, self.items[path]
        else:
            assert method == "DELETE"
            del self.items[path]
        return 200, done


@pytest.fixture
def google(addon, controllers, stack, tmp_path, monkeypatch):
    made = Google()
    env = serve(made.answer, ["*.googleapis.com"], tmp_path, stack)
    key = {"type": "service_account", "client_email": "addon@example.com", "private_key": (tmp_path / "tls.key").read_text()}
    monkeypatch.setenv("CLUSTER_TOKEN", json.dumps({**key, "token_uri": "https://oauth2.googleapis.com/token"}))
    controllers.node(NODE, registry.provider("gcp").provider_id(MACHINE, ZONE), {"topology.kubernetes.io/zone": ZONE})
    controllers.start({**env, "GCE_METADATA_HOST": env["HTTP_PROXY"]}, in_cluster=addon == "gcp-csi")
    return made


@pytest.mark.parametrize("addon", ["gcp-ccm"])
def test_a_load_balancer_is_created_and_deleted(google, controllers):
    before = set(google.items)
    with controllers.load_balancer() as address:
        assert address["ip"] == "203.0.113.7"
        ((target,),) = (each["instances"] for each in google.all("targetPools"))
        assert target == MACHINE.removeprefix(PROJECT)
        rules = {(each["network"].rpartition("/")[2], *each["targetTags"]) for each in google.all("firewalls")}
        assert rules == {("shop-network", "shop-targets")}
    assert set(google.items) == before


@pytest.mark.parametrize("addon", ["gcp-csi"])
def test_a_volume_is_created_attached_and_deleted(google, controllers):
    with controllers.volume(MACHINE, ZONE):
        (disk,) = google.all("disks")
        assert (disk["type"].rpartition("/")[2], disk["users"]) == ("pd-balanced", [API + MACHINE])
    assert (google.all("disks"), google.items[MACHINE]["disks"]) == ([], [])
