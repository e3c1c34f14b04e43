"""Configures the addon `external-dns` from `spec.network.dns`, unless the addon names its own provider.

Every flag of external-dns can also be set as an environment variable (`DefaultEnvars` in its pkg/apis/externaldns/types.go). This
keeps credentials out of the command line.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from sloth.model.octodns_provider_list import SERVICES, apply_default_options
from sloth.model.spec import AddonSpec, DnsSpec

NAME = "external-dns"


def uses_cluster_dns_spec(addon_spec: AddonSpec) -> bool:
    return addon_spec.name == NAME and not addon_spec.external and not {"provider", "accessKey"} & addon_spec.values.keys()


def with_dns_values(addon_spec: AddonSpec, dns: DnsSpec) -> AddonSpec:
    """Return the addon's spec with the provider, zone and credential of `dns`. The addon's own `zone` and `token` win."""
    if not uses_cluster_dns_spec(addon_spec) or dns.provider not in SERVICES:
        return addon_spec
    provider = "pdns" if dns.provider == "powerdns" else dns.provider
    taken = {"provider": provider, "zone": dns.zone, "token": dns.options.get(SERVICES[dns.provider].secret)}
    return replace(addon_spec, values={**taken, **addon_spec.values})


def build_dns_facts(addon_spec: AddonSpec, dns: DnsSpec, token: str) -> dict[str, Any]:
    """Return the values of `${cluster.dns.NAME}` for external-dns, or nothing for other addons. Call `with_dns_values` first."""
    if addon_spec.name != NAME:
        return {}
    variables = _build_env_variables(
        addon_spec.values.get("provider", ""), apply_default_options(dns.provider, dns.options), dns.zone, token
    )
    return {"dns.own": not variables, "dns.follows": bool(variables), "dns.variables": variables}


def _build_env_variables(provider: str, options: Mapping[str, Any], zone: str, token: str) -> dict[str, str]:
    flags: dict[str, Any] = {}
    if provider == "cloudflare":
        return {"CF_API_TOKEN": token, **({"CLOUDFLARE_BASE_URL": options["api_url"]} if "api_url" in options else {})}
    if provider == "pdns":
        server = f"{options['scheme']}://{options['host']}:{options['port']}"
        flags = {"SERVER": server, "SERVER_ID": options["server_id"], "API_KEY": token}
    if provider == "rfc2136":
        flags = {"HOST": options["host"], "PORT": options["port"], "ZONE": zone, "TSIG_KEYNAME": options["key_name"]}
        flags |= {"TSIG_SECRET": token, "TSIG_SECRET_ALG": options["key_algorithm"]}
        flags |= {"AXFR": "true", "TSIG_AXFR": "true"}  # the flag's new name and its former one; without it nothing is deleted
    return {f"EXTERNAL_DNS_{provider.upper()}_{name}": str(value) for name, value in flags.items()}
