"""Defines the interface of a cloud plugin, which describes a cloud, declares its resources with Pulumi and queries its API.

The Pulumi adapter (`sloth.pulumi`) runs the program and the queries. A plugin never starts anything itself and keeps no state.
The plugin class contains only data and validation. Code that needs the SDK (`pulumi_NAME`) lives in sibling modules, which are
imported on first use (see docs/contributing/write-a-cloud.md):

    program.py      network(plan) · server(plan, server, shared) · balancer(plan, shared, servers)
                    ground(plan) · labels(plan), if a managed service builds on this cloud
    questions.py    survey(cloud, spec) · catalogue(cloud, spec, wanted)
                    quotas(cloud, spec, wanted), if the cloud reports quotas
                    network_problems(cloud, spec), with the `existing` ability
    dns.py          records(plan), and listed(plan) if the SDK can list records; only with the `dns` ability
    drift.py        RULES, which cover drift that Pulumi's own comparison misses; optional
    protections.py  read_protected(items, reader), for deletion protection that the survey cannot see; optional
    addresses.py    RULES, which describe how nodes keep their public addresses; only with the `addresses` ability
    direct.py       resources(api), for resource types that the Pulumi plugin cannot manage; optional, does not use the SDK
    prices.py       API, and price_list(get) or hourly(get, region, size); optional, does not use the SDK
    options.json    JSON Schema properties of the cloud-specific provider fields, except secrets
    pool.json       JSON Schema properties of the cloud-specific pool fields
    images.json     image name -> architecture -> the cloud's name for the image, if it differs from sloth's name
    tagless.json    the IDs with which Pulumi imports resources that have no tags
    kubernetes.json the conventions of this cloud's Kubernetes controllers

A method marked "Runs as a query" is called inside a read-only Pulumi program. The survey is the query that lists the cluster's
resources. A type token is Pulumi's name for a resource type, and an ability is a field of `Abilities`.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from importlib import resources
from importlib.util import find_spec
from types import ModuleType
from typing import Any, ClassVar

from sloth.contracts.build_existing_host_login import bastion_login
from sloth.contracts.look_up_cloud_credentials import Credential, list_login_options, log_in, name_source, others, secret_fields
from sloth.contracts.patch_pulumi_null_results import import_part
from sloth.contracts.read_and_check_cloud_settings import Abilities, CloudSpec
from sloth.contracts.shared_cloud_json_schema import BASTION, disk_field, pool_fields, provider_fields
from sloth.model.api_dns_record_types import Listed, NamePlan
from sloth.model.cloud_drift import CloudReader, DriftRules
from sloth.model.cloud_plugin_types import (
    LONGEST_WAIT,
    Catalogue,
    CloudPlan,
    Found,
    NatRoute,
    ServerPlan,
    Size,
    Wanted,
    image_for,
)
from sloth.model.direct_cloud_api_protocol import CloudApi, DirectResource
from sloth.model.node import Machine
from sloth.model.persistent_public_ip_tags import AddressRules
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

Shared = Mapping[str, Any]  # name -> pulumi.Input[str]; values that come from another stack are plain strings

DEFAULT_LOGIN = "the default login"


@dataclass(frozen=True, kw_only=True)
class Sdk:
    """Identifies a cloud's typed Python SDK and the matching Pulumi plugin."""

    module: str  # for example `pulumi_hcloud`
    plugin: str  # Pulumi's name for the plugin, such as `hcloud`, which is also the prefix of its type tokens
    extra: str  # the extra of the sloth package that installs the SDK
    version: str = ""  # the plugin version, if the SDK does not specify it
    server: str = ""  # the download server for the plugin, if Pulumi does not host it


class Cloud(CloudSpec):
    """A provider whose machines are created by Pulumi."""

    sdk: ClassVar[Sdk]
    reads_id: ClassVar[bool] = False  # whether `plan.tags()` includes ID_TAG, which the survey returns as `Found.cluster_id`
    user: ClassVar[str] = "sloth"  # the login user, which the user data creates with sudo access
    credentials: ClassVar[Sequence[Credential]] = ()
    credentials_hint: ClassVar[str] = ""  # the hint for missing credentials; the default suggests exporting the variables
    # Set if the cloud rejects a mix of login methods. The environment variables of the unused methods are then hidden from the
    # Pulumi plugin, even if the environment rather than the spec selects the method.
    one_way_in: ClassVar[bool] = False
    # Set if the Pulumi plugin falls back to credential files and the machine's identity when neither the spec nor the environment
    # selects a login method.
    finds_login: ClassVar[bool] = False
    settings: ClassVar[Mapping[str, str]] = {}  # additional environment variables for the Pulumi plugin
    # Pulumi plugin settings that have no environment variable, such as `aws:maxRetries`. They must not contain secrets.
    config: ClassVar[Mapping[str, str]] = {}
    # Maps a regular expression for a Pulumi error to the environment variables with which to retry the operation. A Pulumi stack
    # keeps the settings that it was created with, so an older stack can conflict with the current `settings`.
    former_settings: ClassVar[Mapping[str, Mapping[str, str]]] = {}
    # Maps a server's type token to the properties that contain user data. These properties are encrypted in the Pulumi state even
    # if the cloud returns them in plain text.
    sealed: ClassVar[Mapping[str, Sequence[str]]] = {}
    # Maps a type token to a property that Pulumi cannot read back when it imports the resource, and whose absence would force a
    # replacement. The property must not be a secret.
    write_only: ClassVar[Mapping[str, str]] = {}
    # Maps the type token of an immutable SSH key resource to the property that contains the public key. Empty if the cloud has no
    # such resource. None means that servers may not tolerate a new `plan.ssh_public_key`, so key rotation is refused.
    ssh_keys: ClassVar[Mapping[str, str] | None] = None
    # Type tokens of resources that hold no data. If such a resource cannot be updated in place, it may be deleted and recreated.
    fluid: ClassVar[frozenset[str]] = frozenset()
    # Maps a type token to the properties whose in-place update erases the disk.
    wipes: ClassVar[Mapping[str, frozenset[str]]] = {}
    # Type tokens of resources that are created in two steps, such as a volume and its attachment. A half-created resource is
    # recreated.
    halves: ClassVar[frozenset[str]] = frozenset()
    # Type tokens of resources that can be deleted only after the resources that they are attached to, or that they contain.
    clinging: ClassVar[frozenset[str]] = frozenset()
    files: ClassVar[Mapping[str, str]] = {}  # path -> content; written on every node before its SSH server starts
    # The cloud CLI command that deletes the resources `{ids}`. sloth suggests this command to the user if the survey finds
    # resources that block a deletion and that Pulumi cannot delete.
    clear: ClassVar[str] = ""
    # Maps a server's type token to the property that controls its power state, and to that property's values for on and off.
    # Without an entry, Pulumi cannot start a server, so sloth shows the `power_on` command instead.
    starts: ClassVar[Mapping[str, tuple[str, Any, Any]]] = {}
    # The cloud CLI command that starts the server `{id}` in `{region}`. `{id:/-1}` is the last slash-separated part of the ID.
    power_on: ClassVar[str] = ""
    # The cloud's known error messages, each as (regular expression, kind, hint). See sloth.pulumi.error_translation.
    faults: ClassVar[Sequence[tuple[str, str, str]]] = ()
    longest_wait: ClassVar[float] = LONGEST_WAIT  # the timeout of the Pulumi plugin's slowest operation, in seconds
    # Lets the environment override the price list's URL (`prices.API`): the name of a URL variable, and the path to append.
    price_endpoint: ClassVar[tuple[str, str] | None] = None
    price_wait: ClassVar[float] = 3.0  # how long a plan waits for a price, in seconds
    prices_need_login: ClassVar[bool] = False  # whether the price list requires the token from `questions.access_token`
    # Groups of interchangeable sizes, for a cloud whose price list is too long to search. `{}` stands for the part of the name
    # that the sizes share.
    similar_sizes: ClassVar[Sequence[Sequence[str]]] = ()
    # Describes secrets that work for sloth but not inside a pod. Maps the name of an addon value to a regular expression that
    # matches such secrets, a description and a hint.
    unfit_addon_secrets: ClassVar[Mapping[str, tuple[str, str, str]]] = {}

    def own_fields(self) -> Mapping[str, Any]:
        """Return the JSON Schema properties of the cloud-specific fields in `spec.providers.NAME`: secrets and `options.json`."""
        return {**secret_fields(self.credentials), **self._data("options.json")}

    @cached_property
    def tagless(self) -> Mapping[str, str]:
        """Return the Pulumi import ID templates, by type token, for resources that can neither be tagged nor created twice.

        A template refers to the resource's properties, as in `{networkId}-{ipRange}`. `{diskId:/-1}` is the last slash-separated
        part of a property. An empty template means that the survey returns the ID.
        """
        return self._data("tagless.json")

    def image_names(self, wanted: Wanted, sizes: Mapping[str, Size], *, every: bool = False) -> dict[str, str]:
        """Map the catalogue key of each requested image and architecture to the cloud's name for that image.

        With `every`, the other images in `images.json` are included too.
        """
        known, kinds = self._data("images.json"), wanted.architectures(sizes)
        names = sorted({*wanted.images, *(known if every else ())})
        return {image_for(name, kind): known.get(name, {}).get(kind, name) for name in names for kind in kinds}

    def _data(self, name: str) -> dict[str, Any]:
        package = self._get_package_name()
        file = resources.files(package).joinpath(name) if package else None
        found: dict[str, Any] = json.loads(file.read_text(encoding="utf-8")) if file and file.is_file() else {}
        return found

    def environment(self, spec: ClusterSpec) -> Mapping[str, Secret | str]:
        """Return the environment variables for the cloud's Pulumi plugin, such as the credentials and the region.

        Raises a CredentialsError that lists all missing credentials.
        """
        found = log_in(self.name, self.credentials, self.options(spec), self.credentials_hint, optional=self.finds_login)
        return {**self.settings, **found, **(others(self.credentials, found) if self.one_way_in else {})}

    def name_login(self, spec: ClusterSpec) -> str:
        """Describe where the credentials come from, for display in a plan."""
        return name_source(self.name, self.credentials, self.options(spec)) or DEFAULT_LOGIN

    def list_login_fields(self, spec: ClusterSpec) -> list[str]:
        """List the spec fields that select the credentials and the account."""
        options = self.options(spec)
        accounts = [each.option for each in self.credentials if each.account and options.get(each.option)]
        names = dict.fromkeys([*list_login_options(self.credentials, options), *accounts])
        return [f"spec.providers.{self.name}.{name}" for name in names]

    def advise_login(self, spec: ClusterSpec, account: str) -> str:
        """Return a hint that explains how to switch to the cluster's account.

        If the spec selects the credentials, the hint points to the spec, because exporting another key would have no effect.
        """
        advice = f"use the credentials of {account}"
        if fields := self.list_login_fields(spec):
            return f"{advice}: correct {', '.join(fields)}, or remove that to use the shell's, then `sloth up`"
        return advice

    def list_faults(self, spec: ClusterSpec) -> Sequence[tuple[str, str, str]]:
        """Return the cloud's known error messages (`faults`), with hints adapted to this spec."""
        return self.faults

    def ground(self, plan: CloudPlan) -> Shared:
        """Declare only the network, subnets and NAT for a managed service, and return their IDs. Runs in the Pulumi program."""
        shared: Shared = self._part("program").ground(plan)
        return shared

    def labels(self, plan: CloudPlan) -> Mapping[str, str]:
        """Return the cluster's tags in a format that the cloud accepts, for use by a managed service."""
        labels: Mapping[str, str] = self._part("program").labels(plan)
        return labels

    def network(self, plan: CloudPlan) -> Shared:
        """Declare the shared network, firewall, SSH key, placement group and NAT, and return their plain IDs.

        Runs in the Pulumi program.
        """
        shared: Shared = self._part("program").network(plan)
        return shared

    def server(self, plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
        """Declare a server and its resources, and return the outputs `id`, `address` and `private_address`.

        Runs in the Pulumi program.
        """
        made: Mapping[str, Any] = self._part("program").server(plan, server, shared)
        return made

    def balancer(self, plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
        """Declare the API load balancer for `plan.balance` on TCP port 6443, and return its address as an output.

        Runs in the Pulumi program.
        """
        return self._part("program").balancer(plan, shared, servers)  # only called for clouds with the `balancer` ability

    def records(self, plan: NamePlan) -> None:
        """Declare the DNS records for the Kubernetes API.

        Runs in the Pulumi program, and only for clouds with the `dns` ability.
        """
        self._part("dns").records(plan)

    def price_list(self, get: Callable[[str, str], Any]) -> Catalogue | None:
        """Return the machine sizes and their prices from the optional `prices` module.

        `get(URL, VARIABLE)` fetches JSON, authenticating with the token in that environment variable if a variable is given.
        """
        return self._part("prices").price_list(get) if self._has_price_attribute("price_list") else None

    def hourly(self, get: Callable[[str, str], Any], location: str, size: str) -> float | None:
        """Return the hourly price of one machine size in US dollars, for clouds whose full price list is too long to download."""
        return self._part("prices").hourly(get, self.region(location), size) if self._has_price_attribute("hourly") else None

    @property
    def has_prices(self) -> bool:
        return self._has_price_attribute("price_list") or self._has_price_attribute("hourly")

    @property
    def price_api(self) -> str:
        """Return the public URL of the price list, or "" if the plugin does not define it."""
        return str(self._part("prices").API) if self._has_price_attribute("API") else ""

    def access_token(self) -> str:
        """Return an access token for the plugin's credentials. Runs as a query, and only if `prices_need_login` is set."""
        return str(self._part("questions").access_token())

    def _has_price_attribute(self, name: str) -> bool:
        return bool(self._get_package_name() and find_spec(".prices", self._get_package_name())) and hasattr(
            self._part("prices"), name
        )

    def drift_rules(self) -> DriftRules:
        """Return the rules for detecting changes made outside sloth, from the plugin's `drift.py` or else the defaults."""
        if not self._get_package_name() or find_spec(f"{self._get_package_name()}.drift") is None:
            return DriftRules()
        rules: DriftRules = self._part("drift").RULES
        return rules

    def address_rules(self) -> AddressRules:
        """Return the rules for keeping a node's public address. Only for clouds with the `addresses` ability."""
        rules: AddressRules = self._part("addresses").RULES
        return rules

    def read_protected(self, items: Sequence[Found], reader: CloudReader) -> Iterable[Found]:
        """Return the resources whose deletion `protection` is visible only through the cloud's API. Raises LookupError."""
        if not self._get_package_name() or find_spec(f"{self._get_package_name()}.protections") is None:
            return ()
        found: Iterable[Found] = self._part("protections").read_protected(items, reader)
        return found

    def has_direct_resources(self) -> bool:
        """Return whether the plugin has a `direct.py`, which manages some resource types without Pulumi."""
        return bool(self._get_package_name()) and find_spec(f"{self._get_package_name()}.direct") is not None

    def direct_resources(self, api: CloudApi) -> Mapping[str, DirectResource]:
        """Return the resource types that are managed through the cloud's API instead of Pulumi, keyed by type token."""
        kinds: Mapping[str, DirectResource] = self._part("direct").resources(api)
        return kinds

    def lists_names(self) -> bool:
        """Return whether the SDK can list the records of a DNS zone."""
        return hasattr(self._part("dns"), "listed")

    def listed(self, plan: NamePlan) -> Iterable[Listed]:
        """List the existing DNS records for the API's hostname, using provider functions. Runs as a query."""
        found: Iterable[Listed] = self._part("dns").listed(plan)
        return found

    def way_out(self, spec: ClusterSpec) -> NatRoute | None:
        """Return the route by which private nodes reach the internet through a public node. Only clouds without NAT need this."""
        return None

    def survey(self, spec: ClusterSpec) -> Sequence[Found]:
        """List all resources that have the cluster's tag, using provider functions. Runs as a query."""
        found: Sequence[Found] = self._part("questions").survey(self, spec)
        return found

    def account(self, spec: ClusterSpec) -> str:
        """Return the account, project or subscription that the credentials belong to, or "" if the cloud does not report it.

        Runs as a query.
        """
        with suppress(ModuleNotFoundError):
            if question := getattr(self._part("questions"), "account", None):
                return str(question())
        variables = self.environment(spec) if any(each.account for each in self.credentials) else {}
        return next(
            (str(variables[each.variable]) for each in self.credentials if each.account and each.variable in variables), ""
        )

    def same_account(self, known: str, account: str) -> bool:
        """Return whether the account saved in the state is the account that the current credentials belong to."""
        return known == account

    def catalogue(self, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
        """Return the sizes, images and quotas that are available to the account, using provider functions. Runs as a query.

        Quotas are queried last and separately, because the credentials may lack permission to read them.
        """
        questions = self._part("questions")
        offer: Catalogue = questions.catalogue(self, spec, wanted)
        if not hasattr(questions, "quotas"):
            return offer
        try:
            return replace(offer, quotas=tuple(questions.quotas(self, spec, wanted)))
        except Exception as error:  # the SDK has no specific exception class for a denied request
            return replace(offer, untold=str(error))

    def network_problems(self, spec: ClusterSpec) -> list[str]:
        """List the reasons why the cluster cannot use the existing network that the spec selects, if any. Runs as a query."""
        if not self.options(spec).get("existing"):
            return []
        question = getattr(self._part("questions"), "network_problems", None)
        return list(question(self, spec)) if question else []

    def read_network_problems(self, spec: ClusterSpec, reader: CloudReader) -> list[str]:
        """List the problems of the existing network that only the cloud's API reveals, not Pulumi. Raises LookupError."""
        return []

    def login(self, spec: ClusterSpec, machine: Machine) -> Mapping[str, Any]:
        """Return login settings that use the spec's bastion if the machine has no public address. Raises CredentialsError."""
        bastion = self.options(spec).get("bastion")
        if not bastion or machine.address != machine.private_address:
            return {}
        return {"bastion": bastion_login(bastion, options=bastion)}

    def obstacle(self) -> str:
        """Return the reason why this account cannot create any server, or "" if no reason is known. Runs as a query."""
        return ""

    def options_schema(self) -> Mapping[str, Any]:
        """Return the JSON Schemas of the provider and pool fields in the spec, both the common and the cloud-specific ones."""
        provider = {**provider_fields(self.example, (self.default_image, *self.fallback_images)), **self.own_fields()}
        if self.abilities.existing:
            provider["bastion"] = BASTION
        pool = {**pool_fields(self.example), **disk_field(self.sizing.system_disk), **self._data("pool.json")}
        return {
            "provider": {"type": "object", "additionalProperties": False, "properties": provider},
            "pool": {"type": "object", "additionalProperties": False, "properties": pool},
        }

    @cached_property
    def kubernetes(self) -> Mapping[str, str]:
        """Return the conventions of the cloud's Kubernetes controllers, or an empty mapping if the cloud has no controllers.

        - `providerID`: the template for a node's provider ID. It can use `id`, `zone`, `part` (the slash-separated parts of the
          ID) and `lower` (the same parts in lower case).
        - `driver`: the CSI driver for disks.
        - `list`: the cloud CLI command that lists all disks and load balancers.
        - `locationLabels`: the node labels whose value is the location, for pools that scale up from zero.
        - `unknownResources`: the resources that the cloud does not report for a size, which such pools must specify.
        - `idValues`: a pattern for the provider ID. Its named groups supply defaults for the addon values of the same names.
        - `findsBy`: `name` if the cloud controller manager looks up machines by node name.
        - `ingressAnnotations`: `KEY=VALUE` pairs for the ingress controller's Service, if the load balancer's defaults would
          drop requests.
        - `proxyAnnotation`, `proxyOn`: the annotation and value that enable the PROXY protocol on a Service's load balancer.
        - `proxyOff`: the value that disables the PROXY protocol, if removing the annotation is not enough.
        - `addonPolicies`: the values of `role_field` with which `sloth init` lets the addons work without a key.
        - `probes`: `balancer` if health checks arrive with the load balancer's address as their destination.
        """
        return self._data("kubernetes.json")

    def provider_id(self, ident: str, zone: str) -> str:
        """Return the `spec.providerID` for a server's Kubernetes node, or "" if the cloud does not use provider IDs."""
        form = self.kubernetes.get("providerID", "")
        return form.format(id=ident, zone=zone, part=ident.split("/"), lower=ident.lower().split("/"))

    def machine(
        self,
        node: str,
        ident: str,
        *,
        address: str | None,
        private: str,
        network: Any,
        running: bool,
        region: str,
        zone: str = "",
    ) -> Machine:
        """Build the `Machine` that represents a cloud server in the result of `survey`.

        `network` is the cloud's ID of the server's network. In a region without zones, the region also serves as the zone.
        """
        labels = {
            "topology.kubernetes.io/region": region,
            "topology.kubernetes.io/zone": zone or region,
            "sloth.dev/provider": self.name,
        }
        return Machine(
            name=node,
            id=ident,
            address=address or "",
            user=self.user,
            private_address=private,
            network=f"{self.name}/{network}" if network else "",
            running=running,
            labels=labels,
            provider_id=self.provider_id(ident, zone or region),
        )

    def _get_package_name(self) -> str:
        """Return the name of the plugin's package, or "" if the plugin class is not in a package."""
        module = sys.modules.get(type(self).__module__)
        return (module.__package__ or "") if module else ""

    def _part(self, name: str) -> ModuleType:
        return import_part(name, self._get_package_name())


__all__ = ["Abilities", "Cloud", "Credential", "Sdk", "Shared"]
