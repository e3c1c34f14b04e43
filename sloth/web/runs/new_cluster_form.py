"""Provides the choices of the form for a new cluster, and turns the answers into a spec.

Functions block, and raise SlothError.
"""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import BaseModel, ConfigDict, Field, StringConstraints

from sloth import registry
from sloth.addon_manager.definition import catalogue
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.config.starter_specs import Answers, describe_provider, render_spec_from_answers
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.contracts.read_and_check_cloud_settings import words
from sloth.errors import ConfigError
from sloth.files.yaml_edit import YamlEditor
from sloth.managed.generate_initial_spec import (
    describe_fee_and_support,
    example_pool_fields,
    list_managed_services,
    render_managed_spec,
)
from sloth.web.failures import Refusal
from sloth.web.runs.validate_and_save_new_spec import check_spec

Word = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][-A-Za-z0-9_.]*$", max_length=63)]


class ClusterForm(BaseModel):
    """The answers to the questions of `sloth init`. `location` and `size` default to the cloud's example values.

    If `distribution` is a managed service, the service determines the provider, and `control` is ignored.
    """

    model_config = ConfigDict(extra="forbid")

    name: str = Field(max_length=63)
    provider: Word = DEFAULT_PROVIDER
    location: Word | None = None
    size: Word | None = None
    control: Literal[1, 3, 5] = 1
    workers: int = Field(default=2, ge=0, le=99)
    distribution: Word = "kubeadm"
    http_ports: bool = Field(default=False, description="Open ports 80 and 443 in the firewall that sloth creates at a cloud.")
    addons: list[Word] = Field(default=[], max_length=100)


class ProviderChoice(BaseModel):
    """A provider. For a cloud, `location` and `size` are example values."""

    name: str
    about: str
    location: str = ""
    size: str = ""


class AddonChoice(BaseModel):
    """An addon in the catalogue. `default` lists the distributions whose new clusters include the addon."""

    name: str
    summary: str
    default: list[str]
    tested: str


class ServiceChoice(BaseModel):
    """A managed Kubernetes service, with the cloud, an example pool, and notes on the fee and support."""

    name: str
    about: str
    provider: str
    location: str
    size: str
    notes: list[str]


class Choices(BaseModel):
    """The choices in the form for a new cluster."""

    providers: list[ProviderChoice]
    distributions: list[str]
    services: list[ServiceChoice]
    addons: list[AddonChoice]


class SizePrice(BaseModel):
    """A machine type with its price for a month. `cpus` and `memory` (MiB) are 0 if they are not known."""

    name: str
    price: float
    cpus: int = 0
    memory: int = 0


class Prices(BaseModel):
    """Machine sizes for a control-plane node, cheapest first. Prices exclude tax, volumes, addresses and traffic."""

    currency: str
    locations: list[str]
    sizes: list[SizePrice]


def _list_clouds() -> dict[str, Cloud]:
    return {name: plugin for name in registry.names("providers") if isinstance(plugin := registry.provider(name), Cloud)}


def _find_cloud(name: str) -> Cloud:
    clouds = _list_clouds()
    if name not in clouds:
        raise Refusal(422, "web/invalid-request", f"cloud {name} not found", hint=f"choose one of: {', '.join(clouds)}")
    return clouds[name]


def list_choices() -> Choices:
    providers = [ProviderChoice(name=DEFAULT_PROVIDER, about="Containers on this machine")]
    for name, cloud in _list_clouds().items():
        providers.append(
            ProviderChoice(
                name=name, about=describe_provider(cloud), location=cloud.example["location"], size=cloud.example["size"]
            )
        )
    return Choices(
        providers=providers,
        distributions=list(registry.names("distributions")),
        services=[_describe_managed_service(each) for each in list_managed_services().values()],
        addons=[
            AddonChoice(name=each.name, summary=each.summary, default=list(each.default), tested=each.tested)
            for each in catalogue()
        ],
    )


def _describe_managed_service(service: Managed) -> ServiceChoice:
    example = example_pool_fields(service)
    return ServiceChoice(
        name=service.name,
        about=service.title,
        provider=service.provider,
        location=words(example["location"])[0],
        size=example["size"],
        notes=describe_fee_and_support(service),
    )


def read_prices(provider: str, location: str, size: str) -> Prices:
    from sloth.runtime.fetch_cloud_prices import (
        fetch_monthly_price,
        fits_control_plane,
        price_list,
    )  # the phases are slow to import

    cloud = _find_cloud(provider)
    listed = price_list(cloud)
    sizes = [each for each in (listed.sizes or {}).values() if fits_control_plane(each)] if listed else []
    if not listed or not sizes:
        price = fetch_monthly_price(cloud, location, size)
        return Prices(currency="USD", locations=[], sizes=[SizePrice(name=size, price=price)] if price else [])
    there = [
        SizePrice(name=x.name, price=x.prices[location], cpus=x.cpus, memory=x.memory) for x in sizes if location in x.prices
    ]
    locations = sorted({priced_location for each in sizes for priced_location in each.prices})
    return Prices(currency=listed.currency, locations=locations, sizes=sorted(there, key=lambda each: each.price))


def render_spec(form: ClusterForm) -> str:
    """Return the spec that `sloth init` would write for the form's answers."""
    chosen = {key: value for key, value in (("location", form.location), ("size", form.size)) if value}
    fields = {} if form.provider == DEFAULT_PROVIDER else {**_find_cloud(form.provider).example, **chosen}
    answers = Answers(
        provider=form.provider, fields=fields, control=form.control, workers=form.workers, http_ports=form.http_ports
    )
    service = registry.managed(form.distribution)
    try:
        text = (
            render_managed_spec(form.name, service, {**chosen, "count": form.workers})
            if service
            else render_spec_from_answers(form.name, answers)
        )
        document = YamlEditor(text)
    except ConfigError as error:
        error.hint = "correct the form"  # instead of a command line
        raise
    document.put(("spec", "kubernetes", "distribution"), form.distribution)
    if form.addons:
        document.put(("spec", "addons"), list(dict.fromkeys(form.addons)))
    check_spec(document.text)
    return document.text
