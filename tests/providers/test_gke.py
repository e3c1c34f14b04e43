"""GKE, judged by the real provider."""

from tests.providers.gcp.api import Google
from tests.providers.gcp.compute import REGION, ROOT
from tests.providers.gcp.strangers import add_ingress
from tests.providers.life import HERE, Life

CLUSTER = f"{ROOT}/locations/{REGION}/clusters/shop"
NETWORK = f"{ROOT}/global/networks/shop-network"
SUBNET = f"{ROOT}/regions/{REGION}/subnetworks/shop-subnet"


def change_settings(bed):
    Life.changes["access"](bed)
    bed.spec["kubernetes"]["channel"] = "stable"
    bed.pool("work").update(labels={"tier": "batch"}, taints=["night=yes:NoExecute"])


class TestLife(Life):
    name = "gke"
    stand_in = Google
    spec = {
        "providers": {"gcp": {"size": "e2-standard-2", "location": [f"{REGION}-b", f"{REGION}-c"]}},
        "kubernetes": {"distribution": "gke", "version": "1.35"},
        "access": {"api": HERE},
        "pools": [
            {"name": "system", "role": "worker", "provider": "gcp", "count": 2},
            {
                "name": "work",
                "role": "worker",
                "provider": "gcp",
                "count": 2,
                "size": "c4a-standard-2",
                "spot": True,
                "public": False,
                "taints": ["batch=yes:NoSchedule"],
            },
        ],
    }
    growth = 2  # one in each zone
    changes = {"labels": Life.changes["labels"], "settings": change_settings}
    lost = ("cluster", "work1", "nodes", "nodes-role")
    unknown_inputs = {"google_container_node_pool.node_config.taintConfig"}  # newer than the pinned provider

    def test_up_closes_an_api_that_was_opened_by_hand(self, bed):
        before = bed.api.inventory()
        endpoints = bed.api.tree[CLUSTER]["controlPlaneEndpointsConfig"]
        endpoints["ipEndpointsConfig"]["authorizedNetworksConfig"] = {}
        endpoints["dnsEndpointConfig"]["allowExternalTraffic"] = True  # authorized networks do not apply to it
        bed.api.compute.update(SUBNET, {"privateIpGoogleAccess": False})
        bed.api.compute.update(f"{ROOT}/regions/{REGION}/routers/shop-router", {"nats": []})
        bed.up()
        assert bed.api.inventory() == before

    def test_finally_down_leaves_the_account_as_it_was(self, bed):
        """Also delete what the cluster's controllers have left in its VPC."""
        add_ingress(bed.api.compute, "web", NETWORK, SUBNET)
        super().test_finally_down_leaves_the_account_as_it_was(bed)
