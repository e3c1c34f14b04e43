"""Rules for octoDNS providers. No provider is imported, because validating a spec must not run code that the spec names."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from sloth.addon_manager.configure_external_dns import uses_cluster_dns_spec
from sloth.config.format_validation_errors import Finding, format_choices
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.model.octodns_provider_list import BY_CLASS, CLASS, SERVICES, is_octodns
from sloth.model.redaction import is_secret_name
from sloth.model.secret import learn

_DNS: Path = ("spec", "network", "dns")
_OPTIONS: Path = (*_DNS, "options")
_VALUES = {
    "host": (r"(?!.*://)(?![^:]*:[0-9]+$)\S+", "a name or an address, without scheme and port"),
    "port": ("[1-9][0-9]{0,4}", "a port number"),
    "scheme": ("https?", "`https` or `http`"),
}


def check_provider_class(context: RuleContext) -> Iterator[Finding]:
    """Check that a provider class is named like an octoDNS provider, and that external-dns does not rely on the class.

    The addon cannot use a provider that is given by its class.
    """
    provider = context.spec.network.dns.provider
    if not provider.startswith(BY_CLASS):
        return
    if not CLASS.fullmatch(provider.removeprefix(BY_CLASS)):
        yield context.find(
            "config/dns-provider",
            (*_DNS, "provider"),
            "this is not the class of an octoDNS provider",
            "write it like octodns:octodns_ovh.OvhProvider",
            rule="a class in a package whose name begins with `octodns_`",
            value=provider,
        )
    for index, addon_spec in enumerate(context.spec.addons):
        if addon_spec.enabled and uses_cluster_dns_spec(addon_spec) and "token" not in addon_spec.values:
            yield context.find(
                "config/dns-provider",
                ("spec", "addons", index),
                f"{addon_spec.name} cannot use a provider that is given by its class",
                "give the addon its own `provider` and `token`, or remove it",
                rule=f"the addon follows spec.network.dns for {format_choices(list(SERVICES))}",
            )


def check_option_names(context: RuleContext) -> Iterator[Finding]:
    """Check that a provider with a short name has only its supported options, and that a cloud has no DNS options."""
    dns = context.spec.network.dns
    if dns.options and not is_octodns(dns.provider):
        summary, hint = f"`options` has no effect for {dns.provider}", "delete it: a cloud's credentials are in spec.providers"
        yield context.find("config/dns-options", _OPTIONS, summary, hint, rule="no unused fields", key=True)
    if not (service := SERVICES.get(dns.provider)):
        return
    known = (*service.required, *service.optional)
    rule = f"{dns.provider} needs {', '.join(service.required)}, and takes {', '.join(service.optional)}"
    for name in (name for name in dns.options if name not in known):
        summary = f"{dns.provider} has no option `{name}`"
        yield context.find("config/dns-options", (*_OPTIONS, name), summary, f"use {format_choices(known)}", rule=rule, key=True)
    if missing := [name for name in service.required if name not in dns.options]:
        given = ", ".join(f"{name}: {'{env: NAME}' if name == service.secret else '…'}" for name in missing)
        summary = f"{dns.provider} lacks the option {', '.join(missing)}"
        yield context.find("config/dns-options", _DNS, summary, f"add `options: {{{given}}}`", rule=rule, depends=(_OPTIONS,))


def check_option_secrets(context: RuleContext) -> Iterator[Finding]:
    """Require secret references for credentials.

    For providers with a short name, refuse references in all other options, because the addon receives those options as text.
    """
    dns = context.spec.network.dns
    for name, value in dns.options.items():
        secret, path = is_secret_name(name, certain=True), (*_OPTIONS, name)
        if secret and isinstance(value, str):
            learn(value)
            summary, hint = f"`{name}` is a secret", f"write `{name}: {{env: NAME}}`"
            yield context.find("config/dns-options", path, summary, hint, rule="refer to secrets", value="***")
        elif not secret and isinstance(value, Mapping) and dns.provider in SERVICES:
            yield context.find(
                "config/dns-options", path, f"`{name}` takes no reference", "write its value", rule="a plain value"
            )


def check_option_values(context: RuleContext) -> Iterator[Finding]:
    """Check the options `host`, `port` and `scheme`.

    The providers build URLs from these options without validation, and would only report an unreachable server.
    """
    dns = context.spec.network.dns
    for name, (pattern, rule) in _VALUES.items():
        value = dns.options.get(name)
        if dns.provider in SERVICES and isinstance(value, str | int | float) and not re.fullmatch(pattern, str(value)):
            yield context.find(
                "config/dns-options", (*_OPTIONS, name), f"`{name}` has an invalid value", f"use {rule}", rule=rule
            )


RULES: tuple[Rule, ...] = (check_provider_class, check_option_names, check_option_secrets, check_option_values)
