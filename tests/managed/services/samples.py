"""A small cluster at each service: as a document, as a spec and as a plan."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.model.managed_cluster_types import GROUP_LABEL, POOL_LABEL, ManagedPlan, NodePool
from sloth.model.spec import AccessSpec, ClusterSpec, KubernetesSpec, PoolSpec
from tests.clouds import strict

SERVICES = ("aks", "eks", "gke")
NAME, HERE = "shop", "198.51.100.7/32"
SIZES = {
    "aks": ("Standard_D2s_v5", "Standard_D4s_v5"),
    "eks": ("m7i.large", "m7i.xlarge"),
    "gke": ("e2-standard-2", "e2-standard-4"),
}
ZONES = {
    "aks": ("westeurope-1", "westeurope-2"),
    "eks": ("eu-central-1a", "eu-central-1b"),
    "gke": ("europe-west3-a", "europe-west3-b"),
}


def plugins(name: str) -> tuple[Any, Any]:
    """The service and its cloud."""
    service = registry.managed(name)
    return service, registry.provider(service.provider)


def document(name: str, version: str = "1.35") -> dict[str, Any]:
    """The pool `work` comes first; AKS also has `system`."""
    provider = registry.managed(name).provider
    pools = [{"name": pool, "role": "worker", "provider": provider, "count": 2} for pool in ("work", "system")]
    return {
        "apiVersion": "sloth.dev/v1",
        "kind": "Cluster",
        "metadata": {"name": NAME},
        "spec": {
            "kubernetes": {"distribution": name, "version": version},
            "access": {"api": [HERE]},
            "providers": {provider: {"size": SIZES[name][0], "location": ZONES[name][0]}},
            "pools": pools[: 2 if name == "aks" else 1],
        },
    }


def spec(name: str, /, **changes: Any) -> ClusterSpec:
    """The spec of `document`."""
    given = document(name)["spec"]
    pools = tuple(PoolSpec(**pool) for pool in given["pools"])
    about = {"kubernetes": KubernetesSpec(distribution=name), "access": AccessSpec(api=(HERE,)), "providers": given["providers"]}
    return replace(ClusterSpec(name=NAME, pools=pools, **about), **changes)


def pool(name: str, called: str = "work1", **changes: Any) -> NodePool:
    """A pool of two nodes."""
    labels = {POOL_LABEL: called.rstrip("12"), GROUP_LABEL: called}
    about = {"size": SIZES[name][0], "locations": ZONES[name][:1], "count": 2, "version": "1.35", "labels": labels}
    return NodePool(name=called, pool=labels[POOL_LABEL], **{**about, **changes})


def plan(name: str, *pools: NodePool, **changes: Any) -> ManagedPlan:
    """With these pools, else `work1`; at AKS also `system`."""
    pools = (*([pool(name, "system")] if name == "aks" else []), *(pools or [pool(name)]))
    made = ManagedPlan(
        cluster=NAME,
        network=plugins(name)[1].default_network,
        options={},
        servers=(),
        locations=ZONES[name][:1],
        access_api=(HERE,),
        private=not all(each.public for each in pools),
        version="1.35",
        addons_version="1.35",
        pools=pools,
        pods="10.42.0.0/16",
        services="10.43.0.0/16",
        admins=("arn:aws:iam::111122223333:role/ci/first",) if name == "eks" else (),
        created="2026-12-26T00:00:00Z",
    )
    return replace(made, **changes)


def declare(name: str, fake: Any, wanted: ManagedPlan) -> None:
    """Run the program without the engine: what it declares is created or changed at once."""
    service, cloud = plugins(name)
    strict.run(fake, lambda: service.declare(cloud, wanted))


def survey(name: str, fake: Any) -> Any:
    """What the plugin sees at the fake."""
    service, cloud = plugins(name)
    return strict.run(fake, lambda: service.survey(cloud, spec(name)))
