"""Builds the Kubernetes objects of a project's own broker. The broker has no password, so only the project's pods may connect."""

from __future__ import annotations

import json

from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.operations.micro.deployment.common_workload_objects import SERVICE_PORT, Home, OwnBroker, create_probes
from sloth.operations.micro.deployment.network_policies import create_policy
from sloth.operations.micro.deployment.read_project_for_deploy import Release

CLAIM = "PersistentVolumeClaim"
_PORT, _MONITOR = 4222, 8222
_SERVER = ("nats-server", "--port", str(_PORT), "--http_port", str(_MONITOR))
_MOVER = ("python3", "-m", "sloth.micro.mover")
# Other tools delete what leaves their manifests without a question, also in a rollback.
NO_PRUNE_ANNOTATIONS = {
    "helm.sh/resource-policy": "keep",
    "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
    "kustomize.toolkit.fluxcd.io/prune": "disabled",
}
_CONFIG = """\
# An event that fits plain NATS also fits with the headers of a move and of a failure.
max_payload: 1052672
jetstream {
  store_dir: "%s"
  max_memory_store: 0
  max_file_store: $STORE_BYTES
  sync_interval: always
  # NATS 2.9 lacks sync_interval, but accepts it as a variable that is used. The tag has no effect on a single server.
  unique_tag: $sync_interval
}
"""


def plain_nats_name(project: str) -> str:
    return f"nats-{project}"[:63].rstrip("-")


def jetstream_name(project: str) -> str:
    """Return the name of the JetStream server, short enough to leave room for the hash in a StatefulSet's pod labels."""
    return f"jetstream-{project}"[:52].rstrip("-")


def event_mover_name(project: str) -> str:
    return f"event-mover-{project}"[:63].rstrip("-")


def format_plain_nats_url(project: str) -> str:
    return f"nats://{plain_nats_name(project)}:{_PORT}"


def format_broker_url(project: str, broker: OwnBroker) -> str:
    return (
        format_plain_nats_url(project) if broker.stage == "plain" else f"nats://{jetstream_name(project)}:{_PORT}?jetstream=true"
    )


def render_jetstream_config(folder: str) -> str:
    return _CONFIG % folder


def create_broker(release: Release, home: Home, broker: OwnBroker) -> list[Object]:
    if broker.stage == "plain":
        return _create_plain_nats(home, broker)
    if broker.stage == "jetstream":
        return _create_jetstream(home, broker)
    return [*_create_plain_nats(home, broker), *_create_jetstream(home, broker), *_create_event_mover(release, home, broker)]


def create_mover_init_container(home: Home) -> Object:
    """Return the init container that keeps a new pod from replacing an old pod that still holds events."""
    command = [*_MOVER, "await", event_mover_name(home.project), str(SERVICE_PORT)]
    return home.create_container("await-event-mover", "services", command, cpu="10m", memory="64Mi")


def _create_nats_container(home: Home, *flags: str, memory: str, **more: object) -> Object:
    ports = [{"name": "nats", "containerPort": _PORT}]
    probes = create_probes(_MONITOR, "/healthz", "/healthz")
    return home.create_container("nats", "nats", [*_SERVER, *flags], cpu="10m", memory=memory, ports=ports, **probes, **more)


def _create_plain_nats(home: Home, broker: OwnBroker) -> list[Object]:
    name = plain_nats_name(home.project)
    container = _create_nats_container(home, memory="32Mi")
    deployment, budget = home.create_workload(name, 1, {}, automountServiceAccountToken=False, containers=[container])
    service = home.create_service(name, {"nats": _PORT})
    policy = create_policy(home, name, _PORT)
    if broker.plain_template:
        deployment["spec"]["template"] = broker.plain_template
    if broker.stage == "moving":
        service["spec"]["ports"].append({"name": "monitor", "port": _MONITOR, "targetPort": _MONITOR})
        policy["spec"]["ingress"][0]["ports"].append({"port": _MONITOR})
    return [deployment, budget, service, policy]


def _create_jetstream(home: Home, broker: OwnBroker) -> list[Object]:
    """Return the objects of the JetStream server.

    The server is a StatefulSet, because a Deployment replaces a deleted pod while that pod still writes.
    """
    name = jetstream_name(home.project)
    usable = min(parse_quantity(broker.size), parse_quantity(broker.capacity or broker.size))
    container = _create_nats_container(
        home,
        "--config",
        "/config/nats.conf",
        memory="64Mi",
        # At its limit NATS refuses new events. On a full disk it would stop delivering too.
        env=[{"name": "STORE_BYTES", "value": str(int(usable) * 3 // 4)}],
        volumeMounts=[{"name": "data", "mountPath": "/data"}, {"name": "config", "mountPath": "/config", "readOnly": True}],
    )
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}, {"name": "config", "configMap": {"name": name}}]
    pod = home.create_pod(automountServiceAccountToken=False, containers=[container], volumes=volumes)
    spec = {
        "replicas": 1,
        "serviceName": name,
        "podManagementPolicy": "Parallel",  # so that an update also replaces a pod that is not ready
        "revisionHistoryLimit": 3,
        "selector": {"matchLabels": home.select(name)},
        "template": {"metadata": {"labels": home.select(name)}, "spec": pod},
    }
    return [
        _create_claim(name, home, broker),
        home.create_object("v1", "ConfigMap", name, data={"nats.conf": render_jetstream_config("/data")}),
        home.create_object("apps/v1", "StatefulSet", name, spec=spec),
        home.create_service(name, {"nats": _PORT}),
        create_policy(home, name, _PORT),
    ]


def _create_claim(name: str, home: Home, broker: OwnBroker) -> Object:
    spec: Object = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": broker.size}}}
    if broker.storage_class is not None:
        spec["storageClassName"] = broker.storage_class
    claim = home.create_object("v1", CLAIM, name, spec=spec)
    if broker.is_exported:
        claim["metadata"]["annotations"] = dict(NO_PRUNE_ANNOTATIONS)
    return claim


def _create_event_mover(release: Release, home: Home, broker: OwnBroker) -> list[Object]:
    name = event_mover_name(home.project)
    move = {
        "old_host": plain_nats_name(home.project),
        "old_port": _PORT,
        "monitor_port": _MONITOR,
        "new_url": format_broker_url(home.project, broker),
        "handlers": [each for service in release.services for each in service.handlers],
        "metrics_port": SERVICE_PORT,
        "port": SERVICE_PORT,
    }
    container = home.create_container(
        "mover",
        "services",
        [*_MOVER, "carry", json.dumps(move)],
        cpu="10m",
        memory="64Mi",
        ports=[{"name": "http", "containerPort": SERVICE_PORT}],
        readinessProbe=create_probes("http", "/", "/")["readinessProbe"],
    )
    pod = {"automountServiceAccountToken": False, "terminationGracePeriodSeconds": 600, "containers": [container]}
    return [
        *home.create_workload(name, 2, {}, **pod),
        home.create_service(name, {"http": SERVICE_PORT}),
        create_policy(home, name, SERVICE_PORT),
    ]
