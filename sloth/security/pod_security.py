"""Checks Pod Security with dry-run requests to the API server. Source: k8s.io/pod-security-admission, admission.go."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sloth.kube.request import Request
from sloth.kube.server_warnings import parse_warnings
from sloth.kube.wire import Answer, fault
from sloth.security.finding_types import NotChecked, ScanFinding, Severity, abbreviate_names

_ENFORCE = "pod-security.kubernetes.io/enforce"
_DRY = (("dryRun", "All"),)
# Pods are evaluated only if the policy changes, so the version must be one that no namespace has. It means the newest.
_VERSION = "v1.999"
_SYSTEM = ("kube-system", "kube-public", "kube-node-lease")
_VIOLATION = re.compile(r"[a-z0-9.-]+( \(and \d+ other pods?\))?: ")
_INCOMPLETE = ("failed to list pods", "new PodSecurity enforce level only checked")


def build_dry_run_requests(namespace: str) -> list[Request]:
    """Build the dry runs that label the namespace `baseline`, label it `restricted`, and create a pod with `hostPID`."""
    pod = {"hostPID": True, "containers": [{"name": "scan", "image": "sloth.invalid/scan"}]}
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "sloth-scan-"}, "spec": pod}
    path, headers = f"/api/v1/namespaces/{namespace}/pods", {"Content-Type": "application/json"}
    create = Request("POST", path, _DRY, headers, json.dumps(body).encode())
    return [
        _build_label_request(namespace, "baseline"),
        _build_label_request(namespace, "restricted"),
        *([] if namespace in _SYSTEM else [create]),
    ]


def build_invalid_level_request(namespace: str) -> Request:
    """Build a request with an invalid Pod Security level.

    A server that accepts the request has Pod Security disabled, so a lack of warnings means nothing.
    """
    return _build_label_request(namespace, "no-such-level")


def _build_label_request(namespace: str, level: str) -> Request:
    body = json.dumps({"metadata": {"labels": {_ENFORCE: level, f"{_ENFORCE}-version": _VERSION}}}).encode()
    return Request("PATCH", f"/api/v1/namespaces/{namespace}", _DRY, {"Content-Type": "application/merge-patch+json"}, body)


def check_namespace(namespace: Mapping[str, Any], answers: Sequence[Answer]) -> Iterator[ScanFinding | NotChecked]:
    """Yield a namespace's Pod Security findings. `answers` are the API server's responses to the namespace's dry runs."""
    name, level = namespace["metadata"]["name"], (namespace["metadata"].get("labels") or {}).get(_ENFORCE)
    for request, answer in zip(build_dry_run_requests(name)[:2], answers, strict=False):
        if answer.status >= 400:
            if answer.status != 404:  # deleted meanwhile
                yield NotChecked("pod-security", f"{name}: {fault(answer, request).summary}")
            return
    baseline, restricted = (parse_warnings(each.headers.get("warning", "")) for each in answers[:2])
    if any("is exempt from Pod Security" in each for each in baseline):
        yield NotChecked("pod-security", f"{name} is exempt: the API server does not look at its pods", failed=False)
        return
    yield from (NotChecked("pod-security", f"{name}: {each}") for each in baseline if each.startswith(_INCOMPLETE))
    intended = name in _SYSTEM or level == "privileged"
    if pods := [each for each in baseline if _VIOLATION.match(each)]:
        fix = "Remove these privileges from the pods, or add an exception if they need them."
        yield _make_finding("baseline", "low" if intended else "high", "Pods can take over their node", name, (pods, fix))
    elif pods := [each for each in restricted if _VIOLATION.match(each)]:
        fix = (
            "Give their containers a `securityContext` with `runAsNonRoot: true`, `allowPrivilegeEscalation: false`,"
            " `capabilities: {drop: [ALL]}` and `seccompProfile: {type: RuntimeDefault}`."
        )
        yield _make_finding("restricted", "low", "Pods have more permissions than most programs need", name, (pods, fix))
    if answers[2:] and not intended:
        yield from _check_enforcement(name, answers[2], is_violated=any(map(_VIOLATION.match, baseline)))


def _check_enforcement(name: str, answer: Answer, *, is_violated: bool) -> Iterator[ScanFinding | NotChecked]:
    if answer.status < 400:
        fix = f"Run `sloth kube label namespace {name} {_ENFORCE}=baseline --overwrite`."
        if is_violated:
            fix = f"First remove the privileges of its pods, or they cannot be created again. {fix}"
        words = ["a dry run of a pod with hostPID was accepted"], fix
        yield _make_finding("not-enforced", "medium", "Whoever may create a pod may take over a node", name, words)
    elif not re.search(rb"violates PodSecurity|denied (the )?request", answer.body):  # the latter: a webhook or a policy
        why = fault(answer, build_dry_run_requests(name)[2]).summary
        yield NotChecked("pod-security", f"{name}: whether a level is enforced: {why}", failed=False)


def _make_finding(check: str, severity: Severity, title: str, namespace: str, words: tuple[list[str], str]) -> ScanFinding:
    seen, fix = words
    detail = "; ".join(seen[:5]) + (
        f"; also {abbreviate_names(each.split()[0].rstrip(':') for each in seen[5:])}" if seen[5:] else ""
    )
    return ScanFinding(check=f"pod-security/{check}", severity=severity, title=title, subject=namespace, detail=detail, mend=fix)
