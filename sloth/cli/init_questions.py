"""Asks the questions of `sloth init`. The questions go to stderr, because stdout may be redirected."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar

from sloth import registry
from sloth.config.add_cloud_addons_to_new_spec import find_addon_values, list_addon_credentials, list_cloud_addons
from sloth.config.format_validation_errors import suggest_choice
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.config.starter_specs import Answers, describe_provider, list_spec_templates
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.errors import SlothError, UsageError
from sloth.managed.generate_initial_spec import describe_fee_and_support, example_pool_fields, list_managed_services
from sloth.model.host_requirements import get_host_needs
from sloth.model.spec import KubernetesSpec
from sloth.object_store.parse_state_url import parse_url
from sloth.runtime.fetch_cloud_prices import fetch_monthly_price, fits_control_plane, price_list
from sloth.runtime.terminal_prompts_and_progress import fit_to_terminal, read_answer, say

_MAX_SIZES_SHOWN = 8  # sizes
T = TypeVar("T")


@dataclass(frozen=True)
class _Machines:
    """The fields of the workers' pool, the control plane's size, and monthly prices by size."""

    fields: Mapping[str, str] = field(default_factory=dict)
    control_size: str = ""
    prices: Mapping[str, float | None] = field(default_factory=dict)
    currency: str = ""


def build_default_answers(cloud: Cloud, *, may_ask: bool) -> Answers:
    """Return the default answers for a cloud, without reading its price list. Ask only for ids that the environment lacks."""
    return Answers(
        provider=cloud.name,
        fields=cloud.example,
        control=3,
        workers=2,
        control_size=cloud.control_plane_size,
        addon_values=_ask_addon_values(cloud) if may_ask else find_addon_values(cloud, os.environ),
    )


def ask_init_questions(*, distribution: str | None = None, http_ports: bool | None = None) -> Answers | str:
    """Ask for provider, location, size, numbers of nodes, distribution, ports and maintenance, and show the price.

    A given argument replaces the corresponding question, and hides the providers that do not support the argument. For existing
    hosts, return only the provider's name, because the provider's template shows how to list the hosts. Raises UsageError at the
    end of input.
    """
    clouds = {name: plugin for name in registry.names("providers") if isinstance(plugin := registry.provider(name), Cloud)}
    say("Enter accepts the value in brackets. Nothing is created yet.\n")
    managed = {} if distribution or http_ports else list_managed_services()
    offered = [*clouds] if http_ports else [DEFAULT_PROVIDER, *clouds]
    about = {name: describe_provider(registry.provider(name)) for name in offered}
    about |= {name: f"{service.title}: the cloud runs the control plane" for name, service in managed.items()}
    of_hosts = (
        []
        if http_ports
        else [name for name in registry.names("providers") if name in list_spec_templates() and name not in about]
    )
    about |= {name: describe_provider(registry.provider(name)) for name in of_hosts}
    for number, (name, text) in enumerate(about.items(), 1):
        say(f"  {number:>2}  {name:<14}{text}")
    provider = _ask_choice("Provider", DEFAULT_PROVIDER, [*about], numbered=[*about])
    if provider in of_hosts:
        return provider
    if service := managed.get(provider):
        return _ask_managed_service(service, clouds[service.provider])
    machines = _ask_location_and_size(clouds[provider], clouds[provider].example) if provider in clouds else _Machines()
    price = machines.prices.get(machines.control_size)
    extra = "" if price is None else f", {2 * price:.2f} {machines.currency} a month more"
    control = 3 if ask_yes_no(f"High availability (3 control-plane nodes instead of 1{extra})", default=provider in clouds) else 1
    workers = int(_ask_until_valid("Workers", "2", r"[0-9]{1,2}", "a number from 0 to 99"))
    if machines.fields and not workers:  # the control plane runs the pods, for which the size was chosen
        machines = replace(machines, control_size=machines.fields["size"])
    distribution = distribution or _ask_distribution()
    addon_values = _ask_addons(clouds[provider]) if provider in clouds and workers else {}
    if http_ports is None:
        http_ports = provider in clouds and not addon_values and _ask_http_ports()
    maintenance = provider in clouds and ask_yes_no(
        "Update and reboot the nodes in turn, on Sundays from 03:00 UTC", default=False
    )
    notify = provider in clouds and ask_yes_no(
        "Report problems to ntfy, Slack or Discord, at the URL in NOTIFY_URL", default=False
    )
    say(fit_to_terminal(f"\nPrice: {_describe_price(provider, machines, control, workers)}"))
    return Answers(
        provider=provider,
        fields=machines.fields,
        control_size=machines.control_size,
        addon_values=addon_values,
        control=control,
        workers=workers,
        distribution=distribution,
        http_ports=http_ports,
        maintenance=maintenance,
        notify=notify,
    )


def _describe_price(provider: str, machines: _Machines, control: int, workers: int) -> str:
    if not machines.fields:
        return "free"
    counts = Counter([machines.control_size] * control + [machines.fields["size"]] * workers)
    terms = [(count, price) for size, count in counts.items() if (price := machines.prices.get(size)) is not None]
    if len(terms) < len(counts):
        return f"see {provider}'s price list for " + " and ".join(f"{count} x {size}" for size, count in counts.items())
    parts = " + ".join(f"{count} x {price:.2f}" for count, price in terms)
    total = sum(count * price for count, price in terms)
    return f"{parts} = {total:.2f} {machines.currency} a month, without tax, load balancers, volumes, addresses and traffic"


def _ask_addons(cloud: Cloud) -> dict[str, Any]:
    question = "Use the cloud's volumes, and its load balancer for an ingress controller"
    return _ask_addon_values(cloud) if list_cloud_addons(cloud) and ask_yes_no(question, default=True) else {}


def _ask_addon_values(cloud: Cloud) -> dict[str, Any]:
    values = find_addon_values(cloud, os.environ)
    schemas = {name: schema for declared in list_cloud_addons(cloud) for name, schema in declared.values["properties"].items()}
    for credential in list_addon_credentials(cloud):
        if not values[credential.option]:
            pattern = schemas[credential.option].get("pattern", ".*")
            answer = _ask_until_valid(credential.what, "later", f"later|{pattern}", f"the id, as in {credential.variable}")
            if answer == "later":
                break
            values[credential.option] = answer
    return values


def list_distributions() -> list[str]:
    """Return the distributions that sloth installs on nodes itself, the default first."""
    names = [name for name in registry.names("distributions") if not registry.managed(name)]
    return sorted(names, key=lambda name: name != KubernetesSpec().distribution)


def _ask_distribution() -> str:
    names = list_distributions()
    for number, name in enumerate(names, 1):
        say(f"  {number:>2}  {name}")
    return _ask_choice("Distribution", names[0], names, numbered=names)


def _ask_http_ports() -> bool:
    return ask_yes_no("Open ports 80 and 443 to everybody, for an ingress controller", default=False)


def ask_backup_location() -> str:
    """Ask for a backup location to which nodes can write. Return "" if the user has none yet."""
    say(fit_to_terminal("Without a bucket or a shared directory, no backup survives the loss of the control plane."))
    forms = "s3://BUCKET/PREFIX?region=REGION or file:///PATH"
    while (answer := _ask_until_valid(f"Backup location ({forms})", "later", r"later|(s3://|file:///)\S+", forms)) != "later":
        try:
            address = parse_url(answer)
        except UsageError as error:
            say(fit_to_terminal(f"  {error.summary}"))
            continue
        if address.scheme == "file" or address.params.keys() & {"region", "endpoint"}:
            return answer
        say("  add ?region=REGION, or ?endpoint=URL outside AWS")
    return ""


def _ask_managed_service(service: Managed, cloud: Cloud) -> Answers:
    example = example_pool_fields(service)
    machines = _ask_location_and_size(cloud, example)
    fields, currency = machines.fields, machines.currency
    price = machines.prices[fields["size"]]
    workers = int(_ask_until_valid("Workers", str(example["count"]), r"[1-9][0-9]?", "a number from 1 to 99"))
    nodes = f"see {cloud.name}'s price list" if price is None else f"{workers * price:.2f} {currency} a month"
    say(fit_to_terminal("\n".join(["", *describe_fee_and_support(service), f"{workers} x {fields['size']}: {nodes}"])))
    return Answers(provider=cloud.name, fields=fields, control=0, workers=workers, service=service.name)


def ask_yes_no(question: str, *, default: bool) -> bool:
    return _ask_until_valid(question, "yes" if default else "no", r"(?i)y|yes|n|no", "yes or no")[0] in "yY"


def _ask_location_and_size(cloud: Cloud, example: Mapping[str, Any]) -> _Machines:
    """Ask for the location and the workers' size, and choose the control plane's."""
    fields = {key: example[key] if isinstance(example[key], str) else example[key][0] for key in cloud.example}
    listed = _try_read_prices(lambda: price_list(cloud))
    sizes = [size for size in (listed.sizes or {}).values() if fits_control_plane(size)] if listed else []
    if not listed or not sizes:
        for key in ("location", "size"):
            fields[key] = _ask_until_valid(key.title(), fields[key], r"[A-Za-z0-9][-\w.]{0,62}", f"a name such as {fields[key]}")
        is_usual_region = cloud.region(fields["location"]) == cloud.region(cloud.example["location"])
        control_size = cloud.control_plane_size if cloud.control_plane_size and is_usual_region else fields["size"]
        chosen = {control_size, fields["size"]}
        prices = _try_read_prices(lambda: {name: fetch_monthly_price(cloud, fields["location"], name) for name in chosen})
        return _Machines(fields, control_size, prices or dict.fromkeys(chosen), "USD")
    locations = sorted({location for size in sizes for location in size.prices})
    say(fit_to_terminal(f"  {', '.join(locations)}"))
    location = fields["location"] = _ask_choice("Location", fields["location"], locations)
    there = {size.name: size for size in sizes if location in size.prices}
    names = sorted(there, key=lambda name: there[name].prices[location])
    shown = [name for at, name in enumerate(names) if at < _MAX_SIZES_SHOWN or name == fields["size"]]
    for number, size in enumerate((there[name] for name in shown), 1):
        cost = f"{size.prices[location]:>9.2f} {listed.currency} a month"
        say(f"  {number:>2}  {size.name:<24}{size.cpus:>3} CPUs {size.memory / 1024:>4g} GiB{cost}")
    fields["size"] = _ask_choice("Size", fields["size"], names, numbered=shown)
    needs = [get_host_needs(distribution).get_recommended_capacity("control-plane") for distribution in list_distributions()]
    advised = [name for name in names if not any(need.describe_shortfall(there[name].cpus, there[name].memory) for need in needs)]
    control_size = next(name for name in names if name in advised or name == fields["size"])
    return _Machines(fields, control_size, {name: there[name].prices[location] for name in names}, listed.currency)


def _try_read_prices(read: Callable[[], T]) -> T | None:
    try:
        return read()
    except SlothError as error:
        say(fit_to_terminal(f"  no prices: {error.summary} ({error.hint})"))
        return None


def _ask_choice(question: str, default: str, known: Sequence[str], *, numbered: Sequence[str] = ()) -> str:
    choices = {str(number): name for number, name in enumerate(numbered, 1)} | {name.lower(): name for name in known}
    while (answer := _prompt_with_default(question, default if default in known else known[0]).lower()) not in choices:
        say(fit_to_terminal(f"  {suggest_choice(answer, known)}"))
    return choices[answer]


def _ask_until_valid(question: str, default: str, pattern: str, rule: str) -> str:
    while not re.fullmatch(pattern, answer := _prompt_with_default(question, default), re.ASCII):
        say(f"  enter {rule}")
    return answer


def _prompt_with_default(question: str, default: str) -> str:
    line = read_answer(fit_to_terminal(f"{question} [{default}]:") + " ")
    if not line:
        raise UsageError("usage/not-confirmed", "the input ended: no spec was written", hint="sloth init --template first")
    return line.strip() or default
