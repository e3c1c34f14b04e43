"""Rules for `spec.addons`: each addon appears once, supports the Kubernetes version, and has its dependencies."""

from __future__ import annotations

import re
from collections.abc import Iterator

from sloth.addon_manager.definition import CNI, POSTGRES, is_in_catalogue, load_addon, load_addon_for_spec
from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.select_and_order_addons import list_missing_capabilities
from sloth.addon_manager.web_ui_addon_settings import NAME as UI
from sloth.config.format_validation_errors import Finding, format_choices
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path

_PATH: Path = ("spec", "addons")
_PINNED = re.compile(r"\.tgz(\?|$)|^oci://[^/]+/.*(@sha256:[0-9a-f]{64}|:[\w.+-]+)$")  # charts whose address has their version
_KEY = r"(\\.|[^.\[\\])+(\[\d+\])*"
_VALUE_PATH = re.compile(rf"{_KEY}(\.{_KEY})*")
_FIELD_PATH = re.compile(r"[A-Za-z]\w*(\.[^\s.\[\]*]*|\[[^\[\]]+\])*(?<!\.)")
# What names an object or its owner, and what no stored object has.
_NOT_IGNORABLE = re.compile(r"apiVersion|kind|stringData.*|metadata(\.(name|namespace|labels|annotations))?")


def check_versions(context: RuleContext) -> Iterator[Finding]:
    """Check that each addon has a release that is not known to fail on the cluster's Kubernetes version."""
    kubernetes = context.spec.kubernetes.version
    for index, addon_spec in enumerate(context.spec.addons):
        each = load_addon_for_spec(addon_spec)
        included = each.is_included_in(context.spec)
        exact = each.exactly(addon_spec.version)
        if addon_spec.version and (exact is None or exact.refusal(kubernetes)):
            known = [release.version for release in each.usable_releases(kubernetes)]
            yield context.find(
                "config/addon-version",
                (*_PATH, index, "version"),
                f"{each.name} {addon_spec.version} is not in the catalogue, or does not support Kubernetes {kubernetes}",
                f"use {format_choices(known)}" if known else f"remove `{each.name}`",
                rule=f"versions for Kubernetes {kubernetes}: {', '.join(known) or 'none'}",
                depends=(("spec", "kubernetes", "version"),),
            )
        elif addon_spec.enabled and not included and each.release(kubernetes) is None:
            yield context.find(
                "config/addon-version",
                (*_PATH, index),
                f"{each.name} has no release for Kubernetes {kubernetes}",
                f"remove `{each.name}`, or use another Kubernetes version",
                rule=each.refusals(kubernetes),
                depends=(("spec", "kubernetes", "version"),),
            )


def check_ui_image(context: RuleContext) -> Iterator[Finding]:
    """Require the value `image` for the UI addon, because no image of sloth is published."""
    for index, addon_spec in enumerate(context.spec.addons):
        if addon_spec.name == UI and addon_spec.enabled and not addon_spec.external and not addon_spec.values.get("image"):
            yield context.find(
                "config/missing",
                (*_PATH, index),
                f"{UI} needs the value `image`",
                "add `values: {image: NAME:TAG}`",
                rule="an image that you built from sloth's Dockerfile",
                depends=((*_PATH, index, "values"),),
            )


def check_capabilities(context: RuleContext) -> Iterator[Finding]:
    """Check that no addon appears twice, that no two addons provide the same capability, and that requirements are met."""
    enabled = [
        (index, load_addon_for_spec(addon_spec)) for index, addon_spec in enumerate(context.spec.addons) if addon_spec.enabled
    ]
    for number, (index, each) in enumerate(enabled):
        before = [other for _, other in enabled[:number]]
        rival = next((other for other in before if each.name == other.name or set(each.provides) & set(other.provides)), None)
        if rival:
            yield context.find(
                "config/duplicate",
                (*_PATH, index),
                f"`{each.name}` appears twice" if rival.name == each.name else f"{each.name} and {rival.name} do the same",
                f"remove `{each.name}`",
                rule=f"one addon for each of {format_choices(each.provides or (each.name,))}",
            )
        for capability in list_missing_capabilities(each, [other for _, other in enabled]):
            yield context.find(
                "config/addon-requires",
                (*_PATH, index),
                f"{each.name} requires {capability}, which no addon of the spec provides",
                f"add an addon for {capability}: sloth addons list",
                rule=f"{each.name} requires {format_choices(each.requires)}",
            )


def check_sources(context: RuleContext) -> Iterator[Finding]:
    """Check that each addon from outside the catalogue has one source, a pinned version and a name that the catalogue lacks."""
    for index, addon_spec in enumerate(context.spec.addons):
        if not addon_spec.external:
            continue
        given = [name for name in ("use", "chart", "git", "oci") if getattr(addon_spec, name)]
        if addon_spec.path and not (addon_spec.git or addon_spec.oci):
            given.append("path")
        remote = addon_spec.chart.startswith(("oci://", "https://")) and not _PINNED.search(addon_spec.chart)
        if len(given) > 1:
            why, advice = f"{addon_spec.name} has several sources: {', '.join(given)}", f"delete `{given[-1]}`"
        elif is_in_catalogue(addon_spec.name):
            why, advice = (
                f"{addon_spec.name} is an addon of the catalogue",
                f"choose another `name`; a chart keeps its own with `releaseName: {addon_spec.name}`",
            )
        elif addon_spec.git and not addon_spec.ref:
            why, advice = f"{addon_spec.name} has no `ref`", "name a tag or commit of the repository in `ref`"
        elif remote and not addon_spec.version:
            why, advice = f"{addon_spec.name} has no `version`", "name the chart's version in `version`"
        else:
            continue
        yield context.find("config/addon-source", (*_PATH, index), why, advice, rule="one source, and its version")


def check_unused_fields(context: RuleContext) -> Iterator[Finding]:
    """Refuse the fields of an addon entry that would have no effect."""
    for index, addon_spec in enumerate(context.spec.addons):
        unused = {"ref": "delete `ref`, or name its repository in `git`"} if not addon_spec.git else {}
        if not (addon_spec.oci or addon_spec.chart.startswith(("oci://", "https://"))):
            unused["login"] = "delete `login`: it is for `oci`, and for a `chart` with an oci:// or https:// URL"
        if not addon_spec.external:
            unused["releaseName"] = "delete `releaseName`, or name the release's `chart` under another `name`"
            unused["secrets"] = f"delete `secrets`; its secrets are among its values: sloth addons show {addon_spec.name}"
            if addon_spec.namespace != (own := load_addon_for_spec(addon_spec).namespace):
                unused["namespace"] = f"delete `namespace`: {addon_spec.name} is always in {own}"
        if addon_spec.use:
            unused["releaseName"] = "delete `releaseName`"
            unused["version"] = f"set it in its values: sloth addons show {addon_spec.use}"
        if addon_spec.use and (addon_spec.wait or not addon_spec.has_domain):  # `false` ignores a site that fails
            unused["wait"] = "delete `wait`: a deploy always waits for its pods"
        if addon_spec.use == POSTGRES:
            unused["secrets"] = "delete `secrets`: sloth generates the password"
        for name, advice in unused.items():
            if getattr(addon_spec, "release_name" if name == "releaseName" else name) not in (None, "", {}):
                why = f"`{name}` has no effect for {addon_spec.name}"
                yield context.find("config/addon-source", (*_PATH, index, name), why, advice, rule="no unused fields", key=True)


def check_secret_paths(context: RuleContext) -> Iterator[Finding]:
    """Check that the keys of `secrets` are valid paths for Helm's `--set`."""
    for index, addon_spec in enumerate(context.spec.addons):
        for path in addon_spec.secrets:
            if not _VALUE_PATH.fullmatch(path):
                yield context.find(
                    "config/addon-source",
                    (*_PATH, index, "secrets", path),
                    f"`{path}` is not a path in the values of {addon_spec.name}",
                    "write it as for Helm's --set: `auth.password`, `env[0].value`, `grafana\\.ini.smtp.password`",
                    rule="keys with `.` between them, `[N]` for an item of a list, `\\.` for a dot in a key",
                    key=True,
                )


def check_release_names(context: RuleContext) -> Iterator[Finding]:
    """Refuse two addons that would be the same Helm release."""
    seen: dict[str, str] = {}
    for index, addon_spec in enumerate(context.spec.addons):
        if not (addon_spec.external and addon_spec.enabled):
            continue
        title = ReleaseIdentity.of(addon_spec).title
        first = seen.setdefault(title, addon_spec.name)
        if first != addon_spec.name:
            yield context.find(
                "config/duplicate",
                (*_PATH, index),
                f"{first} and {addon_spec.name} are both the release {title}",
                "give one of them another `releaseName` or `namespace`",
                rule="one addon for each release",
            )


def check_ignored_paths(context: RuleContext) -> Iterator[Finding]:
    """Check that the paths in `ignore` use the syntax that plans show, and name fields that can be ignored."""
    for index, addon_spec in enumerate(context.spec.addons):
        for number, rule in enumerate(addon_spec.ignore):
            for position, path in enumerate(rule.fields):
                if not _FIELD_PATH.fullmatch(path) or _NOT_IGNORABLE.fullmatch(path):
                    yield context.find(
                        "config/addon-source",
                        (*_PATH, index, "ignore", number, "fields", position),
                        f"`{path}` is not a field that {addon_spec.name} can ignore",
                        "write it as plans do: `spec.replicas`, `data.tls.crt`, `webhooks[*].failurePolicy`",
                        rule="keys with `.` between them, `[NAME]` or `[*]` for items; single labels and annotations only",
                    )


def check_pod_network(context: RuleContext) -> Iterator[Finding]:
    """Check that the addons agree with `spec.network.cni`, which alone selects the pod network.

    An entry in `spec.addons` only holds the pod network's settings.
    """
    cni = context.spec.network.cni
    served = set(load_addon(cni).provides if is_in_catalogue(cni) else ())
    for index, addon_spec in enumerate(context.spec.addons):
        provides = load_addon_for_spec(addon_spec).provides if addon_spec.enabled else ()
        needed = "none" if addon_spec.external else addon_spec.name
        if CNI in provides and cni != needed:
            why, advice = (
                f"{addon_spec.name} is a pod network, but spec.network.cni is {cni}",
                f"set spec.network.cni to {needed}",
            )
        elif addon_spec.name == cni and not addon_spec.enabled:
            why, advice = f"{cni} is the pod network and cannot be switched off", "delete `enabled`"
        elif addon_spec.name != cni and served.intersection(provides):
            why, advice = f"the pod network {cni} does what {addon_spec.name} does", f"remove `{addon_spec.name}`"
        else:
            continue
        field = ("spec", "network", "cni")
        yield context.find("config/addon-requires", (*_PATH, index), why, advice, rule="one pod network", depends=(field,))


def check_template_entries(context: RuleContext) -> Iterator[Finding]:
    """Run the rules for entries that use a template. The rules are imported only if the spec has such an entry."""
    if any(addon_spec.use for addon_spec in context.spec.addons):
        from sloth.config.rules.applications import check_applications, check_object_names

        yield from check_applications(context)
        yield from check_object_names(context)


RULES: tuple[Rule, ...] = (
    check_template_entries,
    check_pod_network,
    check_versions,
    check_ui_image,
    check_capabilities,
    check_sources,
    check_unused_fields,
    check_secret_paths,
    check_release_names,
    check_ignored_paths,
)
