"""Refuses component flags that would make health checks fail.

sloth and every node's load balancer request the API server's `/readyz` without credentials. etcd's health is checked on
127.0.0.1:2381.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from sloth.errors import ConfigError, SlothError
from sloth.model.spec import ClusterSpec

_TRUE = ("1", "t", "true")  # as Go reads flags
_ETCD_URLS = frozenset(f"http://{host}:2381" for host in ("127.0.0.1", "localhost", "0.0.0.0", "[::]"))  # noqa: S104
# RBAC opens the health paths to everybody; what a webhook or a policy file allows is unknown here.
_MAY_ALLOW_HEALTH = frozenset({"RBAC", "AlwaysAllow", "Webhook", "ABAC"})
_USE_FIELD = "remove the `oidc-*` flags, and set spec.access.oidc: {issuer: URL, clientId: NAME}"


def health_flag_problems(spec: ClusterSpec, *, anonymous_by_default: bool) -> list[SlothError]:
    """List the spec's flags that break health checks.

    `anonymous_by_default`: whether the distribution allows anonymous requests without sloth's authentication file.
    """
    api_flags = spec.kubernetes.args.get("apiServer", {})
    found: list[SlothError] = [*_check_authorization(api_flags), *_check_etcd(spec.kubernetes.args.get("etcd", {}))]
    if not spec.access.oidc:  # which has its own rule against all these flags
        found += _check_authentication(api_flags, anonymous_by_default)
    return found


def _check_authentication(flags: Mapping[str, str], anonymous_by_default: bool) -> Iterator[ConfigError]:
    anonymous = flags.get("anonymous-auth")
    if anonymous is not None and str(anonymous).lower() not in _TRUE:
        hint = "remove `anonymous-auth`; anonymous requests then reach at most health checks and `cluster-info`"
        yield _create_flag_error("apiServer", "anonymous-auth", "turns off the anonymous requests that health checks need", hint)
    oidc = next((flag for flag in flags if flag.startswith("oidc-")), None)
    if oidc and "authentication-config" in flags:
        yield _create_flag_error(
            "apiServer", oidc, "stops an API server that also has `authentication-config`", "remove the `oidc-*` flags"
        )
    elif oidc and anonymous is None and not anonymous_by_default:
        yield _create_flag_error(
            "apiServer", oidc, "makes this distribution refuse the anonymous requests of health checks", _USE_FIELD
        )


def _check_authorization(flags: Mapping[str, str]) -> Iterator[ConfigError]:
    modes = flags.get("authorization-mode")
    if modes is not None and _MAY_ALLOW_HEALTH.isdisjoint(modes.split(",")):
        yield _create_flag_error(
            "apiServer", "authorization-mode", "has no mode that allows health checks", "add `RBAC` to its modes"
        )


def _check_etcd(flags: Mapping[str, str]) -> Iterator[ConfigError]:
    urls = flags.get("listen-metrics-urls")
    if urls is not None and _ETCD_URLS.isdisjoint(url.strip() for url in urls.split(",")):
        hint = "add http://127.0.0.1:2381 to its addresses"
        yield _create_flag_error("etcd", "listen-metrics-urls", "closes the address of etcd's health check", hint)


def _create_flag_error(part: str, flag: str, effect: str, hint: str) -> ConfigError:
    where = f"spec.kubernetes.{part}.args"
    return ConfigError("kubernetes/health-flag", f"{where}: flag `{flag}` {effect}", where=f"{where}.{flag}", hint=hint)
