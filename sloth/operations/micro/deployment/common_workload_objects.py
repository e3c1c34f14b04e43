"""Builds the Kubernetes objects that every workload has. The pods meet the Pod Security Standard `restricted`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from sloth.addon_manager.autoscaler_connection_settings import allow_eviction
from sloth.applications.application import DATABASE_URL
from sloth.applications.render import render_database_env_var
from sloth.kube.wire import Object
from sloth.micro.gateway.settings import Jwt
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.operations.micro.images.build import USER

NAME_LABEL = "app.kubernetes.io/name"
GATEWAY = "sloth-gateway"
SERVICE_PORT = 8080
DEFAULT_SIZE = "1Gi"  # of the claim for events
RBAC = "rbac.authorization.k8s.io"


@dataclass(frozen=True, kw_only=True)
class OwnBroker:
    """Describes the NATS servers that a project runs. The stage `moving` has both servers, and the event mover between them."""

    stage: Literal["plain", "moving", "jetstream"]
    size: str = DEFAULT_SIZE
    capacity: str | None = None  # of the volume, which may not have grown yet
    storage_class: str | None = None
    is_exported: bool = False
    plain_template: Object | None = None  # of the running server: a restart during the move would lose events


@dataclass(frozen=True, kw_only=True)
class Home:
    """Builds a project's objects for one namespace. `images` maps each role to its image reference."""

    project: str
    namespace: str
    images: Mapping[str, str]
    architecture: str
    pull_policy: str
    pull_secret: str | None = None
    scrape: str = "true"
    prefix: str = ""
    issuer: Jwt | None = None  # of a project that issues tokens
    broker: OwnBroker | None = None
    database: str = ""
    # "1" behind sloth's gateway, "" behind another, or a chart's expression for either. None if that is unknown.
    gateway_mark: str | None = None
    gateway_namespace: str
    gateway_labels: Mapping[str, str] = field(default_factory=lambda: {NAME_LABEL: GATEWAY})

    @property
    def is_moving(self) -> bool:
        return self.broker is not None and self.broker.stage == "moving"

    def create_object(self, version: str, kind: str, name: str, **body: Any) -> Object:
        scope = {} if kind.startswith("Cluster") else {"namespace": self.namespace}
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **scope, "labels": self.select(name)}, **body}

    def select(self, name: str) -> dict[str, str]:
        return {NAME_LABEL: name[:63].rstrip("-"), PROJECT_LABEL: self.project}

    def build_project_env(self, values: Mapping[str, str]) -> list[Object]:
        """Return the `env` of a container with the project's code: these values, and the database's address."""
        needs_url = self.database and DATABASE_URL not in values
        return build_container_env(values) + ([render_database_env_var(DATABASE_URL, self.database)] if needs_url else [])

    def create_container(self, name: str, role: str, command: Sequence[str], *, cpu: str, memory: str, **more: Any) -> Object:
        security = {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
        return {
            "name": name,
            "image": self.images[role],
            "imagePullPolicy": self.pull_policy,
            "command": list(command),
            "resources": {"requests": {"cpu": cpu, "memory": memory}},
            "securityContext": security,
            "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}, *more.pop("volumeMounts", ())],  # noqa: S108
            **more,
        }

    def create_pod(self, **pod: Any) -> Object:
        """The spec of a pod."""
        user = {"runAsNonRoot": True, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER}
        return {
            "enableServiceLinks": False,
            "securityContext": {**user, "seccompProfile": {"type": "RuntimeDefault"}},
            "volumes": [{"name": "tmp", "emptyDir": {}}, *pod.pop("volumes", ())],
            **({"imagePullSecrets": [{"name": self.pull_secret}]} if self.pull_secret else {}),
            "nodeSelector": {"kubernetes.io/os": "linux", "kubernetes.io/arch": self.architecture},
            **pod,
        }

    def create_workload(self, name: str, replicas: int, annotations: Mapping[str, str], **pod: Any) -> list[Object]:
        """A Deployment that starts a new pod before it stops an old one, and its disruption budget."""
        selector = {"matchLabels": self.select(name)}
        spread = {"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector}
        spread |= {"topologyKey": "kubernetes.io/hostname", "matchLabelKeys": ["pod-template-hash"]}
        spec = self.create_pod(topologySpreadConstraints=[spread], **pod)
        deployment = {
            "replicas": replicas,
            "revisionHistoryLimit": 3,
            "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0, "maxSurge": "50%"}},
            "selector": selector,
            "template": {"metadata": {"labels": self.select(name), "annotations": dict(annotations)}, "spec": spec},
        }
        budget = {"maxUnavailable": 1, "selector": selector, "unhealthyPodEvictionPolicy": "AlwaysAllow"}
        return [
            allow_eviction(self.create_object("apps/v1", "Deployment", name, spec=deployment)),
            self.create_object("policy/v1", "PodDisruptionBudget", name, spec=budget),
        ]

    def create_service(self, name: str, ports: Mapping[str, int], kind: str = "ClusterIP") -> Object:
        """Return a Service. The keys of `ports` are the names of the containers' ports."""
        listed = [{"name": port, "port": number, "targetPort": port} for port, number in ports.items()]
        return self.create_object("v1", "Service", name, spec={"type": kind, "selector": self.select(name), "ports": listed})

    def grant(self, account: str, kind: str, name: str, rules: Sequence[Object]) -> list[Object]:
        """A Role or ClusterRole, bound to a ServiceAccount."""
        subject = {"kind": "ServiceAccount", "name": account, "namespace": self.namespace}
        role = {"apiGroup": RBAC, "kind": kind, "name": name}
        return [
            self.create_object(f"{RBAC}/v1", kind, name, rules=list(rules)),
            self.create_object(f"{RBAC}/v1", f"{kind}Binding", name, roleRef=role, subjects=[subject]),
        ]

    def metrics_annotations(self, port: int, path: str) -> dict[str, str]:
        return {"prometheus.io/scrape": self.scrape, "prometheus.io/port": str(port), "prometheus.io/path": path}


def create_probes(port: str | int, live: str, ready: str) -> Object:
    """Return a container's startup, liveness and readiness probes.

    The probes allow five minutes to start and a minute without a response, so that a busy node causes no restart.
    """

    def probe(path: str, every: int, failures: int) -> Object:
        return {
            "httpGet": {"path": path, "port": port},
            "periodSeconds": every,
            "timeoutSeconds": 5,
            "failureThreshold": failures,
        }

    return {"startupProbe": probe(live, 1, 300), "livenessProbe": probe(live, 10, 6), "readinessProbe": probe(ready, 2, 3)}


def build_container_env(values: Mapping[str, str]) -> list[Object]:
    """Return the `env` of a container. `$` is doubled, because Kubernetes expands `$(NAME)` in values and reads `$$` as `$`."""
    return [{"name": name, "value": value.replace("$", "$$")} for name, value in values.items()]
