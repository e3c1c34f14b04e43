"""Translates Pulumi's failures to SlothErrors. The SDK's exceptions are guessed from texts, and never leave this package."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from sloth.errors import ConfigError, CredentialsError, MachinesError, SlothError, StateError

_MAX_DETAIL_LINES = 25  # of evidence

_NUMBER = r"(?:status|code|error|http)\W{{1,3}}(?:code\W{{1,3}})?{}\b"  # a bare number is as often part of a node's name or an id
_FRAMES = re.compile(
    r"Traceback \(most recent call last\):|^ *(During handling of|The) (the )?above exception.*"
    r'|^(?P<indent> *)File ".*", line \d+.*\n((?P=indent) +\S.*\n)*',
    re.MULTILINE,
)
_OWNER = "check in the cloud's console who owns it, then `sloth up`"
# Texts that all clouds' plugins and the engine itself use. A cloud's own come first (Cloud.faults).
_COMMON: tuple[tuple[str, str, str], ...] = (
    (r"no resource plugin|plugin .*(not found|not installed)|could not load plugin", "plugin", "sloth doctor --fix"),
    (r"incorrect passphrase|passphrase must be set", "passphrase", "set SLOTH_PASSPHRASE to the cluster's passphrase"),
    (r"PodEvictionFailure|PodDrainFailure|disruption budget", "eviction", ""),  # AKS quotes the API's "Too Many Requests"
    # Limits come before 403, which some clouds answer with them, and those of requests before those of the account.
    (_NUMBER.format(429) + r"|rate.?limit|too.?many.?requests|throttl|RequestLimitExceeded", "rate-limit", ""),
    (r"quota|limit.?(was )?(exceeded|reached)|LimitExceeded|resource_limit_exceeded", "quota", ""),
    (_NUMBER.format(401) + r"|unauthori[sz]ed\b|invalid (api )?token|token .*expired|authentication failed|AuthFailure",
     "credentials", ""),
    (_NUMBER.format(403) + r"|forbidden|AccessDenied|UnauthorizedOperation|not authorized", "credentials", ""),
    (r"capacity|resource_unavailable|out of stock|no longer available", "capacity", ""),
    # EKS answers ResourceInUseException in all three cases: busy, there already, and really in use.
    (r"(update|operation)\b.{0,60} in progress|incompatible operation|EtagMismatch", "busy", ""),
    (r"ResourceInUse\w*: .*already (exists|in use)", "conflict", _OWNER),
    (r"still in use|in use by|DependencyViolation|resource_?in_?use|InUse\b|being used by|still attached", "in-use", ""),
    (r"snapshot integrity|checkpoint .*(corrupt|invalid)|failed to (load|deserialize) .*(checkpoint|deployment)", "state", ""),
    (r"\b409\b|already.?exists", "conflict", _OWNER),
    (r"\b404\b|not.?found", "not-found", ""),
)  # fmt: skip
_HINTS = {
    "credentials": "check the account's token and its permissions, then `sloth up`",
    "quota": "request a higher limit or lower the pool's count, then `sloth up`: existing resources are kept",
    "capacity": "add another size or location to the pool, then `sloth up`",
    "rate-limit": "wait a minute, then `sloth up`: existing resources are kept",
    "in-use": "wait a minute, then run the command again",  # never `sloth down`: `up` meets it too
    "busy": "wait until the cloud's console shows that the operation has ended, then run the command again",
    "eviction": "sloth kube get poddisruptionbudgets --all-namespaces",
    "not-found": "correct the name in the spec",
    "conflict": "sloth up",
    "state": "sloth state list",
}


# kind -> error, code, words
_ERRORS: dict[str, tuple[type[SlothError], str, str]] = {
    "credentials": (CredentialsError, "cloud/credentials", "the credentials were rejected"),
    "no-credentials": (CredentialsError, "cloud/no-credentials", "no credentials were found"),
    "plugin": (MachinesError, "engine/no-plugin", "the cloud's plugin is missing"),
    "passphrase": (StateError, "engine/wrong-passphrase", "Pulumi's state was encrypted with another passphrase"),
    "state": (StateError, "engine/state-damaged", "Pulumi's state is damaged"),
    "not-found": (ConfigError, "cloud/not-found", "a resource in the spec was not found"),
    "quota": (MachinesError, "cloud/quota", "the account's limit is reached"),
    "capacity": (MachinesError, "cloud/capacity", "no capacity available"),
    "rate-limit": (MachinesError, "cloud/rate-limit", "too many requests"),
    "in-use": (MachinesError, "cloud/in-use", "a resource is still in use"),
    "busy": (MachinesError, "cloud/busy", "another operation is in progress"),
    "eviction": (MachinesError, "cloud/eviction", "the cloud could not drain a node"),
    "conflict": (MachinesError, "cloud/conflict", "the cloud refused the request"),
    "failed": (MachinesError, "cloud/failed", ""),
}


class Fault(NamedTuple):
    """The kind of failure that an error text describes, and the hint for the user."""

    kind: str
    hint: str


def classify_error_text(text: str, own: Sequence[tuple[str, str, str]]) -> Fault | None:
    r"""Return the fault of the first pattern that matches `text`, or None. The cloud's `own` patterns are tried first.

    `\1` in a hint is the pattern's first group.
    """
    for pattern, kind, hint in (*own, *_COMMON):
        if found := re.search(pattern, text, re.IGNORECASE):
            return Fault(kind, re.sub(r"\\(\d)", lambda group: found[int(group[1])], hint) or _HINTS.get(kind, "sloth up"))
    return None


def translate_failure(
    cloud: str, verb: str, texts: Sequence[str], output: str, own: Sequence[tuple[str, str, str]] = ()
) -> SlothError:
    """Convert a failed operation's error diagnostics (`texts`) and the CLI's `output` to one SlothError."""
    said = [text for text in dict.fromkeys(texts) if text and not text.startswith("update failed")]
    evidence = "\n".join(said or _get_last_lines(output))
    fault = classify_error_text(evidence, own) or classify_error_text(output, own)
    make, code, words = _ERRORS[fault.kind if fault else "failed"]
    if fault:  # the cloud has refused; only an unknown failure may be a bug in the program
        evidence = _drop_tracebacks(evidence)
    why = f": {words}" if words else ""
    hint = fault.hint if fault else "sloth up"
    return make(code, f"{cloud}: {verb} failed{why}", detail=evidence, where=cloud, hint=hint)


def is_missing_resource_error(output: str, ident: str) -> bool:
    """Return whether an import failed because the resource `ident` does not exist.

    Some plugins fail before Pulumi can report that.
    """
    name = re.escape(ident)
    return bool(re.search(rf"resource '{name}' does not exist|/{name}: 404\b|\({name}\): .*instance not found", output))


def _drop_tracebacks(text: str) -> str:
    """Remove the frames that the SDK adds when a function of the provider fails."""
    lines = _FRAMES.sub("", f"{text}\n").splitlines()
    return "\n".join(line for line in lines if line.strip())


def _get_last_lines(output: str) -> list[str]:
    return [line for line in output.splitlines() if line.strip()][-_MAX_DETAIL_LINES:]
