"""Models the rotation of CAs, with a period in which both the old and the new CAs are trusted.

The stages follow kubernetes.io, "Manual Rotation of CA Certificates": all components trust the old and the new CAs, then the new
CAs sign all certificates, and then the old CAs are removed. Each stage is recorded before it is applied, so that a run can be
interrupted anywhere.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any, Literal

from sloth.model.secret import Secret

# trust: both are trusted, the old ones sign. leaves: control planes show what the new ones signed. nodes: kubelets do as well.
# drop: only the new ones are trusted.
Stage = Literal["trust", "leaves", "nodes", "drop"]
_END = "-----END CERTIFICATE-----\n"
STAGES: tuple[Stage, ...] = ("trust", "leaves", "nodes", "drop")


@dataclass(frozen=True, kw_only=True)
class Authority:
    """The old and the new version of one CA. Certificates are PEM."""

    old: str
    new: str
    key: Secret  # of the new one

    @property
    def chain(self) -> str:
        """The bundle if the old CA cross-signed: the signer, the signer's root as signed by the old CA, then the roots.

        In this order, because OpenSSL continues with the first certificate that matches, and the root itself leads no further.
        """
        (own, *new), (crossed, *old) = _split_pem_certificates(self.new), _split_pem_certificates(self.old)
        return "".join((own, crossed, *new, *old))


@dataclass(frozen=True, kw_only=True)
class Rotation:
    """An unfinished rotation."""

    id: str  # tells it from an earlier one
    stage: Stage
    authorities: Mapping[str, Authority]  # by the name that the distribution gives it
    spared: tuple[str, ...] = ()  # `KIND NAMESPACE NAME` of workloads that do not use the authorities; not stored

    def trusted(self, name: str) -> str:
        """Return the CA certificates that are trusted in this stage. The first certificate belongs to the signing CA."""
        one = self.authorities[name]
        return {"trust": one.old + one.new, "leaves": one.new + one.old, "nodes": one.new + one.old, "drop": one.new}[self.stage]

    def signer(self, name: str) -> str:
        """The certificate that signs in this stage."""
        one = self.authorities[name]
        return one.old if self.stage == "trust" else one.new

    @property
    def mark(self) -> str:
        """Marker on nodes that have completed this stage."""
        return f"{self.id} {self.stage}"

    def next(self) -> Rotation | None:
        later = STAGES[STAGES.index(self.stage) + 1 :]
        return replace(self, stage=later[0]) if later else None

    def dump(self) -> Secret:
        """Serialize the rotation as one secret string for the state."""
        document = asdict(replace(self, authorities={}))
        del document["spared"]
        document["authorities"] = {
            name: {"old": each.old, "new": each.new, "key": each.key.reveal()} for name, each in self.authorities.items()
        }
        return Secret(json.dumps(document, sort_keys=True))


def _split_pem_certificates(text: str) -> list[str]:
    return [f"{each}{_END}" for each in text.split(_END) if each.strip()]


def parse_rotation(text: Secret | None) -> Rotation | None:
    """Parse the output of `dump`; None for None. Raises ValueError, KeyError for other input."""
    if text is None:
        return None
    document: dict[str, Any] = json.loads(text.reveal())
    found = {
        name: Authority(old=each["old"], new=each["new"], key=Secret(each["key"]))
        for name, each in document["authorities"].items()
    }
    return Rotation(id=document["id"], stage=document["stage"], authorities=found)
