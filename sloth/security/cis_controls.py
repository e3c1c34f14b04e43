"""Sections 1 to 4 of the CIS Kubernetes Benchmark 1.12: its numbers, with our own words and severities."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from sloth.security.finding_types import Severity

BENCHMARK = "CIS Kubernetes 1.12"
CONTROL_PLANE = API, MANAGER, SCHEDULER, ETCD = "kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"
ON_EVERY_NODE = KUBELET, PROXY = "kubelet", "kube-proxy"
_TRUE = ("1", "t", "true")  # Go's strconv.ParseBool
_CIPHER = re.compile(r"TLS_(ECDHE_(ECDSA|RSA)_WITH_)?(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305(_SHA256)?)")


class Expectation(NamedTuple):
    """The condition that a setting's value must meet. An unset value is ""."""

    words: str
    test: Callable[[str], bool]


SET, UNSET = Expectation("set", bool), Expectation("not set", lambda value: not value)
TRUE = Expectation("true", lambda value: value.lower() in _TRUE)
FALSE = Expectation("false", lambda value: value.lower() in ("0", "f", "false"))
NOT_TRUE = Expectation("not true", lambda value: not TRUE.test(value))
NOT_FALSE = Expectation("not false", lambda value: not FALSE.test(value))
LOOPBACK = Expectation("127.0.0.1", lambda value: bool(re.fullmatch(r"(127\.[\d.]+|localhost|\[::1\])(:\w+)?|::1", value)))
CIPHERS = Expectation("only suites with forward secrecy and AEAD", lambda value: all(map(_CIPHER.fullmatch, value.split(","))))
ROTATION = Expectation(
    "without RotateKubeletServerCertificate=false", lambda value: "RotateKubeletServerCertificate=false" not in value
)


def expect_item(item: str) -> Expectation:
    return Expectation(f"with {item}", lambda value: item in value.split(","))


def expect_no_item(item: str) -> Expectation:
    return Expectation(f"without {item}", lambda value: item not in value.split(","))


def expect_at_least(least: int) -> Expectation:
    return Expectation(f"at least {least}", lambda value: value.isdecimal() and int(value) >= least)


@dataclass(frozen=True)
class Setting:
    """A check of a flag, or of `field` in the component's configuration file. `default` applies if neither is set."""

    component: str
    flag: str
    want: Expectation
    field: str = ""
    default: str = ""


@dataclass(frozen=True)
class Files:
    """A check of the widest allowed mode, or of the owner, of a file group from `probe.sh`.

    `suffix` selects some of the files.
    """

    group: str
    want: int | str
    suffix: str = ""
    component: str = ""  # whose flags name the files
    optional: bool = False


class Control:
    """One CIS control.

    A person must evaluate a control that is `manual` or has no checks. `level` is the hardening level that satisfies the control.
    """

    def __init__(self, number: str, severity: Severity, title: str, *checks: Setting | Files, manual: bool = False) -> None:
        self.number, self.severity, self.title, self.checks = number, severity, title, checks
        self.automated = bool(checks) and not manual
        self.level = "standard" if number in _SAFE_DEFAULTS else "cis" if number in _HARDENING else ""


_SAFE_DEFAULTS = "1.2.5 1.2.16 1.2.17 1.2.18 1.2.19 3.2.1 4.1.1 4.1.9".split()  # noqa: SIM905
_HARDENING = "1.1.12 1.2.3 1.2.9 1.2.29 1.2.30 1.3.1 4.2.9 4.2.12 4.2.13 4.2.14".split()  # noqa: SIM905
_ROOT = "root:root"
_ENABLED, _DISABLED = "enable-admission-plugins", "disable-admission-plugins"
_CLIENT, _PEER = "client-transport-security", "peer-transport-security"


def _make_file_controls(
    numbers: str, what: str, group: str, component: str = "", *, mode: int = 0o600, owner: str = _ROOT, manual: bool = False
) -> tuple[Control, Control]:
    """Return the benchmark's pair of controls for a group of files: one for the mode and one for the owner."""
    first, second = numbers.split()
    severity: Severity = "low" if manual else "medium"
    modes, owners = (Files(group, want, "", component, optional=manual) for want in (mode, owner))
    return (
        Control(first, severity, f"{what}: mode {mode:o} or stricter", modes, manual=manual),
        Control(second, severity, f"{what}: owner {owner}", owners, manual=manual),
    )


def _api_setting(flag: str, want: Expectation = SET, default: str = "") -> Setting:
    return Setting(API, flag, want, default=default)


def _kubelet_setting(flag: str, field: str, want: Expectation = SET, default: str = "") -> Setting:
    return Setting(KUBELET, flag, want, field, default)


def _etcd_setting(flag: str, want: Expectation = SET) -> Setting:
    field = f"{_PEER}.{flag.removeprefix('peer-')}" if flag.startswith("peer-") else f"{_CLIENT}.{flag}"
    return Setting(ETCD, flag, want, field)


_NO_ALWAYS_ALLOW = Expectation(
    "set, and without AlwaysAllow", lambda value: bool(value) and "AlwaysAllow" not in value.split(",")
)
_STRONG_PROVIDER = Expectation("aescbc, kms or secretbox", lambda value: value in ("aescbc", "kms", "secretbox"))
_NOT_ZERO = Expectation("not 0", lambda value: not re.fullmatch(r"(0+[a-z]*)+", value))
_ZERO = Expectation("0", lambda value: value == "0")

# fmt: off
CONTROLS = (
    *_make_file_controls("1.1.1 1.1.2", "The API server's manifest", f"{API}-manifest"),
    *_make_file_controls("1.1.3 1.1.4", "The controller manager's manifest", f"{MANAGER}-manifest"),
    *_make_file_controls("1.1.5 1.1.6", "The scheduler's manifest", f"{SCHEDULER}-manifest"),
    *_make_file_controls("1.1.7 1.1.8", "etcd's manifest", "etcd-manifest"),
    *_make_file_controls("1.1.9 1.1.10", "The pod network's files", "cni", manual=True),
    *_make_file_controls("1.1.11 1.1.12", "etcd's data directory", "etcd-data", ETCD, mode=0o700, owner="etcd:etcd"),
    *_make_file_controls("1.1.13 1.1.14", "The administrator's kubeconfigs", "admin"),
    *_make_file_controls("1.1.15 1.1.16", "The scheduler's kubeconfig", f"{SCHEDULER}-kubeconfig", SCHEDULER),
    *_make_file_controls("1.1.17 1.1.18", "The controller manager's kubeconfig", f"{MANAGER}-kubeconfig", MANAGER),
    Control("1.1.19", "medium", "Certificates and keys: owner root:root", Files("pki", _ROOT)),
    Control("1.1.20", "low", "Certificates: mode 644 or stricter", Files("pki", 0o644, ".crt"), manual=True),
    Control("1.1.21", "high", "Private keys: mode 600 or stricter", Files("pki", 0o600, ".key"), manual=True),

    Control("1.2.1", "medium", "Anonymous requests reach only chosen paths", _api_setting("anonymous-auth", FALSE), manual=True),
    Control("1.2.2", "high", "Nobody logs in with a token from a file", _api_setting("token-auth-file", UNSET)),
    Control("1.2.3", "low", "Services cannot claim external IPs",
            _api_setting(_ENABLED, expect_item("DenyServiceExternalIPs")), manual=True),
    Control("1.2.4", "high", "The API server shows kubelets a certificate",
            _api_setting("kubelet-client-certificate"), _api_setting("kubelet-client-key")),
    Control("1.2.5", "high", "The API server verifies kubelets", _api_setting("kubelet-certificate-authority")),
    Control("1.2.6", "critical", "The API server authorizes requests", _api_setting("authorization-mode", _NO_ALWAYS_ALLOW)),
    Control("1.2.7", "high", "Kubelets read only what their pods need", _api_setting("authorization-mode", expect_item("Node"))),
    Control("1.2.8", "high", "Roles decide who may do what", _api_setting("authorization-mode", expect_item("RBAC"))),
    Control("1.2.9", "low", "Events cannot flood the API server",
            _api_setting(_ENABLED, expect_item("EventRateLimit")), manual=True),
    Control("1.2.10", "medium", "No plugin allows everything", _api_setting(_ENABLED, expect_no_item("AlwaysAdmit"))),
    Control("1.2.11", "low", "Each pod must prove its right to its images",
            _api_setting(_ENABLED, expect_item("AlwaysPullImages")), manual=True),
    Control("1.2.12", "medium", "Pods get service accounts", _api_setting(_DISABLED, expect_no_item("ServiceAccount"))),
    Control("1.2.13", "medium", "Deleted namespaces take no new objects",
            _api_setting(_DISABLED, expect_no_item("NamespaceLifecycle"))),
    Control("1.2.14", "high", "Kubelets change only their own node and pods",
            _api_setting(_ENABLED, expect_item("NodeRestriction"))),
    Control("1.2.15", "low", "The API server serves no profiles", _api_setting("profiling", FALSE)),
    Control("1.2.16", "high", "The API server writes an audit log", _api_setting("audit-log-path")),
    Control("1.2.17", "low", "Audit logs may stay for 30 days", _api_setting("audit-log-maxage", expect_at_least(30))),
    Control("1.2.18", "low", "Ten audit logs are kept", _api_setting("audit-log-maxbackup", expect_at_least(10))),
    Control("1.2.19", "low", "An audit log may grow to 100 MB", _api_setting("audit-log-maxsize", expect_at_least(100))),
    Control("1.2.20", "low", "The time limit of requests suits your clients"),
    Control("1.2.21", "high", "Deleted tokens stop working", _api_setting("service-account-lookup", NOT_FALSE)),
    Control("1.2.22", "medium", "Tokens are verified with a key of their own", _api_setting("service-account-key-file")),
    Control("1.2.23", "high", "The API server shows etcd a certificate",
            _api_setting("etcd-certfile"), _api_setting("etcd-keyfile")),
    Control("1.2.24", "high", "The API server has a certificate",
            _api_setting("tls-cert-file"), _api_setting("tls-private-key-file")),
    Control("1.2.25", "high", "The API server verifies clients' certificates", _api_setting("client-ca-file")),
    Control("1.2.26", "high", "The API server verifies etcd", _api_setting("etcd-cafile")),
    Control("1.2.27", "medium", "Encryption at rest is configured", _api_setting("encryption-provider-config"), manual=True),
    Control("1.2.28", "medium", "Secrets get a strong cipher", _api_setting("first-provider", _STRONG_PROVIDER), manual=True),
    Control("1.2.29", "low", "The API server offers only strong ciphers",
            _api_setting("tls-cipher-suites", CIPHERS), manual=True),
    Control("1.2.30", "medium", "Pods' tokens do not last a year",
            _api_setting("service-account-extend-token-expiration", FALSE)),

    Control("1.3.1", "low", "Ended pods are collected", Setting(MANAGER, "terminated-pod-gc-threshold", SET), manual=True),
    Control("1.3.2", "low", "The controller manager serves no profiles", Setting(MANAGER, "profiling", FALSE)),
    Control("1.3.3", "medium", "Each controller has its own account", Setting(MANAGER, "use-service-account-credentials", TRUE)),
    Control("1.3.4", "medium", "Tokens are signed with a key of their own",
            Setting(MANAGER, "service-account-private-key-file", SET)),
    Control("1.3.5", "medium", "Pods can verify the API server", Setting(MANAGER, "root-ca-file", SET)),
    Control("1.3.6", "medium", "Kubelets' serving certificates can be renewed", Setting(MANAGER, "feature-gates", ROTATION)),
    Control("1.3.7", "medium", "The controller manager listens on loopback only", Setting(MANAGER, "bind-address", LOOPBACK)),
    Control("1.4.1", "low", "The scheduler serves no profiles", Setting(SCHEDULER, "profiling", FALSE)),
    Control("1.4.2", "medium", "The scheduler listens on loopback only", Setting(SCHEDULER, "bind-address", LOOPBACK)),

    Control("2.1", "critical", "etcd encrypts its clients' traffic", _etcd_setting("cert-file"), _etcd_setting("key-file")),
    Control("2.2", "critical", "etcd demands certificates of clients", _etcd_setting("client-cert-auth", TRUE)),
    Control("2.3", "high", "etcd signs no certificate for clients itself", _etcd_setting("auto-tls", NOT_TRUE)),
    Control("2.4", "high", "etcd encrypts traffic between members",
            _etcd_setting("peer-cert-file"), _etcd_setting("peer-key-file")),
    Control("2.5", "critical", "etcd demands certificates of members", _etcd_setting("peer-client-cert-auth", TRUE)),
    Control("2.6", "high", "etcd signs no certificate for members itself", _etcd_setting("peer-auto-tls", NOT_TRUE)),
    Control("2.7", "medium", "etcd has its own CA", _etcd_setting("trusted-ca-file"), manual=True),

    Control("3.1.1", "low", "People do not log in with client certificates"),
    Control("3.1.2", "low", "People do not log in with service accounts"),
    Control("3.1.3", "low", "People do not log in with join tokens"),
    Control("3.2.1", "medium", "The audit log has a policy", _api_setting("audit-policy-file"), manual=True),
    Control("3.2.2", "low", "The audit policy covers what matters to you"),

    *_make_file_controls("4.1.1 4.1.2", "The kubelet's unit and its drop-ins", "kubelet-unit"),
    *_make_file_controls("4.1.3 4.1.4", "kube-proxy's kubeconfig", f"{PROXY}-kubeconfig", manual=True),
    *_make_file_controls("4.1.5 4.1.6", "The kubelet's kubeconfig", "kubelet-kubeconfig", KUBELET),
    *_make_file_controls("4.1.7 4.1.8", "The CA that the kubelet trusts", "kubelet-ca", KUBELET, mode=0o644, manual=True),
    *_make_file_controls("4.1.9 4.1.10", "The kubelet's configuration and its drop-ins", "kubelet-config", KUBELET),
    Control("4.2.1", "critical", "The kubelet refuses anonymous requests",
            _kubelet_setting("anonymous-auth", "authentication.anonymous.enabled", FALSE)),
    Control("4.2.2", "critical", "The kubelet authorizes requests",
            _kubelet_setting("authorization-mode", "authorization.mode", _NO_ALWAYS_ALLOW)),
    Control("4.2.3", "high", "The kubelet verifies clients' certificates",
            _kubelet_setting("client-ca-file", "authentication.x509.clientCAFile")),
    Control("4.2.4", "high", "The kubelet has no port without a login",
            _kubelet_setting("read-only-port", "readOnlyPort", _ZERO, "0"), manual=True),
    # In the file, `0s` stands for the default.
    Control("4.2.5", "low", "Idle streams are closed",
            _kubelet_setting("streaming-connection-idle-timeout", "", _NOT_ZERO), manual=True),
    Control("4.2.6", "low", "The kubelet keeps its own firewall chains",
            _kubelet_setting("make-iptables-util-chains", "makeIPTablesUtilChains", NOT_FALSE)),
    Control("4.2.7", "low", "The node goes by its host's name", _kubelet_setting("hostname-override", "", UNSET), manual=True),
    Control("4.2.8", "low", "The kubelet records events",
            _kubelet_setting("event-qps", "eventRecordQPS", expect_at_least(0), "50"), manual=True),
    Control("4.2.9", "low", "The kubelet's settings name its serving certificate",
            _kubelet_setting("tls-cert-file", "tlsCertFile"),
            _kubelet_setting("tls-private-key-file", "tlsPrivateKeyFile"), manual=True),
    Control("4.2.10", "medium", "The kubelet renews its client certificate",
            _kubelet_setting("rotate-certificates", "rotateCertificates", NOT_FALSE)),
    Control("4.2.11", "low", "The kubelet can renew its serving certificate",
            _kubelet_setting("feature-gates", "featureGates.RotateKubeletServerCertificate", ROTATION), manual=True),
    Control("4.2.12", "low", "The kubelet offers only strong ciphers",
            _kubelet_setting("tls-cipher-suites", "tlsCipherSuites", CIPHERS), manual=True),
    Control("4.2.13", "low", "A pod's processes are limited",
            _kubelet_setting("pod-max-pids", "podPidsLimit", expect_at_least(1)), manual=True),
    Control("4.2.14", "low", "Pods get the runtime's seccomp profile",
            _kubelet_setting("seccomp-default", "seccompDefault", TRUE), manual=True),
    Control("4.3.1", "low", "kube-proxy serves metrics on loopback only",
            Setting(PROXY, "metrics-bind-address", LOOPBACK, "metricsBindAddress", "127.0.0.1")),
)
# fmt: on
SETTINGS = [check for control in CONTROLS for check in control.checks if isinstance(check, Setting)]
