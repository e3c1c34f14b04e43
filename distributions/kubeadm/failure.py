"""Runs `kubeadm init` or `kubeadm join`, and finds the cause of a failure.

kubeadm's output ends with `error: error execution phase PHASE: CAUSE` and a line about stack traces. Earlier in the same stream,
kubeadm's etcd client writes one JSON warning per attempt. If the step times out, the last progress line says what kubeadm was
waiting for.

Sources: kubernetes v1.36, cmd/kubeadm/app: util/errors/errors.go and cmd/phases/workflow/runner.go; for CAUSE
preflight/checks.go, cmd/phases/join, phases/etcd/local.go, util/apiclient/wait.go and util/etcd/etcd.go, and etcd's
api/v3rpc/rpctypes/error.go.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.api import WHY, Do, Script, Step, StepError, TooSlow, with_larger_factor

_LOG = "/run/sloth/kubeadm.log"
_FINAL_ERROR = re.compile(r"^error: (?:error execution phase (?P<phase>[\w/-]+): )?(?P<cause>.+)", re.M | re.S)
_WAITING = re.compile(r"^kubeadm was at: (.+)", re.M | re.S)
_SLOW = re.compile(r"context deadline exceeded|Client\.Timeout exceeded|TLS handshake timeout|etcdserver: request timed out")
_NO_KUBELET = "the kubelet does not start"
_NO_CERTIFICATE = "the kubelet got no certificate: the control plane is too slow, or no controller signs"
_KNOWN_CAUSES = (
    ("too many learner members", "another new etcd member is still a learner, and only one is allowed at a time"),
    ("TLS [Bb]ootstrap", _NO_CERTIFICATE),
    (r"waiting for the kubelet to start|\[kubelet-check\] Waiting", _NO_KUBELET),
    (r"\[(control-plane|api)-check\]", "the control plane did not become healthy"),
    ("in sync with leader", "the new etcd member is still a learner"),
    ("could not bootstrap the admin user", "the API server did not respond in time"),
)


def kubeadm(title: str, command: str, *, before: str = "", after: str = "", hint: str = "sloth up") -> Do:
    """Return a step that runs kubeadm between the shell code `before` and `after`.

    On failure, kubeadm's error is printed last.
    """
    words = f"grep -v -e '^{{' -e 'stack trace of this error' {_LOG} | tail -n 12"
    waiting = f"grep '^\\[' {_LOG} | tail -n 1 | sed 's/^/kubeadm was at: /'; tail -n 1 {_LOG} | grep -o 'etcdserver: [^\"]*'"
    return Do(
        title=title,
        run=f"{before}mkdir -p /run/sloth; {command} >{_LOG} 2>&1; code=$?; {after}"
        f"[ $code = 0 ] || {{ {WHY}; {words}; false; }} >&2",
        timeout=420.0,
        diagnose=f"{WHY}; {waiting}",
        hint=hint,
    )


def run_and_diagnose(steps: Sequence[Step], node: str) -> Script[None]:
    """Run the steps. If kubeadm fails, the StepError begins with the cause."""
    try:
        yield list(steps)
    except StepError as error:
        if error.code == "node/kubelet-restarts":  # its detail is the kubelet's log, not kubeadm's output
            raise
        if last := _FINAL_ERROR.search(error.detail):
            raise _build_failure_error(error, last, node) from error
        if waiting := _WAITING.search(error.detail):
            raise _build_timeout_error(error, waiting[1], node) from error
        raise


def _build_failure_error(error: StepError, last: re.Match[str], node: str) -> StepError:
    checks = re.findall(r"\[ERROR [^\]]+\]: (.+)", error.detail)  # of the phase `preflight`, before the last words
    words = "; ".join(checks) or last["cause"].strip()
    means = _find_known_cause(words)
    phase = f" ({last['phase']})" if last["phase"] else ""
    what = means or f"kubeadm{phase}: {words.splitlines()[0]}"
    detail = last[0].strip() if means else _strip_command_line(error)
    if _SLOW.search(words) and not checks:
        hint = with_larger_factor("sloth up")
        return TooSlow(error.code, f"{node}: the machine is too slow: {what}", detail=detail, where=node, hint=hint)
    return StepError(error.code, f"{node}: {what}", detail=detail, where=node, hint=_choose_hint(error, means, node))


def _build_timeout_error(error: StepError, waiting: str, node: str) -> StepError:
    means = _find_known_cause(waiting)
    summary = f"{error.summary}: {means}" if means else error.summary
    hint = error.hint if isinstance(error, TooSlow) else _choose_hint(error, means, node)
    return type(error)(error.code, summary, detail=_strip_command_line(error), where=node, hint=hint)


def _find_known_cause(words: str) -> str:
    return next((text for pattern, text in _KNOWN_CAUSES if re.search(pattern, words)), "")


def _choose_hint(error: StepError, means: str, node: str) -> str:
    if means == _NO_CERTIFICATE:
        return with_larger_factor("sloth up")
    return f"sloth ssh {node} -- journalctl -u kubelet -n 50" if means == _NO_KUBELET else error.hint


def _strip_command_line(error: StepError) -> str:
    return error.detail.partition("\n")[2]
