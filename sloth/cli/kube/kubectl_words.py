"""Command lines below `sloth kube` as people know them from kubectl: `-n=shop`, `--wait=false`, `-n shop get pods`, `auth can-i`.

What kubectl takes (pflag: `-o=json`, `-ojson`, `--watch=true`) becomes what our parsers take; what is not here at all is told
with what to type instead.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence

# Options that stand before the verb, too, and the words behind them that are their values.
_SHARED = (
    "-n", "--namespace", "--context", "--kubeconfig", "--cluster", "--as", "--as-group", "--as-uid", "--as-user-extra",
    "--request-timeout", "--metrics", "--state-dir", "--state", "-s", "--server", "--token", "--user", "-v", "--v",
)  # fmt: skip
# strconv.ParseBool, which reads the values of kubectl's options; `--dry-run` has words of its own.
_YES, _NO = ("1", "t", "T", "TRUE", "true", "True"), ("0", "f", "F", "FALSE", "false", "False")
_WORDS = {"--dry-run": {"client": True, "server": True, "none": False}}
# Options that need no value at kubectl: what it is then, and what may stand behind them here.
_BARE = {
    "--wait": ("true", re.compile(r"\d[\d.a-z]*|true|false")),
    "--dry-run": ("server", re.compile(r"client|server|none")),
    "--cascade": ("background", re.compile(r"background|foreground|orphan")),
    "--validate": ("strict", re.compile(r"strict|warn|ignore|true|false")),
}
_FORMER = {("--cascade", "true"): "background", ("--cascade", "false"): "orphan"}
TWO_WORDS = {"auth can-i": "can-i", "auth whoami": "whoami"}

SHORT = {
    "create ns": "namespace", "create cm": "configmap", "create sa": "serviceaccount", "create deploy": "deployment",
    "create dep": "deployment", "create cj": "cronjob", "create svc": "service", "create ing": "ingress",
    "create resourcequota": "quota",
}  # fmt: skip
"""Short names of verbs, and their last words in full."""

VERBS = {
    "alpha": "its verbs are experiments of kubectl",
    "api-versions": "sloth kube api-resources",
    "auth": "sloth kube can-i, sloth kube whoami; for `auth reconcile`: sloth kube apply -f FILE",
    "autoscale": "write a HorizontalPodAutoscaler, then: sloth kube apply -f FILE",
    "certificate": "approving is not there; look with: sloth kube get csr",
    "cluster-info": "sloth kube get nodes",
    "completion": "sloth --install-completion",
    "kustomize": "sloth kube diff -k FOLDER, sloth kube apply -k FOLDER",
    "kuberc": "sloth has no such settings: sloth kube --help",
    "options": "sloth kube get --help",
    "plugin": "plugins are kubectl's",
}
"""Verbs of kubectl that sloth does not have, and what to type instead."""

_KUBECONFIG = "put it into a kubeconfig: --kubeconfig FILE, --context NAME"
_LONG = {"-f": "--filename", "-k": "--kustomize", "-o": "--output", "-q": "--quiet", "-R": "--recursive", "-w": "--watch"}
_OPTIONS = {
    **dict.fromkeys(
        (
            "--server", "-s", "--token", "--user", "--username", "--password", "--certificate-authority", "--client-certificate",
            "--client-key", "--insecure-skip-tls-verify", "--tls-server-name",
        ),
        _KUBECONFIG,
    ),
    **dict.fromkeys(("--v", "-v", "--vmodule"), "--debug"),
    "--all": "name the objects, or --selector; for `apply --prune`: --set NAME",
    "--all-pods": "leave it out: logs of a workload are those of all its pods",
    "--allow-missing-template-keys": "leave it out: a template gives nothing for what is missing",
    "--api-prefix": "leave it out: the API is served at /",
    "--append-hash": "a Kustomize generator names its objects so: sloth kube apply -k FOLDER",
    "--applyset": "--set NAME",
    "--cascade": "that goes with `delete`",
    "--detach-keys": "leave it out: Ctrl-C, or end the terminal",
    "--custom": "--copy-to NAME, then: sloth kube edit pod/NAME",
    "--delete-local-data": "--delete-emptydir-data",
    "--disable-filter": "--accept-hosts '.*' --reject-paths '^$'",
    "--disable-eviction": "--force-budget NAMESPACE/NAME gives up that budget only",
    "--edit": "create it first, then: sloth kube edit KIND/NAME",
    "--env": "name it after the objects: KEY=VALUE",
    "--filename": "name the objects: KIND/NAME",
    "--force": "--recreate recreates immutable objects; --force-conflicts takes ownership of fields",
    "--grace-period": "that goes with `delete` and `drain`",
    "--interactive": "leave it out: it asks before it deletes many",
    "--kustomize": "name the objects: KIND/NAME",
    "--load-balancer-ip": "create the service first, then: sloth kube edit svc/NAME",
    "--local": "the server is always asked",
    "--list": "sloth kube get KIND/NAME -o yaml",
    "--output": "leave it out, or see `sloth kube get` for objects",
    "--overrides": "create it first, then: sloth kube edit KIND/NAME",
    "--prune-allowlist": "--set NAME --prune deletes what left the set",
    "--quiet": "2> /dev/null",
    "--raw": "name the objects: KIND/NAME",
    "--resolve": "sloth kube get KIND/NAME -o yaml",
    "--recursive": "leave it out: folders are read with all that is below them",
    "--revision": "leave it out: it is the latest one",
    "--selector": "leave it out: the manifests say which objects",
    "--server-print": "-o custom-columns=…",
    "--show-events": "leave it out",
    "--show-secrets": "sloth kube get secret NAME -o yaml",
    "--show-managed-fields": "sloth kube get KIND NAME -o yaml --show-managed-fields",
    "--subresource": "that is not there, except at `get` and `can-i`",
    "--template": "-o go-template=TEMPLATE",
    "--timeout": "--wait SECONDS",
    "--unix-socket": "--port 0 serves on any free port",
    "--wait": "leave it out",
    "--watch": "leave it out",
    "--www": "only the API is served",
    "--www-prefix": "only the API is served",
}  # fmt: skip
_USUAL = ("--allow-missing-template-keys", "--server-print", "--show-events")  # are on unless one says no
# Left out with a word about it: what they ask for is always so, or is of no matter to sloth.
NEEDLESS = frozenset({
    "--append-server-path", "--cached", "--disable-compression", "--ignore-errors", "--insecure-skip-tls-verify-backend",
    "--leave-stdin-open", "--match-server-version", "--merge", "--no-preserve", "--openapi-patch", "--output-patch",
    "--overwrite", "--record", "--save-config", "--use-openapi-print-columns", "--warnings-as-errors", "--windows-line-endings",
})  # fmt: skip
NEEDLESS_VALUED = frozenset({
    "--cache-dir", "--keepalive", "--kuberc", "--chunk-size", "--concurrency", "--field-manager", "--log-flush-frequency",
    "--max-log-requests", "--override-type", "--pod-running-timeout", "--profile", "--profile-output", "--retries",
    "--skip-wait-for-delete-timeout",
})  # fmt: skip


def instead(name: str) -> str:
    """What to type instead of an option of kubectl that a verb lacks; empty if kubectl does not have it either."""
    name = _LONG.get(name, name)
    return _OPTIONS.get(name, "")


def needed(words: Sequence[str], known: Collection[str]) -> tuple[list[str], list[str]]:
    """The words without options that have no effect here, and those options."""
    found: list[str] = []
    left: list[str] = []
    rest = iter(words)
    for word in rest:
        if word == "--":
            return [*found, word, *rest], left
        if word not in known and word in (*NEEDLESS, *NEEDLESS_VALUED):
            left.append(word)
            if word in NEEDLESS_VALUED:
                next(rest, None)
        else:
            found.append(word)
    return found, left


def verb_first(words: Sequence[str]) -> list[str]:
    """Move options before the verb behind it. `auth can-i` counts as one verb."""
    at = 0
    while at < len(words) and words[at].startswith("-") and words[at] not in ("-h", "--help", "--"):
        at += 2 if words[at] in _SHARED else 1
    if at >= len(words) or words[at].startswith("-"):
        return list(words)
    one = TWO_WORDS.get(" ".join(words[at : at + 2]))
    verb, rest = ([one], words[at + 2 :]) if one else ([words[at]], words[at + 1 :])
    return [*verb, *words[:at], *rest]


def spelled(
    words: Sequence[str], flags: Mapping[str, str], values: Collection[str], unknown: Callable[[str], None] = lambda name: None
) -> list[str]:
    """The same as our parsers take it. `flags`: options without a value, and what says no to them; `values`: those with one.

    `unknown` is called with options that are neither. Words after `--` are not changed.
    """
    found: list[str] = []
    rest = [*reversed(words)]
    while rest:
        word = rest.pop()
        if word == "--":
            return [*found, word, *reversed(rest)]
        name, sign, value = word.partition("=")
        if not word.startswith("-") or word == "-":
            found.append(word)
        elif not word.startswith("--"):
            parts, wanting = _short(word, flags, values, unknown)
            found += [*parts, *(_behind(wanting, rest) if wanting else ())]
        elif name in flags:
            found += _said(name, value, flags) if sign else [word]
        elif name in values:
            found += [name, *([_FORMER.get((name, value), value)] if sign else _behind(name, rest))]
        elif not (instead(name) and value == ("true" if name in _USUAL else "false")):  # else it asks for what is so anyway
            unknown(name)
            found.append(word)
    return found


def _behind(name: str, rest: list[str]) -> list[str]:
    """The value of an option: the next word, or its default if it needs none."""
    if name in _BARE:
        usual, fitting = _BARE[name]
        if not rest or not fitting.fullmatch(rest[-1]):
            return [usual]
    return [rest.pop()] if rest else []


def _short(word: str, flags: Mapping[str, str], values: Collection[str], unknown: Callable[[str], None]) -> tuple[list[str], str]:
    """`-itn=shop` as `-i`, `-t`, `-n`, `shop`; and the option that wants the next word, if one does."""
    found: list[str] = []
    for at in range(1, len(word)):
        name, behind = f"-{word[at]}", word[at + 1 :]
        if name in values:
            return [*found, name, *([behind.removeprefix("=")] if behind else [])], "" if behind else name
        if name not in flags:
            unknown(name)
            return [*found, f"-{word[at:]}"], ""
        if behind.startswith("="):
            return [*found, *_said(name, behind[1:], flags)], ""
        found.append(name)
    return found, ""


def _said(name: str, value: str, flags: Mapping[str, str]) -> list[str]:
    """A flag that was given with a value: `--watch=false`."""
    meant = _WORDS.get(name, {}).get(value, True if value in _YES else False if value in _NO else None)
    if meant is None:
        return [f"{name}={value}"]  # for the parser to refuse
    return [name] if meant else [flags[name]] if flags[name] else []
