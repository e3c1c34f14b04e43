"""Whether a cluster has an ingress controller."""

from __future__ import annotations

from sloth.catalogue.folder import addon_of, catalogue
from sloth.model.spec import ClusterSpec

INGRESS = "ingress"  # the capability
_CONTROLLERS = ("traefik", "ingress-nginx")  # how the names of those that distributions include end


def has_ingress(spec: ClusterSpec) -> bool:
    """Whether the spec names an addon for it, or the distribution includes one that is not disabled."""
    distribution = spec.kubernetes.distribution
    named = [addon_of(addon_spec) for addon_spec in spec.addons if addon_spec.enabled]
    if any(INGRESS in each.provides and not each.included_in(spec) for each in named):
        return True
    if any(name.endswith(_CONTROLLERS) for name in spec.kubernetes.options.get("disable", ())):
        return False
    return any(INGRESS in each.provides and distribution in each.included for each in catalogue())
