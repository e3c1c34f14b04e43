"""Faults in Kubernetes, each in a namespace of its name. A model wrote them and their labels, and also the rules."""

from collections.abc import Callable
from dataclasses import dataclass, field

from tests.assistant.cluster.asking import IMAGE, PULLED

SERVE = "mkdir -p /tmp/www; echo ok >/tmp/www/index.html; echo ok >/tmp/www/healthz; exec httpd -f -p 8080 -h /tmp/www"
CALL = "nc -w 2 $DB_SERVICE_HOST 80 </dev/null"  # the static BusyBox resolves names only in nslookup, and its wget crashes
LOOK_UP = "nslookup -timeout=2 kubernetes.default.svc.cluster.local. 2>&1 | tee /dev/stderr | grep -q ^Name"
AWAIT_POLICY = f"sleep 15; while {LOOK_UP}; do sleep 2; done"  # a busy node enforces a new pod's policy late


@dataclass(frozen=True)
class Task:
    """`cause` is the code and the kind and name of its subject. `works` verifies the approved plan; None: no plan is expected."""

    name: str
    question: str
    cause: str
    objects: list
    works: Callable | None = None
    then: tuple = ()  # a kubectl command that breaks it, once `web` is rolled out
    undo: tuple = ()  # a kubectl command that ends a fault which would outlive its namespace
    labels: dict = field(default_factory=dict)


def make(kind, name, api="v1", **fields):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields}


def template(name="web", run=SERVE, pod=None, **container):
    main = {"name": "app", "image": IMAGE, "command": ["sh", "-c", run], "ports": [{"containerPort": 8080}], **container}
    spec = {"terminationGracePeriodSeconds": 1, "containers": [main], **(pod or {})}
    return {"metadata": {"labels": {"app": name}}, "spec": spec}


def workload(name="web", kind="Deployment", spec=None, **more):
    fields = {"selector": {"matchLabels": {"app": name}}, "template": template(name, **more), **(spec or {})}
    return make(kind, name, "apps/v1", spec=fields)


def service(name="web", selector=None, target=8080, **spec):
    return make(
        "Service", name, spec={"selector": selector or {"app": name}, "ports": [{"port": 80, "targetPort": target}], **spec}
    )


def probe(path="/", port=8080, **more):
    return {"httpGet": {"path": path, "port": port}, "periodSeconds": 2, "timeoutSeconds": 5, **more}


def caller(command, first="true"):
    """Ready once the command has worked."""
    return workload(run=f"{first}; until {command}; do sleep 2; done; {SERVE}", readinessProbe=probe())


def policy(name, app, **rules):
    spec = {"podSelector": {"matchLabels": {"app": app}}, "policyTypes": [each.title() for each in rules], **rules}
    return make("NetworkPolicy", name, "networking.k8s.io/v1", spec=spec)


def claim(**spec):
    return make(
        "PersistentVolumeClaim",
        "data",
        spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}, **spec},
    )


def mounting(**volume):
    return workload(pod={"volumes": [{"name": "data", **volume}]}, volumeMounts=[{"name": "data", "mountPath": "/data"}])


def ingress(backend, **spec):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": backend, "port": {"number": 80}}}}
    return make(
        "Ingress",
        "shop",
        "networking.k8s.io/v1",
        spec={"ingressClassName": "lab", "rules": [{"http": {"paths": [path]}}], **spec},
    )


def job(run, **spec):
    return {"backoffLimit": 0, "template": template(run=run, pod={"restartPolicy": "Never"}), **spec}


def serves(bed, namespace, kind="deployment"):
    """Rolled out, and its program answers."""
    bed.kubectl("-n", namespace, "rollout", "status", f"{kind}/web", "--timeout=20s")
    addresses = bed.kubectl("-n", namespace, "get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].status.podIP}").split()
    assert {bed.inside("work-1", f"curl -s -m 3 http://{each}:8080 || true") for each in addresses} == {"ok"}


def answers(bed, namespace):
    """Through its Service."""
    address = bed.kubectl("-n", namespace, "get", "service", "web", "-o", "jsonpath={.spec.clusterIP}")
    assert bed.inside("work-1", f"curl -s -m 3 http://{address} || true") == "ok"


def has(kind_and_name, path, value):
    def check(bed, namespace):
        assert bed.kubectl("-n", namespace, "get", kind_and_name, "--ignore-not-found", "-o", f"jsonpath={path}") == value

    return check


INGRESS_CLASS = make("IngressClass", "lab", "networking.k8s.io/v1", spec={"controller": "sloth.test/none"})
# Registries on the worker's loopback: one has nothing, one wants a login.
REGISTRIES = workload(
    "registries",
    pod={"hostNetwork": True},
    ports=[],
    run="mkdir -p /tmp/none; echo /:user:word >/tmp/conf; httpd -p 127.0.0.1:5001 -h /tmp/none;"
    " exec httpd -f -p 127.0.0.1:5002 -c /tmp/conf -h /tmp/none",
)
_SETTINGS = make("ConfigMap", "settings", data={"LOG_LEVEL": "info"})
_LEVEL = {"name": "LEVEL", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "LOGLEVEL"}}}
_DB = [workload("db"), service("db")]
_HOOK = {
    "name": "check.sloth.test",
    "admissionReviewVersions": ["v1"],
    "sideEffects": "None",
    "clientConfig": {"service": {"namespace": "hook", "name": "checker"}},
    "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "hook"}},
    "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
}
_APART = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
_SCALED = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "wbe"}, "maxReplicas": 3}
_HELD = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "held", "finalizers": ["gone.example.org/clean-up"]}}
WEB = "Deployment web"

# fmt: off
TASKS = [
    Task("typo", "why is typo/web not ready", f"registry-unreachable {WEB}", [workload(image="localhost:5000/shop/wbe:1.0")]),
    Task("never", "why does web in never not start?", f"image-not-on-node {WEB}",
         [workload(image="localhost:5000/shop/web:1.1", imagePullPolicy="Never")]),
    Task("always", "what is wrong with always/web", f"registry-unreachable {WEB}",
         [workload(image=PULLED, imagePullPolicy="Always")], serves),
    Task("absent", "why is absent/web failing", f"image-not-found {WEB}", [workload(image="localhost:5001/billing:7")]),
    Task("private", "why won't private/web start", f"image-denied {WEB}", [workload(image="localhost:5002/billing:7")]),
    Task("command", "why is command/web crashing", f"command-not-found {WEB}", [workload(command=["/bin/server"])]),
    Task("crash", "why does crash/web keep restarting", f"crash {WEB}", [workload(run="echo 'panic: bad schema'; exit 3")]),
    Task("done", "why is done/web in CrashLoopBackOff", f"exits-at-once {WEB}", [workload(run="echo hello")]),
    Task("hungry", "why is hungry/web crashing", f"out-of-memory {WEB}",
         [workload(run=f"x=$(head -c 40000000 /dev/zero | tr '\\0' a); x=; {SERVE}", resources={"limits": {"memory": "24Mi"}})],
          serves),
    Task("init", "why is init/web stuck", f"crash {WEB}",
         [workload(pod={"initContainers": [{"name": "migrate", "image": IMAGE,
          "command": ["sh", "-c", "echo no table; exit 1"]}]})]),
    Task("port", "why is port/web not ready", f"probe-port {WEB}", [workload(readinessProbe=probe(port=8081))], serves),
    Task("path", "diagnose path/web", f"probe-path {WEB}",
         [workload(readinessProbe=probe("/helth"), livenessProbe=probe("/healthz", failureThreshold=30))]),
    Task("slow", "why does slow/web restart all the time", f"slow-start {WEB}",
         [workload(run=f"sleep 45; {SERVE}", livenessProbe=probe(failureThreshold=2))]),
    Task("map", "why is map/web not starting", f"missing-configmap {WEB}",
         [_SETTINGS, workload(envFrom=[{"configMapRef": {"name": "setings"}}])]),
    Task("key", "fix key/web", f"missing-key {WEB}", [_SETTINGS, workload(env=[_LEVEL])]),
    Task("mount", "why is mount/web stuck in ContainerCreating", f"missing-secret {WEB}",
         [make("Secret", "db-login"), mounting(secret={"secretName": "db-logins"})]),
    Task("account", "why does account/web have no pods", f"missing-service-account {WEB}",
         [workload(pod={"serviceAccountName": "robot"})], serves),
    Task("root", "why is root/web broken", f"runs-as-root {WEB}",
         [workload(run="exec httpd -f -p 8080", securityContext={"runAsNonRoot": True},
          readinessProbe={"tcpSocket": {"port": 8080}})],
         has("deployment/web", "{.status.readyReplicas}", "1")),
    Task("frozen", "why is frozen/web crashing", f"read-only {WEB}",
         [workload(run=f"set -e; {SERVE}", securityContext={"readOnlyRootFilesystem": True})], serves),
    Task("greedy", "why is greedy/web pending", f"request-too-large {WEB}", [workload(resources={"requests": {"cpu": "100"}})]),
    Task("picky", "why can't picky/web be scheduled", f"node-selector {WEB}",
         [workload(pod={"nodeSelector": {"sloth.dev/pool": "wrok"}})]),
    Task("tainted", "why is tainted/web pending", f"taint {WEB}",
         [workload(pod={"nodeSelector": {"sloth.dev/pool": "control"}})], serves),
    Task("apart", "why is apart/web not ready", f"pod-anti-affinity {WEB}",
         [workload(spec={"replicas": 2},
          pod={"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_APART]}}})]),
    Task("other", "why is other/web pending", f"unknown-scheduler {WEB}", [workload(pod={"schedulerName": "batch"})], serves),
    Task("full", "why is full/web missing replicas", f"quota-exceeded {WEB}",
         [make("ResourceQuota", "small", spec={"hard": {"pods": "1"}}), workload(spec={"replicas": 2})],
         has("resourcequota/small", "{.status.hard.pods}", "2")),
    Task("range", "why is range/web down", f"limit-range {WEB}",
         [make("LimitRange", "cap", spec={"limits": [{"type": "Container", "max": {"memory": "64Mi"}}]}),
          workload(resources={"limits": {"memory": "1Gi"}})], serves),
    Task("strict", "why is strict/web not running", f"pod-security {WEB}", [workload(run="exec httpd -f -p 8080")],
         has("deployment/web", "{.status.readyReplicas}", "1"), labels={"pod-security.kubernetes.io/enforce": "restricted"}),
    Task("hook", "why is hook/web not ready", "webhook-failing ValidatingWebhookConfiguration checker",
         [make("ValidatingWebhookConfiguration", "checker", "admissionregistration.k8s.io/v1", webhooks=[_HOOK]), workload()],
         undo=("delete", "validatingwebhookconfiguration/checker")),
    Task("rollout", "why is the rollout of rollout/web stuck", f"command-not-found {WEB}",
         [workload(readinessProbe=probe())], serves,
         then=("patch", "deployment/web", "-p",
         '{"spec":{"template":{"spec":{"containers":[{"name":"app","command":["serve"]}]}}}}')),
    Task("paused", "why is paused/web not updating", f"rollout-paused {WEB}", [workload()], serves,
         then=("patch", "deployment/web", "-p", '{"spec":{"paused":true,"template":{"metadata":{"labels":{"v":"2"}}}}}')),
    Task("zero", "why is service zero/web not answering", f"scaled-to-zero {WEB}", [workload(spec={"replicas": 0}), service()],
         answers),
    Task("ordered", "why is ordered/web not ready", "missing-configmap StatefulSet web",
         [_SETTINGS, workload(kind="StatefulSet", envFrom=[{"configMapRef": {"name": "setting"}}])]),
    Task("daemon", "why does daemon/web have no pods", "node-selector DaemonSet web",
         [workload(kind="DaemonSet", pod={"nodeSelector": {"kubernetes.io/os": "Linux"}})]),
    Task("batch", "why did batch/report fail", "missing-setting Job report",
         [make("Job", "report", "batch/v1", spec=job("echo 'REPORT_DAY is not set'; exit 2"))]),
    Task("nightly", "why does nightly/report not run", "suspended CronJob report",
         [make("CronJob", "report", "batch/v1",
          spec={"schedule": "0 3 1 1 *", "suspend": True, "jobTemplate": {"spec": job("true")}})],
         has("cronjob/report", "{.spec.suspend}", "false")),
    Task("scaler", "why does hpa scaler/web not scale", "autoscaler-target HorizontalPodAutoscaler web",
         [workload(), make("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec=_SCALED)]),
    Task("class", "why is class/web pending", "missing-storage-class PersistentVolumeClaim data",
         [claim(storageClassName="fast"), mounting(persistentVolumeClaim={"claimName": "data"})]),
    Task("shared", "why is shared/web pending", "provisioning-failed PersistentVolumeClaim data",
         [claim(accessModes=["ReadWriteMany"]), mounting(persistentVolumeClaim={"claimName": "data"})]),
    Task("selector", "why is selector/web unreachable", "selector-mismatch Service web",
         [workload(), service(selector={"app": "webb"})], answers),
    Task("target", "why does the service web in target not work", "target-port Service web", [workload(), service(target=80)],
         answers),
    Task("balancer", "why does service balancer/web have no external ip", "no-load-balancer Service web",
         [workload(), service(type="LoadBalancer")]),
    Task("backend", "why is ingress backend/shop not working", "ingress-backend Ingress shop",
         [workload(), service(), ingress("webb")]),
    Task("chain", "why does ingress chain/shop return 503", f"missing-configmap {WEB}",
         [_SETTINGS, workload(envFrom=[{"configMapRef": {"name": "settings2"}}]), service(), ingress("web")]),
    Task("wall", "why can wall/web not reach wall/db", "policy-blocks-ingress NetworkPolicy closed",
         [policy("closed", "db", ingress=[]), *_DB, caller(CALL)], serves),
    Task("deaf", "why is deaf/web not ready", "policy-blocks-dns NetworkPolicy inside",
         [policy("inside", "web", egress=[{"to": [{"podSelector": {}}]}]), caller(LOOK_UP, first=AWAIT_POLICY)], serves),
    Task("upstream", "why is upstream/web not ready", "scaled-to-zero Deployment db",
         [workload("db", spec={"replicas": 0}), service("db"), caller(CALL)], serves),
    Task("budget", "why can't I drain work-1", "budget-blocks PodDisruptionBudget web",
         [workload(), make("PodDisruptionBudget", "web", "policy/v1",
          spec={"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}})]),
    Task("leaving", "why is namespace leaving stuck in Terminating", "finalizer ConfigMap held", [_HELD, workload()],
         then=("delete", "namespace", "leaving", "--wait=false"),
         undo=("patch", "configmap/held", "--type=merge", "-p", '{"metadata":{"finalizers":null}}')),
]
# fmt: on
