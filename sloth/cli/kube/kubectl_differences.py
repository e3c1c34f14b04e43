"""Lists the subcommands and options of kubectl that `sloth kube` lacks or names differently.

Each option of kubectl is either an option of the verb or in one of the tables here; tests ask kubectl for its options.
"""

from __future__ import annotations

from collections.abc import Sequence

# Options that may stand before the verb, and whose value is the next word.
_OPTIONS_WITH_VALUE = (
    "-n", "--namespace", "--context", "--kubeconfig", "--cluster", "--as", "--as-group", "--as-uid", "--as-user-extra",
    "--request-timeout", "--metrics", "--state-dir", "--state", "-s", "--server", "--token", "--user", "--username", "--password",
    "--certificate-authority", "--client-certificate", "--client-key", "--tls-server-name", "-v", "--v", "--cache-dir",
    "-f", "--filename", "-k", "--kustomize", "-l", "--selector", "-o", "--output", "--field-manager", "--kuberc", "--proxy-url",
    "--env",
)  # fmt: skip
_BELOW_AUTH = ("can-i", "whoami", "reconcile")

SHORT = {
    "create ns": "namespace", "create cm": "configmap", "create sa": "serviceaccount", "create deploy": "deployment",
    "create dep": "deployment", "create cj": "cronjob", "create svc": "service", "create ing": "ingress",
    "create resourcequota": "quota", "create pdb": "poddisruptionbudget", "create pc": "priorityclass",
    "set sa": "serviceaccount", "config use": "use-context",
}  # fmt: skip
"""Short names of verbs, and their last words in full."""

VERBS = {
    "alpha": "its subcommands are experiments of kubectl",
    "auth": "sloth kube can-i, sloth kube whoami, sloth kube reconcile",
    "cluster-info dump": "sloth kube get all,nodes,events -A -o yaml",
    "completion": "sloth --install-completion",
    "kustomize": "kustomize build FOLDER, or sloth kube create -k FOLDER --dry-run=client -o yaml",
    "kuberc": "sloth has no such settings: sloth kube --help",
    "options": "sloth kube get --help",
    "plugin": "plugins are kubectl's",
    "apply edit-last-applied": "edit the manifest, then: sloth kube apply -f FILE",
}
"""Verbs of kubectl that sloth does not have, and what to type instead."""

IGNORED_FLAGS = frozenset({
    "--cached", "--disable-compression", "--match-server-version", "--openapi-patch", "--use-openapi-print-columns",
    "--use-protocol-buffers",
})  # fmt: skip
IGNORED_VALUE_OPTIONS = frozenset({
    "--cache-dir", "--chunk-size", "--concurrency", "--keepalive", "--log-flush-frequency", "--max-log-requests",
    "--profile", "--profile-output", "--vmodule",
})  # fmt: skip
"""These two tune kubectl's own process, and change neither a cluster nor the output. They are ignored with a note."""

ALWAYS_ON = {
    "--allow-missing-template-keys": "leave it out: a template gives nothing for what is missing",
    "--append-server-path": "leave it out: the path of the server's address is always used",
    "--merge": "name the one file with --kubeconfig",
    "--overwrite": "leave it out: fields of other managers are never overwritten without --force-conflicts",
    "--server-print": "-o custom-columns=NAME:.metadata.name",
}
"""Flags that are accepted because sloth always does so, and the advice if they are turned off."""

_DELETE_ADVICE = "leave it out; for other ways to delete: sloth kube delete --help"
ALWAYS_OFF = {
    "--disable-eviction": "--force-budget NAMESPACE/NAME gives up that budget only",
    "--disable-filter": "--accept-hosts '.*' --reject-paths '^$'",
    "--delete-local-data": "--delete-emptydir-data",
    "--edit": "create it first, then: sloth kube edit KIND/NAME",
    "--force": _DELETE_ADVICE,
    "--local": "leave it out: this subcommand always asks the server",
    "--output-patch": "--dry-run=server -o yaml prints the result",
    "--record": "sloth kube annotate KIND/NAME kubernetes.io/change-cause=TEXT",
    "--recursive": "leave it out: this subcommand reads no directories",
    "--save-config": "leave it out: sloth kube apply needs no annotation",
    "--show-managed-fields": "sloth kube get KIND NAME -o yaml --show-managed-fields",
    "--show-secrets": "sloth kube get secret NAME -o yaml",
    "--show-swap": "sloth kube get --raw /api/v1/nodes/NODE/proxy/stats/summary",
    "--wait": "sloth kube wait KIND/NAME afterwards",
    "--windows-line-endings": "leave it out: the editor gets Unix line endings",
}
"""Flags that a verb may lack, and what to type instead. Turned off they are accepted."""

MISSING = {
    "--api-prefix": "leave it out: the API is served at /",
    "--applyset": "--set NAME",
    "--cascade": _DELETE_ADVICE,
    "--detach-keys": "leave it out: Ctrl-C, or end the terminal",
    "--field-selector": "--selector LABELS, or name the objects",
    "--filename": "name the object on the command line",
    "--grace-period": _DELETE_ADVICE,
    "--kuberc": "type the options themselves: sloth reads no aliases, defaults or plugin policy from a kuberc",
    "--kustomize": "name the object on the command line",
    "--output": "leave it out, or see `sloth kube get` for objects",
    "--subresource": "sloth kube patch KIND/NAME --subresource NAME --patch-file FILE",
    "--template": "sloth kube get KIND/NAME --template TEMPLATE",
    "--timeout": "sloth kube wait KIND/NAME --timeout TIME afterwards",
    "--unix-socket": "--port 0 serves on any free port",
    "--www": "leave it out: only the API is served",
    "--www-prefix": "leave it out: only the API is served",
}
"""Options with a value that a verb may lack, and what to type instead."""

LONG_NAMES = {
    "-f": "--filename",
    "-k": "--kustomize",
    "-o": "--output",
    "-R": "--recursive",
    "-u": "--unix-socket",
    "-P": "--www-prefix",
}


def move_subcommand_first(words: Sequence[str]) -> list[str]:
    """Move the subcommand before any options that precede the subcommand. `auth can-i` counts as one subcommand."""
    at = 0
    while at < len(words) and words[at].startswith("-") and words[at] not in ("-h", "--help", "--"):
        at += 2 if words[at] in _OPTIONS_WITH_VALUE else 1
    if at >= len(words) or words[at].startswith("-"):
        return list(words)
    rest = [*words[:at], *words[at + 1 :]]
    if words[at] == "auth" and (below := move_subcommand_first(rest)) and below[0] in _BELOW_AUTH:
        return below
    return [words[at], *rest]
