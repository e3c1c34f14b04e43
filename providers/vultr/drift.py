"""Drift at Vultr: attachments of instances and volumes, and rules that were added to the firewall group."""

from __future__ import annotations

from sloth.api import AddedRule, CloudReader, DriftRules, LiveStack

_RULE = "vultr:index/firewallRule:FirewallRule"
_MAX_MISSES = 10  # each costs a run of the engine


def find_added_rules(live: LiveStack, reader: CloudReader) -> list[AddedRule]:
    """Try rule numbers until the group's count is explained, because no function lists rules."""
    group = live.resources.get("firewall")
    if group is None:
        return []
    own = {int(resource.id) for resource in live.resources.values() if resource.token == _RULE}
    surplus = int(group.properties.get("ruleCount") or 0) - len(own)
    if surplus <= 0:
        return []
    last = max(own, default=0)
    reach = surplus + _MAX_MISSES
    later = range(last + 1, last + 1 + reach)
    earlier = [number for number in range(last, max(0, last - len(own) - reach), -1) if number not in own]
    added = []
    for number in (*later, *earlier):
        for ident, rule in reader.read(_RULE, [f"{group.id},{number}"]).items():
            name = f"{rule['protocol']} {rule.get('port') or 'all'} from {rule['subnet']}/{int(rule['subnetSize'])}"
            added.append(AddedRule(token=_RULE, id=ident, name=name))
        if len(added) == surplus:
            return added
    raise LookupError(f"the group has {surplus} more than the spec; vultr-cli firewall rule list {group.id}")


RULES = DriftRules(restored=frozenset({"label", "firewallGroupId", "attachedToInstance"}), added_rules=find_added_rules)
