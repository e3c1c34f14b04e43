"""Validates `spec.access.oidc`, because an API server does not start with an invalid OIDC configuration."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.model.spec import OWN_AUTHENTICATION_FLAGS

_PATH = ("spec", "access", "oidc")


def refuse_authentication_flags(context: RuleContext) -> Iterator[Finding]:
    """Refuse API server flags that replace sloth's authentication file, because `spec.access.oidc` would have no effect."""
    for flag in context.spec.kubernetes.args.get("apiServer", {}) if context.spec.access.oidc else ():
        if flag.startswith(OWN_AUTHENTICATION_FLAGS):
            yield context.find(
                "config/oidc",
                ("spec", "kubernetes", "apiServer", "args", flag),
                f"the flag `{flag}` cannot be used with `spec.access.oidc`",
                f"remove `{flag}`",
                rule="`spec.access.oidc` sets up the authentication of API servers",
                key=True,
            )


def check_issuer(context: RuleContext) -> Iterator[Finding]:
    """Refuse an OIDC issuer that is also the issuer of service accounts."""
    oidc, spec = context.spec.access.oidc, context.spec
    own = spec.kubernetes.args.get("apiServer", {}).get("service-account-issuer")
    if oidc and oidc.issuer in (own, f"https://kubernetes.default.svc.{spec.network.dns_domain}"):
        yield context.find(
            "config/oidc",
            (*_PATH, "issuer"),
            "`spec.access.oidc.issuer` is the issuer of service accounts",
            "name your identity provider",
            rule="each issuer is used once",
            value=oidc.issuer,
        )


RULES: tuple[Rule, ...] = (refuse_authentication_flags, check_issuer)
