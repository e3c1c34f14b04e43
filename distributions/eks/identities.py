"""The ServiceAccounts that get an IAM role through Pod Identity."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from sloth.api import SlothError, not_possible


@dataclass(frozen=True)
class Identity:
    """A ServiceAccount and its role."""

    namespace: str
    account: str
    policies: tuple[str, ...] = ()
    role: str = ""  # ARN of an existing role; "" = sloth creates one

    @property
    def name(self) -> str:
        """The association's logical name, and the suffix of the role name. Unique, because a namespace has no dots."""
        return f"pod.{self.namespace}.{self.account}"


AUTOSCALER = Identity("eks-autoscaler", "cluster-autoscaler")  # as in addons/eks-autoscaler
DISK_DRIVER = Identity("kube-system", "ebs-csi-controller-sa")


def list_identities(settings: Mapping[str, Any], *, autoscaled: bool) -> list[Identity]:
    """List the pod identities in `spec.kubernetes`, and the autoscaler's identity if `autoscaled` is true."""
    given = [
        Identity(entry["namespace"], entry["serviceAccount"], tuple(entry.get("policies", ())), entry.get("role", ""))
        for entry in settings.get("identities", ())
    ]
    return [*given, AUTOSCALER] if autoscaled else given


def check_identities(settings: Mapping[str, Any]) -> Iterator[SlothError]:
    """Check that each ServiceAccount gets exactly one role."""
    taken = {AUTOSCALER.name, DISK_DRIVER.name}
    for index, identity in enumerate(list_identities(settings, autoscaled=False)):
        where = f"spec.kubernetes.identities[{index}]"
        account = f"{identity.namespace}/{identity.account}"
        if bool(identity.policies) == bool(identity.role):
            yield not_possible(where, f"{account} needs either `policies` or `role`", "set exactly one of them")
        if identity.name in taken:
            yield not_possible(where, f"{account} has a role already, and EKS allows only one", "remove this entry")
        taken.add(identity.name)
