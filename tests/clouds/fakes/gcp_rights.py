"""Permissions that the Google plugin's requests take.

Which requests it makes: hashicorp/terraform-provider-google, google/services/compute/resource_compute_*.go. What each takes:
docs.cloud.google.com/compute/docs/reference/rest, under the method.
"""

from __future__ import annotations

_C = "gcp:compute/"
_KINDS = {  # token -> collection, as permissions are called by it, and where its operations are waited for
    f"{_C}network:Network": ("networks", "global"),
    f"{_C}subnetwork:Subnetwork": ("subnetworks", "region"),
    f"{_C}firewall:Firewall": ("firewalls", "global"),
    f"{_C}resourcePolicy:ResourcePolicy": ("resourcePolicies", "region"),
    f"{_C}router:Router": ("routers", "region"),
    f"{_C}address:Address": ("addresses", "region"),
    f"{_C}disk:Disk": ("disks", "zone"),
    f"{_C}instance:Instance": ("instances", "zone"),
    f"{_C}instanceGroup:InstanceGroup": ("instanceGroups", "zone"),
    f"{_C}regionHealthCheck:RegionHealthCheck": ("regionHealthChecks", "region"),
    f"{_C}regionBackendService:RegionBackendService": ("regionBackendServices", "region"),
    f"{_C}forwardingRule:ForwardingRule": ("forwardingRules", "region"),
}
_MORE = {  # besides `create`, `get` and `delete`
    f"Create {_C}subnetwork:Subnetwork": ("networks.updatePolicy",),
    f"Create {_C}firewall:Firewall": ("networks.updatePolicy",),
    f"Update {_C}firewall:Firewall": ("firewalls.update", "networks.updatePolicy"),
    f"Delete {_C}firewall:Firewall": ("networks.updatePolicy",),
    f"Create {_C}router:Router": ("networks.updatePolicy",),
    f"Create {_C}address:Address": ("addresses.setLabels", "addresses.createInternal", "subnetworks.use"),
    f"Update {_C}address:Address": ("addresses.setLabels",),
    f"Delete {_C}address:Address": ("addresses.deleteInternal",),
    f"Create {_C}disk:Disk": ("disks.setLabels",),
    f"Update {_C}disk:Disk": ("disks.setLabels", "disks.resize"),
    f"Create {_C}instance:Instance": (
        "disks.create", "disks.use", "disks.setLabels", "images.useReadOnly", "subnetworks.use", "subnetworks.useExternalIp",
        "addresses.use", "addresses.useInternal", "instances.setMetadata", "instances.setLabels", "resourcePolicies.use",
        "instances.addResourcePolicies", "instances.setTags",
    ),
    f"Update {_C}instance:Instance": (
        "instances.setLabels", "instances.setMetadata", "instances.attachDisk", "instances.detachDisk", "disks.use",
        "instances.start",
    ),
    f"Create {_C}instanceGroup:InstanceGroup": ("instanceGroups.update", "instances.use", "networks.use"),
    f"Update {_C}instanceGroup:InstanceGroup": ("instanceGroups.update", "instances.use"),
    f"Create {_C}regionBackendService:RegionBackendService": ("instanceGroups.use", "regionHealthChecks.useReadOnly"),
    f"Update {_C}regionBackendService:RegionBackendService": ("regionBackendServices.update", "instanceGroups.use"),
    f"Create {_C}forwardingRule:ForwardingRule": ("forwardingRules.setLabels", "regionBackendServices.use", "addresses.use"),
}  # fmt: skip
# Cloud NAT is a part of its router.
_NAT = {f"{method} {_C}routerNat:RouterNat": ("routers.get", "routers.update") for method in ("Create", "Update", "Delete")}
_VERBS = {"Create": "create", "Read": "get", "Update": "get", "Delete": "delete"}


def _compute(*names: str) -> tuple[str, ...]:
    return tuple(f"compute.{name}" for name in names)


RIGHTS = {
    f"{method} {token}": _compute(f"{kind}.{verb}", f"{place}Operations.get", *_MORE.get(f"{method} {token}", ()))
    for token, (kind, place) in _KINDS.items()
    for method, verb in _VERBS.items()
} | {key: _compute(*names) for key, names in {**_NAT, f"Read {_C}routerNat:RouterNat": ("routers.get",)}.items()}
_GETS = ("instance", "disk", "address", "forwardingRule", "network", "subnetwork", "router", "resourcePolicy")
RIGHTS |= {
    f"{_C}get{name[0].upper()}{name[1:]}:get{name[0].upper()}{name[1:]}": RIGHTS[f"Read {_C}{name}:{name[0].upper()}{name[1:]}"][
        :1
    ]
    for name in _GETS
}
RIGHTS |= {
    "gcp:cloudasset/getSearchAllResources:getSearchAllResources": ("cloudasset.assets.searchAllResources",),
    f"{_C}getAddresses:getAddresses": _compute("addresses.list"),
    f"{_C}getRegions:getRegions": _compute("regions.list"),
    f"{_C}getZones:getZones": _compute("zones.list"),
    f"{_C}getMachineTypes:getMachineTypes": _compute("machineTypes.list"),
    f"{_C}getImage:getImage": _compute("images.get", "images.getFromFamily"),
    "gcp:organizations/getClientConfig:getClientConfig": (),
}
