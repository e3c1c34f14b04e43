"""`sloth providers`: list and describe providers."""

from __future__ import annotations

import importlib.util
import json
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Annotated, Any

import typer

from sloth.errors import UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.install_hints import suggest_extra_install
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

if TYPE_CHECKING:
    from sloth.contracts.cloud_plugin_base import Cloud
    from sloth.contracts.provider import Provider

Name = Annotated[str, typer.Argument(help="Name from `sloth providers list`.", show_default=False)]
ABILITIES = {
    "balancer": "API load balancer",
    "dns": "DNS record of the API",
    "volumes": "volumes",
    "private": "private machines",
    "spot": "spot machines",
    "several_locations": "several locations in one network",
    "existing": "existing network",
    "addresses": "kept addresses",
}

# Maps a pool's field to the ability without which the field is refused.
_REQUIRED_ABILITIES = {"public": "private", "spot": "spot", "volumes": "volumes", "keepAddresses": "addresses"}


def register(group: typer.Typer) -> None:

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the providers. Asks no cloud."""
        return list_providers()

    @subcommand(group, "show")
    def show(
        options: Options,
        name: Name,
        live: Annotated[bool, typer.Option("--live", help="Ask the cloud what is available to this account.")] = False,
    ) -> Outcome:
        """Show a provider's features, credentials and options, with an example. Only --live asks the cloud."""
        return show_provider(name, options if live else None)


def list_providers() -> Outcome:
    """List all registered providers, for `sloth providers list`."""
    from sloth import registry

    rows = [summarize_provider(registry.provider(name)) for name in registry.names("providers")]
    return Outcome("Providers", data={"providers": rows}, show=lambda chosen: _print_provider_table(rows, chosen))


def show_provider(name: str, live: Options | None = None) -> Outcome:
    """Describe a provider, for `sloth providers show`. If `live` is given, also query the cloud. Raises SlothError."""
    from sloth import registry

    plugin = registry.provider(name)
    data = describe_provider(plugin)
    if live is not None:
        data["live"] = _query_account_offer(plugin, live)
    return Outcome("Provider", data=data, text="\n".join(format_provider(data)))


def _query_account_offer(plugin: Provider, options: Options) -> dict[str, Any]:
    """Query the cloud for the resources that an account can use.

    The account comes from the spec, or else from the credentials in the environment.
    """
    from sloth.contracts.cloud_plugin_base import Cloud
    from sloth.model.spec import ClusterSpec
    from sloth.runtime.load_spec_and_state import load
    from sloth.runtime.pulumi import query_catalogue

    if not isinstance(plugin, Cloud):
        raise UsageError(
            "usage/no-offers",
            f"{plugin.name} is not a cloud, so --live does not apply",
            hint=f"sloth providers show {plugin.name}",
        )
    catalogue = query_catalogue(plugin, load(options).spec if options.files else ClusterSpec(name="providers"))
    return {
        "locations": sorted(catalogue.locations),
        "sizes": [
            {
                "name": size.name,
                "cpus": size.cpus,
                "memory_mib": size.memory,
                "architecture": size.architecture,
                "locations": sorted(size.locations),
                "prices": {
                    location: price
                    for location in sorted(size.locations or catalogue.locations or size.prices)
                    if (price := catalogue.prices.find(size.name, location))
                },
            }
            for size in sorted((catalogue.sizes or {}).values(), key=lambda size: (size.cpus, size.memory, size.name))
        ],
        "images": dict(catalogue.images),
        "currency": catalogue.prices.currency,
        "prices_untold": catalogue.listed.failure,
        "quotas": [{"what": each.what, "limit": each.limit, "used": each.used} for each in catalogue.quotas],
        "quotas_untold": catalogue.untold,
    }


def summarize_provider(plugin: Provider) -> dict[str, Any]:
    """Return a provider's table row: name, kind, description, features, and whether its SDK is installed."""
    from sloth.contracts.cloud_plugin_base import Cloud

    cloud = plugin if isinstance(plugin, Cloud) else None
    return {
        "name": plugin.name,
        "kind": "cloud" if cloud else "built in",
        "about": (type(plugin).__doc__ or "").strip().split("\n", 1)[0],
        "abilities": [words for field, words in ABILITIES.items() if cloud and getattr(cloud.abilities, field)],
        "installed": importlib.util.find_spec(cloud.sdk.module) is not None if cloud else True,
        "install": suggest_extra_install(cloud.sdk.extra) if cloud else "",
    }


def describe_provider(plugin: Provider) -> dict[str, Any]:
    """Return a provider's summary together with its credentials, options and an example spec."""
    from sloth.config.schema_assembly import assemble_schema, pool_schema, provider_pool_fields, resolve_ref
    from sloth.contracts.cloud_plugin_base import Cloud

    document = assemble_schema((plugin.name,), ())
    options = document["properties"]["spec"]["properties"]["providers"]["properties"][plugin.name]["properties"]
    pool = pool_schema(document, plugin.name)["properties"]
    impossible = {
        field
        for field, ability in _REQUIRED_ABILITIES.items()
        if isinstance(plugin, Cloud) and not getattr(plugin.abilities, ability)
    }
    own = sorted(provider_pool_fields(document, plugin.name) - impossible)
    fields = [_describe_option(name, resolve_ref(document, node)) for name, node in options.items()]
    return {
        **summarize_provider(plugin),
        "credentials": list(_list_credentials(plugin, fields)),
        "options": fields,
        "pool_options": [_describe_option(name, resolve_ref(document, pool[name])) for name in own],
        "example": _render_example_spec(plugin) if isinstance(plugin, Cloud) else "",
    }


def _list_credentials(plugin: Provider, fields: Iterable[Mapping[str, Any]]) -> Iterator[dict[str, Any]]:
    """Credentials of a cloud; for other providers, the options that refer to secrets."""
    from sloth.contracts.cloud_plugin_base import Cloud

    for each in plugin.credentials if isinstance(plugin, Cloud) else ():
        field = f"spec.providers.{plugin.name}.{each.option}" if each.option else ""
        ways = f"for login by {' or '.join(each.ways)}" if each.ways else ""
        notes = (each.what, f"or {field}" if field else "", ways, "" if each.needed else "optional")
        yield {"name": each.variable, "field": field, "needed": each.needed, "description": "; ".join(filter(None, notes))}
    if not isinstance(plugin, Cloud):
        for option in (option for option in fields if option["type"] == "secret"):
            field = f"spec.providers.{plugin.name}.{option['name']}"
            yield {"name": field, "field": field, "needed": False, "description": option["description"]}


def _describe_option(name: str, node: Mapping[str, Any]) -> dict[str, Any]:
    kind = "secret" if node.get("x-secret") else str(node.get("type") or "name or list of names")
    rule = str(node.get("x-rule", ""))
    if "enum" in node:
        rule = f"one of {', '.join(map(str, node['enum']))}"
    example = next(iter(node.get("examples", ())), None)
    return {
        "name": name,
        "type": kind,
        "description": str(node.get("description", "")),
        "default": node.get("default"),
        "rule": rule,
        "example": example,
    }


def _render_example_spec(cloud: Cloud) -> str:
    """A minimal spec with this cloud, as YAML."""
    pool = {"name": "control", "role": "control-plane", "provider": cloud.name, "count": 3, **cloud.example}
    document = {
        "apiVersion": "sloth.dev/v1",
        "kind": "Cluster",
        "metadata": {"name": "demo"},
        "spec": {"pools": [pool]},
    }
    return yaml_text(document)


def format_provider(data: Mapping[str, Any]) -> Iterator[str]:
    """Yield the lines of text that `sloth providers show` prints."""
    yield f"{data['name']} ({data['kind']}): {data['about']}"
    if data["kind"] == "cloud":
        yield f"can:      {', '.join(data['abilities']) or 'machines only'}"
        yield f"SDK:      {'installed' if data['installed'] else 'not installed; ' + data['install']}"
    for title, key in (
        ("Credentials", "credentials"),
        (f"spec.providers.{data['name']}", "options"),
        ("In a pool", "pool_options"),
    ):
        if data[key]:
            yield ""
            yield title
            yield from (f"  {line}" for each in data[key] for line in _format_option(each))
    if "live" in data:
        yield from _format_account_offer(data["live"])
    if data["example"]:
        yield ""
        yield "Example"
        yield from (f"  {line}" for line in data["example"].splitlines())


def _format_account_offer(live: Mapping[str, Any]) -> Iterator[str]:
    yield ""
    yield "This account"
    yield f"  locations: {', '.join(live['locations']) or 'unknown'}"
    for size in live["sizes"]:
        prices = sorted(size["prices"].values())
        price = f", from {prices[0]:.2f} {live['currency']} a month" if prices else ""
        where = ", ".join(size["locations"]) or "everywhere"
        yield f"  {size['name']}: {size['cpus']} CPUs, {size['memory_mib']} MiB, {size['architecture']}{price} ({where})"
    yield from (f"  image {name}: {found}" for name, found in live["images"].items())
    yield from (f"  {each['what']}: {each['used']:g} of {each['limit']:g} in use" for each in live["quotas"])
    if live["prices_untold"]:
        yield f"  prices: unknown ({live['prices_untold']})"
    if live["quotas_untold"]:
        yield f"  limits: unknown ({live['quotas_untold']})"


def _format_option(field: Mapping[str, Any]) -> Iterator[str]:
    default = f" (default: {json.dumps(field['default'])})" if field.get("default") is not None else ""
    yield f"{field['name']}{default}"
    yield f"    {field['description']}"
    if field.get("rule") or field.get("example") is not None:
        example = f"for example {json.dumps(field['example'])}" if field.get("example") is not None else ""
        yield f"    {'; '.join(text for text in (field.get('rule', ''), example) if text)}"


def _print_provider_table(rows: list[dict[str, Any]], options: Options) -> None:
    from sloth.terminal.node_doctor_provider_tables import print_providers_table

    print_providers_table(rows, options)
