"""Finds firewall rules that a killed Pulumi process has created.

No survey lists them, and an existing network would keep them.
"""

from __future__ import annotations

from sloth.contracts.cloud import Cloud
from sloth.errors import MachinesError
from sloth.model.cloud import Found
from sloth.model.ownership import is_own_part
from sloth.pulumi.reader import EngineReader
from sloth.pulumi.settle import import_id
from sloth.pulumi.stack import EngineStack


def find_unrecorded_rules(cloud: Cloud, stack: EngineStack) -> list[Found]:
    """List the firewall rules whose creation is pending in Pulumi's state, and that exist as declared. Raises MachinesError."""
    patterns = {token: pattern for token, pattern in cloud.tagless.items() if token.endswith(":Firewall")}
    found = []
    for token, name, declared in stack.half_made() if patterns else ():
        ident = import_id(patterns.get(token, ""), declared)
        if not ident:
            continue
        try:
            live = EngineReader(cloud, stack.engine).read(token, [ident]).get(ident)
        except LookupError as error:
            summary = f"{cloud.name}: cannot read the firewall rule {name}"
            raise MachinesError("cloud/failed", summary, detail=str(error), hint="run the command again") from None
        if live and is_own_part(declared, live):
            found.append(Found(kind="firewall", id=ident, name=name, token=token))
    return found
