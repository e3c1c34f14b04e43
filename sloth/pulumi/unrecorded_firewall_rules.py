"""Finds firewall rules that a killed Pulumi process has created.

The survey of the cloud's resources does not list these rules, and the rules would remain in an existing network.
"""

from __future__ import annotations

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import MachinesError
from sloth.model.cloud_plugin_types import Found
from sloth.model.cloud_resource_ownership import matches_declared_resource
from sloth.pulumi.apply_stack import format_import_id
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.stack import PulumiStack


def find_unrecorded_rules(cloud: Cloud, stack: PulumiStack) -> list[Found]:
    """List the firewall rules whose creation is pending in Pulumi's state, and that exist as declared. Raises MachinesError."""
    patterns = {token: pattern for token, pattern in cloud.tagless.items() if token.endswith(":Firewall")}
    found = []
    for token, name, declared in stack.list_pending_creations() if patterns else ():
        ident = format_import_id(patterns.get(token, ""), declared)
        if not ident:
            continue
        try:
            live = PulumiReader(cloud, stack.engine).read(token, [ident]).get(ident)
        except LookupError as error:
            summary = f"{cloud.name}: cannot read the firewall rule {name}"
            raise MachinesError("cloud/failed", summary, detail=str(error), hint="run the command again") from None
        if live and matches_declared_resource(declared, live):
            found.append(Found(kind="firewall", id=ident, name=name, token=token))
    return found
