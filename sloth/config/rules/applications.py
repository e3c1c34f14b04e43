"""Validates applications, which are the entries of `spec.addons` that use a template."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from itertools import permutations

from sloth.addon_manager.choose_nodes_for_dns_records import count_permanent_nodes
from sloth.addon_manager.definition import APP, POSTGRES, load_addon_for_spec
from sloth.addon_manager.distribution_components import is_provided, list_running_components
from sloth.addon_manager.render_manifest_templates import MAJOR
from sloth.applications.add_required_addons_and_images import get_cert_manager_values, is_site, needs_operator, with_site_addons
from sloth.applications.application import get_database_name, get_database_values, has_own_database, list_workers
from sloth.applications.postgres import render_database
from sloth.applications.render import MAX_NAME, list_public_ports, render_entry
from sloth.applications.render_site_ingress import (
    ACME,
    CERT_MANAGER,
    PRIVATE,
    TRAEFIK,
    choose_issuer,
    get_path,
    get_tls_secret_name,
    is_wildcard,
    is_within_domains,
    list_domains,
    list_redirects,
)
from sloth.applications.variable_resolution import list_resolution_errors
from sloth.applications.volume_layout import is_shared_volume, list_volume_directories
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.app_bucket import check_bucket
from sloth.config.rules.app_values import Problem, check_app_values
from sloth.config.rules.context import RuleContext
from sloth.errors import ConfigError
from sloth.model.bundled_components import INGRESS
from sloth.model.hardening_levels import CIS
from sloth.model.spec import AddonSpec, ClusterSpec

# A host port would take them from SSH, Traefik, the copies of volumes, Kubernetes and RKE2's supervisor.
_NODE_PORTS = {22, 80, 443, 659, 2379, 2380, 2381, 6443, 6444, 8080, 9345, *range(10248, 10260)}
_OLDEST_REPLICATED = 15
_MAX_CLUSTER_NAME = 50


class _OtherEntries:
    """The context for checking an entry: the entries above it in the spec, and the addons that serve all sites."""

    def __init__(self, spec: ClusterSpec) -> None:
        version, completed = spec.kubernetes.version, with_site_addons(spec)
        bundled = [component.name for component in list_running_components(spec, version) if component.addon]
        software = [*bundled, *(entry.chart for entry in spec.addons if entry.enabled)]
        self.has_nginx = any("ingress-nginx" in name for name in software)
        self.has_ingress = is_provided(INGRESS, completed, version)
        self.installed = {
            entry.name for entry in completed.addons if entry.enabled and not load_addon_for_spec(entry).is_included_in(spec)
        }
        self.unknown_controllers = {entry.name: entry.unknown_controller for entry in completed.addons}
        self.has_cert_manager = any(entry.name == CERT_MANAGER and entry.enabled for entry in completed.addons)
        self.cert_manager = get_cert_manager_values(spec)
        self.node_ports = _NODE_PORTS | {host.port for pool in spec.pools for host in pool.hosts}
        self.databases: dict[str, AddonSpec] = {}
        self.addresses: dict[str, str] = {}  # -> its application
        self.public_ports: dict[int, str] = {}

    def add(self, entry: AddonSpec) -> None:
        if has_own_database(entry):
            self.databases[get_database_name(entry)] = entry
        self.addresses |= dict.fromkeys(_list_addresses(entry), entry.name)
        self.public_ports |= dict.fromkeys(list_public_ports(entry.values), entry.name)


def _list_addresses(entry: AddonSpec) -> list[str]:
    return [host + get_path(entry.values).rstrip("/") for host in _list_hosts(entry)]


def _list_hosts(entry: AddonSpec) -> list[str]:
    return [*list_domains(entry.values), *list_redirects(entry.values)]


def check_applications(context: RuleContext) -> Iterator[Finding]:
    """Find values that are missing, have no effect, or do not fit the other addons."""
    spec = context.spec
    others = _OtherEntries(spec)
    for index, entry in enumerate(spec.addons):
        if not (entry.use and entry.enabled):
            continue
        if needs_operator(entry):
            yield from _check_replicas(context, index, entry)
        if entry.use != APP:
            others.add(entry)
            continue
        problems = [*_check_values(entry, spec), *check_app_values(entry), *_check_names(entry)]
        problems += [*_check_database(entry, others), *_check_database_references(entry, others), *_check_ports(entry, others)]
        if is_site(entry):
            problems += [*_check_domains(entry, others), *_check_certificate(entry, others), *_check_ingress(entry, others)]
        problems += _check_isolation(entry, others)
        used = [value["bucket"] for _, _, value in _list_variables(entry) if isinstance(value, Mapping) and "bucket" in value]
        problems += check_bucket(entry, spec, used, others.installed)
        others.add(entry)
        path = ("spec", "addons", index, "values")
        for env_path, name, value in _list_variables(entry):
            tree = context.places.trees.get((*path, *env_path, name))
            written = tree.text if tree else ""
            if isinstance(value, int) and written not in ("", str(value).lower()):
                problems.append((env_path[0], f"would get {name}={str(value).lower()}", f'write `{name}: "{written}"`'))
        depends = tuple((*path, name) for name in ("image", "port", "domain", "database", "volume", "user", "command"))
        for value, summary, hint in problems:
            where = (*path, value) if value in entry.values else path[:-1]
            rule = "`sloth addons show app` lists the values"
            yield context.find("config/addon-requires", where, f"{entry.name} {summary}", hint, rule=rule, depends=depends)
        for env_path, error in list_resolution_errors(entry, None).items():
            rule = "a text means what it means in Docker Compose"
            yield context.find(error.code, (*path, *env_path), error.summary, error.hint, rule=rule, depends=(path,))


def _check_replicas(context: RuleContext, index: int, entry: AddonSpec) -> Iterator[Finding]:
    """Find a database whose replicas the operator could never start."""
    values, name, nodes = get_database_values(entry), get_database_name(entry), count_permanent_nodes(context.spec)
    major = render_database(name, entry.namespace, values, {})[0]["metadata"]["labels"][MAJOR]
    problems = []
    if nodes < values["replicas"]:
        problems.append(
            (f"needs {values['replicas']} nodes that accept pods, but the spec has {nodes}", "add nodes, or remove `replicas`")
        )
    if int(major) < _OLDEST_REPLICATED:
        problems.append((f"needs PostgreSQL {_OLDEST_REPLICATED} or newer", "move the data to a newer `version` first"))
    if len(name) > _MAX_CLUSTER_NAME:
        problems.append((f"needs a name of at most {_MAX_CLUSTER_NAME} characters", "shorten the entry's name"))
    path = ("spec", "addons", index, "values", *(() if entry.use == POSTGRES else ("database",)), "replicas")
    for summary, hint in problems:
        rule = "CloudNativePG runs each replica on another node"
        yield context.find(
            "config/addon-requires", path, f"with `replicas`, {name} {summary}", hint, rule=rule, depends=(("spec", "pools"),)
        )


def check_object_names(context: RuleContext) -> Iterator[Finding]:
    """Report pairs of `spec.addons` entries that would create the same Kubernetes object.

    Each object's name starts with the name of its entry.
    """
    entries = {index: entry for index, entry in enumerate(context.spec.addons) if entry.use and entry.enabled}
    for (at, first), (index, second) in permutations(entries.items(), 2):
        is_near = first.namespace == second.namespace and second.name.startswith(f"{first.name}-")
        if is_near and (shared := sorted(_list_object_names(first) & _list_object_names(second))):
            yield context.find(
                "config/addon-requires",
                ("spec", "addons", index, "name"),
                f"{first.name} and {second.name} both need the {shared[0]}",
                f"rename the entry that is not deployed yet, so that `{second.name}` does not start with `{first.name}-`",
                rule="an object belongs to one entry",
                depends=(("spec", "addons", at), ("spec", "addons", index)),
            )


def _list_object_names(entry: AddonSpec) -> set[str]:
    try:
        names = {f"{item['kind']} {item['metadata']['name']}" for item in render_entry(entry, {}, env_file=None)}
    except ConfigError:  # another rule reports it
        return set()
    names |= {f"Secret {get_database_name(entry)}"} if has_own_database(entry) else set()
    return names | ({f"Secret {get_tls_secret_name(entry.name)}"} if is_site(entry) else set())


def _list_variables(entry: AddonSpec) -> Iterator[tuple[tuple[str, ...], str, object]]:
    """Yield each environment variable of an entry and its workers, as the path of the `env` map, the name and the value."""
    yield from ((("env",), name, value) for name, value in entry.values.get("env", {}).items())
    for worker, settings in list_workers(entry.values).items():
        yield from ((("workers", worker, "env"), name, value) for name, value in settings.get("env", {}).items())


def _check_values(entry: AddonSpec, spec: ClusterSpec) -> Iterator[Problem]:
    values = entry.values
    if "image" not in values:
        yield "image", "needs the value `image`", "add `image: NAME:TAG` to its values"
    for value, needed in (
        ("domain", "port"),
        ("health", "port"),
        ("issuer", "domain"),
        ("ingressClass", "domain"),
        ("path", "domain"),
        ("redirect", "domain"),
        ("tlsSecret", "domain"),
    ):
        if values.get(value) and not values.get(needed):
            yield value, f"has `{value}`, but no `{needed}`", f"add `{needed}` to its values"
    if values.get("entrypoint") == [] and "command" not in values:
        yield "entrypoint", "has an empty `entrypoint`, but no `command`", "add `command` to its values"
    if list_volume_directories(values) and values.get("replicas", 1) > 1 and not is_shared_volume(values):
        yield (
            "replicas",
            "has several replicas on one volume",
            "if they can share its files, write `volume: {path: PATH, shared: true}`",
        )
    if spec.kubernetes.options.get("hardening") == CIS and "user" not in values:
        yield "user", "needs a `user`, because `hardening: cis` refuses other pods", "add `user: ID` to its values"


def _check_names(entry: AddonSpec) -> Iterator[Problem]:
    for value in ("workers", "jobs"):
        for part in entry.values.get(value, {}):
            name = f"{entry.name}-{part}"
            if len(name) > MAX_NAME or name == get_database_name(entry):
                why = "is that of its database" if len(name) <= MAX_NAME else f"has more than {MAX_NAME} characters"
                yield value, f"cannot have `{part}`: the name {name} {why}", f"rename `{part}`"
    for name in entry.secrets:
        if not re.fullmatch(r"[A-Za-z_][-.\w]*", name, re.ASCII):
            yield "", f"has the secret `{name}`, which is not the name of a variable", f"rename `{name}`"


def _check_database(entry: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    name, databases = get_database_name(entry), others.databases
    if not name and any(isinstance(value, Mapping) and set(value) == {"database"} for _, _, value in _list_variables(entry)):
        yield "env", "has variables from a database, but no `database`", "add `database: postgres` to its values"
    elif entry.values.get("database") == POSTGRES and POSTGRES in databases:
        yield (
            "database",
            "would get a database of its own, not the entry `postgres`",
            "write `database: {}`, or rename that entry",
        )
    elif name and not has_own_database(entry) and name not in databases:
        yield (
            "database",
            f"names the database `{name}`, which no entry above it has",
            "for one of its own, write `database: postgres`",
        )
    elif name and not has_own_database(entry) and databases[name].namespace != entry.namespace:
        yield "database", f"is not in the namespace of {name}", f"add `namespace: {databases[name].namespace}` to its entry"


def _check_database_references(entry: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    for env_path, variable, value in _list_variables(entry):
        name = value.get("from") if isinstance(value, Mapping) else None
        if name is None or name == get_database_name(entry):
            continue
        if name not in others.databases:
            hint = f"write `from: {name}-db`" if f"{name}-db" in others.databases else "move that database's entry above this one"
            yield env_path[0], f"takes {variable} from the database `{name}`, which no entry above it has", hint
        elif others.databases[name].namespace != entry.namespace:
            yield env_path[0], f"is not in the namespace of {name}", "give both entries the same `namespace`"


def _check_ports(entry: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    ports = list_public_ports(entry.values)
    for port in sorted(set(ports)):
        if port in others.node_ports:
            yield (
                "ports",
                f"cannot have the public port {port}, which the nodes use",
                "choose another `public` port, such as 2222",
            )
        elif port in others.public_ports or ports.count(port) > 1:
            yield (
                "ports",
                f"and {others.public_ports.get(port, entry.name)} both have the public port {port}",
                "choose another one",
            )
    if ports and TRAEFIK not in others.installed:
        hint = "switch that on in place of the distribution's, or leave `public` out and create a Service of type LoadBalancer"
        yield "ports", f"needs the addon {TRAEFIK} for a public port", hint


def _check_domains(site: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    domains, redirects = list_domains(site.values), list_redirects(site.values)
    for address in sorted(others.addresses.keys() & _list_addresses(site)):
        yield "domain", f"and {others.addresses[address]} both have {address}", "give one of them another domain, or a `path`"
    if any(map(is_wildcard, domains)) and get_path(site.values) != "/":
        yield "path", "cannot have both a `path` and a wildcard domain", "list the names in `domain`, or remove `path`"
    if not redirects:
        return
    if repeated := [name for name in redirects if name in domains]:
        yield "redirect", f"has {repeated[0]} in both `domain` and `redirect`", "remove the name from one of the two values"
    elif any(map(is_wildcard, [domains[0], *redirects])):
        yield "redirect", "cannot redirect from or to a wildcard", "use full names in `redirect` and as the first `domain`"
    elif site.values.get("ingressClass", TRAEFIK) != TRAEFIK:
        yield "redirect", "needs Traefik for `redirect`", "move the names to `domain`, and redirect them in your controller"


def _check_certificate(site: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    domains, settings = _list_hosts(site), others.cert_manager
    if secret := site.values.get("tlsSecret"):
        if "issuer" in site.values:
            yield "issuer", "has both an `issuer` and its own certificate in `tlsSecret`", "remove one of the two values"
        elif secret == get_tls_secret_name(site.name):
            yield (
                "tlsSecret",
                f"cannot use {secret}, which cert-manager may overwrite",
                f"name the Secret {site.name}-certificate",
            )
        return
    issuers = {site.values.get("issuer") or choose_issuer(domain, settings) for domain in domains}
    if issuers == {ACME} and any(map(is_wildcard, domains)):
        hint = f"give {CERT_MANAGER} a `dnsToken` and remove any `issuer`, or supply a certificate in `tlsSecret`"
        yield "domain", "has a wildcard domain, which an HTTP challenge cannot prove", hint
    if "issuer" in site.values:
        return
    outside = [domain for domain in domains if not is_within_domains(domain, settings.get("privateDomains", domains))]
    if not others.has_cert_manager:
        yield (
            "domain",
            f"needs the addon {CERT_MANAGER} for its domain",
            "switch that on, or name your own ClusterIssuer in `issuer`",
        )
    elif len(issuers) > 1:
        yield "domain", "has private and public names, which no certificate can have together", "keep one kind"
    elif issuers == {PRIVATE} and outside:
        yield "domain", f"gets no certificate for {outside[0]}", f"add that name to `privateDomains` of {CERT_MANAGER}"


def _check_isolation(entry: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    if (unknown := others.unknown_controllers[entry.name]) and not entry.is_isolated_by_default:
        hint = "list the controller's namespace in `allowFrom`, or the nodes' network if the controller uses `hostNetwork`"
        yield "ingressClass", f"is isolated, and would refuse the requests of the ingress controller `{unknown}`", hint


def _check_ingress(site: AddonSpec, others: _OtherEntries) -> Iterator[Problem]:
    if "ingressClass" in site.values:
        return
    if others.has_nginx:
        yield (
            "domain",
            "needs an `ingressClass`, because the cluster has ingress-nginx",
            "add `ingressClass: nginx` to its values",
        )
    elif not others.has_ingress:
        yield (
            "domain",
            f"needs the addon {TRAEFIK} for its domain",
            "switch that on, or name your own controller in `ingressClass`",
        )
