"""Builds the errors of a failed deploy. The errors quote the pods' logs, because the failed pods are deleted."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.application import Application
from sloth.applications.await_and_diagnose_rollout import Problem, choose_worst_problem, diagnose_pod, read_log
from sloth.applications.find_workloads_and_pods import CONTAINER
from sloth.applications.make_jobs_wait_for_services import CONTAINER as WAIT
from sloth.errors import KubernetesError
from sloth.model.redaction.mask_kubernetes_secret_values import SecretValues
from sloth.model.withhold_program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class Failures:
    """Builds the errors of one application. `is_from_spec` is true for `sloth up`, whose user must correct the spec."""

    app: Application
    client: Client
    is_from_spec: bool

    def explain_rollout(self, problems: Sequence[Problem]) -> KubernetesError:
        worst = choose_worst_problem(problems)
        if worst.crashed:
            what = "crashes at its start"
        elif worst.status:
            what = f"keeps responding with {worst.status} at its health check"
        else:
            what = "cannot start" if worst.stuck else f"is not ready after {self.app.step_seconds:.0f} s"
        lines = [worst.text]
        if worst.pod and not (worst.crashed or worst.stuck):  # only events tell of a probe or a mount that fails
            lines += self._read_warning("pods", worst.pod)
        if worst.pod:
            lines += read_log(self.client, self.app.namespace, worst.pod, worst.crashed)
        return self._build_error(f"{worst.deployment} {what}", lines)

    def explain_front_page(self, what: str, pods: Sequence[Object]) -> KubernetesError:
        log = [line for pod in pods for line in read_log(self.client, self.app.namespace, name_of(pod), CONTAINER)]
        advice = "If that is intended, set `health` to a path that works."
        return self._build_error(f"{self.app.name} {what} at its front page", [*log, advice])

    def explain_migration(self, what: str, pods: Sequence[Object]) -> KubernetesError:
        namespace = self.app.namespace
        log = [line for pod in pods for line in read_log(self.client, namespace, name_of(pod), "")]
        waited = [line for pod in pods for line in read_log(self.client, namespace, name_of(pod), WAIT)]
        states = [diagnose_pod("", pod).text for pod in pods]
        evidence = log or states or self._read_warning("jobs", f"{self.app.name}-migration")
        return self._build_error(f"{self.app.name}: {what}", [*evidence, *waited])

    def explain_pull(self, job: str, what: str, pods: Sequence[Object]) -> KubernetesError:
        states = [pod["status"].get("message") or diagnose_pod("", pod).text for pod in pods]
        return self._build_error(f"{self.app.name}: {what}", states or self._read_warning("jobs", job))

    def _read_warning(self, kind: str, name: str) -> list[str]:
        events = self.client.events(self.app.namespace, kind=kind, name=name, types=["Warning"])
        return [event.get("message", "") for event in events[-1:]]

    def redact(self, text: str) -> str:
        """Hide the values of the namespace's Secrets in a log. Raises ApiError."""
        secrets = SecretValues()
        for secret in self.client.list("secrets", self.app.namespace, fields="type=Opaque"):
            secrets.add(secret.get("data") or {})
        return secrets.redact(text)

    def _build_error(self, summary: str, lines: Sequence[str]) -> KubernetesError:
        what, again = (
            (f"`{self.app.name}` in spec.addons", "`sloth up`") if self.is_from_spec else ("the image", "the command again")
        )
        return KubernetesError(
            "addons/not-ready",
            summary,
            detail=quote_output(self.redact("\n".join(lines))),
            hint=f"correct {what}, then run {again}",
        )
