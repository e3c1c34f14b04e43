"""Finds the class of an octoDNS provider, and reads the secrets among its options."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache, partial
from importlib import import_module
from typing import Any

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import ConfigError
from sloth.install_hints import suggest_extra_install
from sloth.model.octodns_provider_list import BY_CLASS, CLASS, SERVICES, apply_default_options


def load_provider(name: str, options: Mapping[str, Any]) -> Callable[[], Any]:
    """Return a factory for the octoDNS provider, without sending a request. Raises ConfigError or CredentialsError."""
    found = _load_provider_class(name)
    _tolerate_emoji_labels()
    given = apply_default_options(name, options)
    return partial(found, "sloth", **{key: resolve(x).reveal() if isinstance(x, Mapping) else x for key, x in given.items()})


@cache
def _tolerate_emoji_labels() -> None:
    """Patch octoDNS to leave a DNS label undecoded if IDNA 2008 forbids the label, such as `xn--ls8h`.

    octoDNS decodes every name in a zone for its logs, and fails on such labels. Omitting those records would delete them at
    providers that write whole zones.
    """
    idna: Any = import_module("octodns.idna")
    decode = getattr(idna, "decode", str)

    def decode_or_keep(label: str) -> str:
        try:
            return str(decode(label))
        except UnicodeError:  # the base of the errors of the package idna
            return label

    idna.decode = decode_or_keep


def _load_provider_class(name: str) -> Any:
    from importlib import metadata  # slow to import, and every run loads this module

    path = SERVICES[name].path if name in SERVICES else name.removeprefix(BY_CLASS)
    if not CLASS.fullmatch(path):  # a recorded spec is not checked again
        raise _create_not_a_provider_error(path)
    package, (module, _, class_name) = path.partition(".")[0], path.rpartition(".")
    try:
        metadata.distribution(package)  # a file of that name in the current folder is not installed
        base = import_module("octodns.provider.base").BaseProvider
        import_module(package)
    except ImportError as error:
        hint = (
            suggest_extra_install(name) if name in SERVICES else f"{suggest_extra_install('octodns')} {package.replace('_', '-')}"
        )
        raise ConfigError(
            "dns/not-installed", f"the DNS provider {name} is not installed", detail=str(error), hint=hint
        ) from None
    try:
        found = getattr(import_module(module), class_name)
    except (ImportError, AttributeError):
        raise _create_not_a_provider_error(path) from None
    if not (isinstance(found, type) and issubclass(found, base) and found.__module__.partition(".")[0] == package):
        raise _create_not_a_provider_error(path)
    return found


def _create_not_a_provider_error(path: str) -> ConfigError:
    return ConfigError(
        "dns/not-a-provider",
        f"{path} is not a provider of octoDNS",
        where="spec.network.dns.provider",
        hint="write `octodns:` and the `class` of the provider's README, such as octodns:octodns_ovh.OvhProvider",
    )
