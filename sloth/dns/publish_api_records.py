"""Publishes the API's DNS name through octoDNS, in a zone that also has other people's records.

octoDNS makes a whole zone match the records that it is given. sloth therefore passes the existing zone with only sloth's records
replaced, which is also correct for providers that write the whole zone at once. Only the changes to sloth's two names are
applied.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from ipaddress import ip_address
from typing import Any

from sloth.dns.load_octodns_provider import load_provider
from sloth.errors import MachinesError, SlothError
from sloth.model.api_dns_record_types import Entry, NamePlan
from sloth.model.redaction import redact
from sloth.model.withhold_program_output import quote_output

_ADDRESSES = ("A", "AAAA", "CNAME", "ALIAS")
Records = dict[str, set[str]]  # type -> values


class OctoDns:
    """Publishes DNS records through one octoDNS provider with its options. All methods raise SlothError."""

    def __init__(self, name: str, options: Mapping[str, Any]) -> None:
        self._name = name
        self._create = load_provider(name, options)

    def differs(self, wanted: NamePlan) -> bool:
        """Return whether the zone differs from the records in `wanted`. Changes nothing."""
        with self._explain(wanted):
            self._check_ownership(wanted)
            return not wanted.targets or self._plan_changes(self._create(), wanted, _list_wanted_entries(wanted)) is not None

    def publish(self, wanted: NamePlan | None, before: NamePlan | None) -> bool:
        """Publish `wanted`, then delete the former name in `before`. Return whether anything changed. See `Publishes`."""
        changed = self._put(wanted) if wanted else False
        return self._delete_records(before) or changed if before and (not wanted or wanted.host != before.host) else changed

    def _put(self, wanted: NamePlan) -> bool:
        if not wanted.targets:
            summary = f"no address for {wanted.host} yet"
            raise MachinesError("cloud/name-without-address", summary, where="spec.network.dns", hint="sloth up")
        entries = _list_wanted_entries(wanted)
        with self._explain(wanted):
            if not self._check_ownership(
                wanted
            ):  # most services take one record at a time, and no address may be without its mark
                self._apply(wanted, entries[:1])
            return self._apply(wanted, entries)

    def _delete_records(self, known: NamePlan) -> bool:
        with self._explain(known):
            zone = self._read(self._create(), known)
            if zone is None or not known.owns(_find_api_name_records(zone, known).get("TXT", ())):
                return False
            self._apply(known, known.entries()[:1])
            return self._apply(known, [])

    def _check_ownership(self, plan: NamePlan) -> bool:
        """Return True if the name has this cluster's TXT record, or False if free. Raises MachinesError if it is taken."""
        zone = self._require_zone(self._create(), plan)
        if child := _find_delegated_zone(zone, plan):  # the service would take the records, and never serve them
            raise MachinesError(
                "dns/no-zone",
                f"{self._name}: {plan.host} belongs to the zone {child}, which {plan.zone} delegates; nothing was changed",
                where="spec.network.dns.zone",
                hint=f"set `zone: {child}`, or choose another hostname",
            )
        found = _find_api_name_records(zone, plan)
        if found and not plan.owns(found.get("TXT", ())):
            raise MachinesError(
                "cloud/name-taken",
                f"{self._name}: {plan.host} already has records of another owner; nothing was changed",
                detail=_describe_records(plan, found),
                where="spec.kubernetes.api.hostname",
                hint="delete these records, or choose another hostname",
            )
        return bool(found)

    def _apply(self, plan: NamePlan, entries: Sequence[Entry]) -> bool:
        provider = self._create()
        changes = self._plan_changes(provider, plan, entries)
        if changes is None:
            return False
        provider.apply(changes)
        # A server ignores a CNAME beside other records, and reports success (RFC 2136, 3.4.2.2).
        found = _find_api_name_records(self._require_zone(self._create(), plan), plan)
        if found != {each.type: {_normalize_record_value(each.type, value) for value in each.values} for each in entries}:
            raise MachinesError(
                "dns/not-applied",
                f"{self._name} accepted the change of {plan.host}, but does not show it",
                detail=_describe_records(plan, found),
                hint=f"delete other records at {plan.host}, then run the command again",
            )
        return True

    def _plan_changes(self, provider: Any, plan: NamePlan, entries: Sequence[Entry]) -> Any:
        """Return the octoDNS plan that gives the cluster's names exactly `entries`, or None if nothing has to change."""
        from octodns.record import Record

        desired = self._require_zone(provider, plan)
        settings = {}
        for record in [each for each in desired.records if _is_api_name_record(each, plan)]:
            settings[record._type] = _get_settings_to_keep(record)
            desired.remove_record(record)
        for entry in entries:
            values = {"value": entry.written[0]} if entry.type == "CNAME" else {"values": list(entry.values)}
            fields = {"type": entry.type, "ttl": plan.ttl, "octodns": settings.get(entry.type, {}), **values}
            record = Record.new(desired, entry.label.strip("@"), fields)
            desired.add_record(record, lenient=True)
        provider.strict_supports = False  # what it cannot write of others' records is not ours to report
        changes = provider.plan(desired)
        if changes is not None:
            changes.changes = [each for each in changes.changes if _is_api_name_record(each.record, plan)]
        return changes if changes is not None and changes.changes else None

    def _require_zone(self, provider: Any, plan: NamePlan) -> Any:
        zone = self._read(provider, plan)
        if zone is None:  # octoDNS would create it
            raise MachinesError(
                "dns/no-zone",
                f"{self._name} has no zone {plan.zone}; nothing was changed",
                where="spec.network.dns.zone",
                hint="create the zone, or give the credentials access to it",
            )
        return zone

    def _read(self, provider: Any, plan: NamePlan) -> Any:
        """Read the zone with all its records, or return None if the zone does not exist."""
        from octodns.zone import Zone

        # It writes single records, so it need not parse the others, and fails on some: a LOC without precisions.
        if type(provider).__name__ == "Rfc2136Provider":
            provider.SUPPORTS = {"A", "AAAA", "CNAME", "NS", "TXT"}
        zone = Zone(f"{plan.zone}.", [])
        if provider.populate(zone, target=True, lenient=True) or zone.records:
            return zone
        # Cloudflare lists no NS records, so its provider takes a new zone for a missing one.
        return zone if type(provider).__name__ == "CloudflareProvider" and zone.name in provider.list_zones() else None

    @contextmanager
    def _explain(self, plan: NamePlan) -> Iterator[None]:
        try:
            yield
        except SlothError:
            raise
        except Exception as error:  # providers share no class of errors
            raise MachinesError(
                "dns/provider-failed",
                f"{self._name}: cannot read or change {plan.host}",
                detail=quote_output(redact(f"{type(error).__name__}: {error}")[:2000]),
                where="spec.network.dns",
                hint="check the address and the credentials in spec.network.dns.options",
            ) from None


def _list_wanted_entries(plan: NamePlan) -> list[Entry]:
    if plan.alias and len(plan.targets) > 1:
        raise MachinesError(
            "dns/several-names",
            f"{plan.host} can point to several addresses or to one name, not to {', '.join(plan.targets)}",
            where="spec.network.dns",
            hint="give the control-plane hosts by their IP addresses",
        )
    return plan.entries()


def _get_settings_to_keep(record: Any) -> dict[str, Any]:
    """Return the settings that other people have added to a record at the DNS service, such as a comment."""
    settings = dict(record.octodns)
    if "cloudflare" in settings:  # its proxy does not pass the API's port, and the spec declares the TTL
        settings["cloudflare"] = {
            key: value for key, value in settings["cloudflare"].items() if key not in ("proxied", "auto-ttl")
        }
    return settings


def _find_delegated_zone(zone: Any, plan: NamePlan) -> str:
    """Return the delegated child zone that contains the API's name, or "" if there is none."""
    children = (each.fqdn.removesuffix(".").lower() for each in zone.records if each._type == "NS" and each.name)
    return next((child for child in children if f".{plan.host}".endswith(f".{child}")), "")


def _is_api_name_record(record: Any, plan: NamePlan) -> bool:
    name = record.fqdn.removesuffix(".").lower()
    return (name == plan.host and record._type in _ADDRESSES) or (name == plan.names[1] and record._type == "TXT")


def _find_api_name_records(zone: Any, plan: NamePlan) -> Records:
    found = {
        each._type: getattr(each, "values", None) or [each.value] for each in zone.records if _is_api_name_record(each, plan)
    }
    return {kind: {_normalize_record_value(kind, str(value)) for value in values} for kind, values in found.items()}


def _normalize_record_value(kind: str, value: str) -> str:
    return str(ip_address(value)) if kind == "AAAA" else value if kind == "TXT" else value.removesuffix(".").lower()


def _describe_records(plan: NamePlan, found: Records) -> str:
    return "\n".join(f"{plan.names[kind == 'TXT']} {kind} {', '.join(sorted(values))}" for kind, values in sorted(found.items()))
