"""The table of test suites. Every test file is in one; docs/testing.md says when each kind runs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

ROOT = Path(__file__).resolve().parent.parent
CODE = ("sloth", "providers", "distributions", "addons", "templates", "tests", "tools", "integrations")

Kind = Literal["always", "due", "rotation"]
Need = Literal["docker", "pulumi"]  # `docker` includes the mirror


@dataclass(frozen=True)
class Suite:
    """Tests that run together, in a new home."""

    name: str
    kind: Kind
    tests: tuple[str, ...] = ()
    inputs: tuple[str, ...] = ()  # whose change makes it run again, besides its tests
    without: tuple[str, ...] = ()
    options: tuple[str, ...] = ()  # of pytest
    commands: tuple[tuple[str, ...], ...] = ()  # in place of pytest
    needs: tuple[Need, ...] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    workers: int = 1
    in_memory: bool = False  # its temporary files
    limit: int = 60  # minutes, as long as the ledger has no time for it
    builds: int = 0  # more minutes at its first run on a machine

    @property
    def group(self) -> str:
        """`long` for `long/backup`."""
        return self.name.partition("/")[0]

    def watched(self) -> list[str]:
        """The paths that its digest covers."""
        return sorted({*self.tests, *self.inputs, "requirements"})

    def includes(self, file: str) -> bool:
        """Whether pytest is given this file."""
        path = Path(file)
        return any(map(path.is_relative_to, self.tests)) and not any(map(path.is_relative_to, self.without))


def paths(prefix: str, names: str) -> tuple[str, ...]:
    """`paths("sloth/", "mesh ssh")` is `("sloth/mesh", "sloth/ssh")`."""
    return tuple(prefix + name for name in names.split())


def modules(folder: str, names: str) -> tuple[str, ...]:
    """The test files with these names."""
    return tuple(f"tests/{folder}/test_{name}.py" for name in names.split())


def on_nodes(name: str, kind: Kind, tests: tuple[str, ...], inputs: tuple[str, ...], **more) -> Suite:
    """A suite that needs containers."""
    return Suite(name, kind, tests, inputs, **{"needs": ("docker",), **more})


def long(name: str, inputs: tuple[str, ...], **more) -> Suite:
    """One module of tests/e2e/long."""
    return on_nodes(f"long/{name.replace('_', '-')}", "rotation", modules("e2e/long", name), inputs, **more)


def addon(name: str, builds: int) -> Suite:
    """One addon on real nodes."""
    tests = modules("e2e/long/addons", name.replace("-", "_"))
    return on_nodes(f"long/addon-{name}", "rotation", tests, (f"addons/{name}",), builds=builds)


def integration(name: str, tests: tuple[str, ...], inputs: tuple[str, ...], **more) -> Suite:
    """sloth with another tool."""
    return on_nodes(f"integrations/{name}", "rotation", tests, inputs, **more)


def distribution(name: str, inputs: tuple[str, ...]) -> Suite:
    """The life of a cluster, from creation to restore."""
    tests, options = modules("e2e/long", "distributions"), ("-k", name)
    folder = f"distributions/{name}"
    return on_nodes(folder, "rotation", tests, (folder, *inputs), options=options, limit=100, builds=8)


CHECKS = (
    ("ruff", "check", *CODE),
    ("ruff", "format", "--check", *CODE),
    ("mypy", "sloth", "providers", "distributions", "addons", "tools"),
    ("lint-imports",),
    ("python", "-m", "tools.web", "check"),
)
PACKAGES = modules("packaging", "client_wheel flake imports micro_wheel release wheel")
KILLS = modules("unit/app", "kill kill_nodes recover_kill restore_kill upgrade_kill")
OTHER_CLIENTS = ("tests/kube/official", "tests/kube/test_coming_from.py")
NO_CONTAINERS = paths("tests/", "unit contract cli compat packaging fleet kube web/api micro/unit assistant/unit")
WEB_PROCESSES = modules("web/api", "command runs specs")
NOT_UNIT = (*PACKAGES, *KILLS, *OTHER_CLIENTS, *WEB_PROCESSES)
NO_SERVER = ("-m", "not kube", "--timeout=180")  # nothing here takes a tenth of that, so a test that hangs is named soon
COVERAGE = ("--cov", "--cov-branch", "--cov-report=term:skip-covered", "--cov-fail-under=85")
BY_TEST = ("--dist", "load")
EVERY_MOMENT = {"SLOTH_ALL_MOMENTS": "1"}

CLOUD_FAILURES = (*modules("clouds/adapter", "interrupts names other_clouds trouble"), *modules("clouds", "lost_answers"))
PULUMI = (*paths("sloth/", "pulumi clouds"), "tests/clouds/fakes")
CLOUDS = (*PULUMI, *paths("providers/", "aws azure digitalocean gcp hcloud linode openstack vultr"))
SERVICES = (*PULUMI, *paths("distributions/", "aks eks gke"), *paths("providers/", "aws azure gcp"), "sloth/managed")
API_AND_PULUMI: tuple[Need, ...] = ("docker", "pulumi")  # the API server comes from the mirror
FLOWS = paths("sloth/", "cluster phases engine state")
NODES = (*FLOWS, *paths("sloth/", "etcd node_setup"), "distributions/kubeadm")
MESH = ("templates/mesh", *paths("sloth/", "mesh phases/mesh.py phases/mesh_check.py health/mesh.py"))
RANCHER = ("sloth/k3s_family", "tests/standins")
RELEASE = ("pyproject.toml", "Dockerfile", "flake.nix", "templates/release", "tools/release")
WEB = (*paths("sloth/", "web fleet testing/demo"), "tools/web", *paths("tests/web/", "conftest.py site.py chromium.py"))
OPERATIONS = "sloth/operations/"
MICRO = ("sloth/micro", OPERATIONS + "micro", "templates/micro")
ASSISTANT = paths("sloth/", "assistant analytics fleet git gitops operations/reconcile")
OBSERVE = (*paths(OPERATIONS, "audit health logins"), *paths("sloth/", "cli/kubeconfig.py health tracing"), "addons/monitoring")
OBSERVE += ("sloth/node_setup/files/audit-policy.yaml",)
GUESTS = ("sloth/mesh", "templates/mesh", "sloth/phases/links.py", "providers/local/links.py")
SCAN = ("sloth/security", OPERATIONS + "scan", *paths("sloth/", "assistant/scan.py cli/scan.py cli/scan_output.py"))
SCAN_ON_NODES = modules("security", "scan_nodes scan_rancher")
TAILSCALE = paths("sloth/", "mesh/tailscale phases/tailnet.py phases/tailnet_check.py health/tailnet.py")
CROSSPLANE = (OPERATIONS + "export", "sloth/phases/crossplane_guard.py", *paths("distributions/", "aks eks gke"))
MACHINE_FAULTS = modules("assistant/cluster", "machines")

# fmt: off
SUITES = (
    Suite("check", "always", commands=CHECKS, limit=10),
    # Before any suite starts Docker: starting it is part of a first run. On a new machine it builds Kubernetes.
    Suite("first-run", "always", commands=(("python", "-m", "tests.first_run"),), limit=45),
    Suite("unit", "always", NO_CONTAINERS, without=NOT_UNIT, options=NO_SERVER, workers=3, in_memory=True, limit=30),
    on_nodes("cluster", "always", ("tests/e2e/two_nodes",), (), limit=25),

    Suite("kube", "due", ("tests/kube",), (*paths("sloth/", "kube cli/kube catalogue manifests"), "addons"),
          without=OTHER_CLIENTS, options=("-m", "kube"), needs=("docker",), workers=2, in_memory=True, builds=2),
    Suite("managed/flows", "due", ("tests/managed/flows",), (*FLOWS, "sloth/managed"), needs=("docker",), in_memory=True),
    Suite("managed/crossplane", "due", ("tests/managed/crossplane",), CROSSPLANE, needs=("docker",), in_memory=True),
    Suite("web/real", "due", ("tests/web/real",), (*WEB, "sloth/kube"), needs=("docker",), workers=2, in_memory=True),
    Suite("web/processes", "due", WEB_PROCESSES, (*WEB, "sloth/runtime"), options=BY_TEST, workers=2, in_memory=True),
    Suite("web/browser", "due", ("tests/web/browser",), WEB, workers=2, builds=1),
    on_nodes("web/cluster", "due", ("tests/web/cluster",), WEB, builds=1),
    Suite("micro/real", "due", ("tests/micro/real",), MICRO, needs=("docker",), workers=2, builds=1),
    on_nodes("micro/cluster", "due", ("tests/micro/cluster",), MICRO, builds=2),
    Suite("assistant/real", "due", ("tests/assistant/real",), ASSISTANT, needs=("docker",), workers=2, builds=1),
    Suite("observe/real", "due", ("tests/observe/real",), OBSERVE, needs=("docker",), in_memory=True, builds=1),
    Suite("scan/rules", "due", ("tests/security",), SCAN, without=SCAN_ON_NODES, needs=("docker",), in_memory=True),
    Suite("kills", "due", KILLS, (*FLOWS, *paths(OPERATIONS, "backup nodes recover upgrade")),
          options=BY_TEST, workers=2, in_memory=True),
    Suite("names", "due", ("tests/names",), paths("sloth/", "names phases/dns.py model/dns_services.py"), builds=1),
    Suite("packages", "due", PACKAGES, RELEASE, workers=2, in_memory=True),
    Suite("standin-flags", "due", modules("standins", "agree refusals"), (*RANCHER, *paths("distributions/", "k3s rke2")),
          workers=2, builds=1),
    Suite("mesh/chaos", "due", modules("mesh", "chaos"), (*MESH, *paths("tests/mesh/", "lab.py scenes.py traffic.py"))),
    on_nodes("lab", "due", ("tests/lab",), (*MESH, *paths("sloth/", "ssh node_setup"), "providers/local"), workers=2),
    Suite("mesh/guests", "due", modules("mesh", "guests"), (*GUESTS, "tests/mesh/guests.py"), needs=("docker",)),
    # Alone: beside another cluster, its five nodes starve on two cores.
    on_nodes("e2e/ha", "due", modules("e2e", "ha"), NODES),
    on_nodes("e2e/hosts", "due", modules("e2e", "faults existing_hosts"), (*NODES, "providers/ssh"), workers=2),
    on_nodes("e2e/clouds", "due", modules("e2e", "clouds"), (*PULUMI, "tests/e2e/cloud_bed.py"), needs=("docker", "pulumi")),
    Suite("clouds/fakes", "due", ("tests/clouds",), CLOUDS, without=("tests/clouds/runs", *CLOUD_FAILURES),
          needs=("pulumi",), workers=2, in_memory=True),
    Suite("clouds/runs", "due", modules("clouds/runs", "bad_input secrets"), PULUMI,
          needs=("pulumi",), workers=2, in_memory=True),
    Suite("services/life", "due", modules("managed/services", "programs tokens life"), SERVICES, needs=API_AND_PULUMI),
    on_nodes("installs", "due", ("tests/integrations/installs",), RELEASE, builds=2),

    Suite("coverage", "rotation", NO_CONTAINERS, without=NOT_UNIT, options=(*NO_SERVER, *COVERAGE), workers=3, in_memory=True),
    Suite("other-clients", "rotation", OTHER_CLIENTS, ("sloth/kube",), needs=("docker",), builds=1),
    Suite("assistant/model", "rotation", ("tests/assistant/small_model",), ("sloth/assistant/model",), builds=4),
    on_nodes("assistant/cluster", "rotation", ("tests/assistant/cluster",), ASSISTANT, without=MACHINE_FAULTS, builds=1),
    on_nodes("assistant/machines", "rotation", MACHINE_FAULTS, ("sloth/assistant/diagnosis", "sloth/health")),
    on_nodes("observe/cluster", "rotation", ("tests/observe/cluster",), OBSERVE),
    on_nodes("scan/nodes", "rotation", modules("security", "scan_nodes"), SCAN),
    on_nodes("scan/rancher", "rotation", modules("security", "scan_rancher"), (*SCAN, *RANCHER), builds=8),
    Suite("mesh/tailscale", "rotation", modules("mesh", "tailscale"), TAILSCALE, options=BY_TEST, workers=3, builds=8),
    Suite("clouds/failures", "rotation", CLOUD_FAILURES, PULUMI, needs=("pulumi",), workers=2, in_memory=True),
    Suite("clouds/kills", "rotation", modules("clouds/runs", "kills"), PULUMI,
          options=BY_TEST, needs=("pulumi",), workers=2, in_memory=True),
    Suite("services/changes", "rotation", modules("managed/services", "fields changes"), SERVICES, needs=API_AND_PULUMI),
    Suite("services/form", "rotation", modules("managed/services", "form"), ("sloth/web/runs",), needs=API_AND_PULUMI, builds=1),
    Suite("services/kills", "rotation", modules("managed/services", "kills"), SERVICES, needs=API_AND_PULUMI),
    # Each test takes minutes and needs the earlier ones.
    on_nodes("vm/ssh", "rotation", modules("vm", "ssh_host"), ("sloth/node_setup",), options=("--exitfirst",), builds=4),
    Suite("vm/mesh", "rotation", modules("vm", "mesh"), MESH, limit=120, builds=4),
    on_nodes("vm/laptop", "rotation", modules("vm", "laptop"), ("providers/local",), options=("--exitfirst",), builds=4),

    Suite("long/every-kill", "rotation", KILLS, options=BY_TEST, env=EVERY_MOMENT, workers=2, in_memory=True),
    Suite("long/every-cloud-kill", "rotation", modules("clouds/runs", "kills"),
          options=BY_TEST, env=EVERY_MOMENT, needs=("pulumi",), workers=2, in_memory=True),
    Suite("long/every-service-kill", "rotation", modules("managed/services", "kills"),
          options=(*BY_TEST, "--timeout=3600"), env=EVERY_MOMENT, needs=API_AND_PULUMI, workers=2),
    Suite("long/large-clouds", "rotation", (*modules("clouds/runs", "large"), *modules("clouds", "lost_answers")),
          options=BY_TEST, env=EVERY_MOMENT, needs=("pulumi",), workers=2, in_memory=True),
    long("addon_network_policy", ("addons/network-policy",)),
    long("addons_on_every_minor", ("addons",), builds=6),
    long("addons_unchanged", ("sloth/catalogue",)),
    long("air_gap", ("sloth/artifacts", OPERATIONS + "mirror")),
    long("autoscaler", (OPERATIONS + "autoscaler",)),
    long("backup", ("sloth/backup", OPERATIONS + "backup")),
    long("chaos", ("sloth/etcd", OPERATIONS + "recover"), builds=8),
    long("company_network", ("sloth/node_setup/outbound.py",)),
    long("conformance", (OPERATIONS + "conformance",), builds=5),
    long("daily_use", ("providers/local", "sloth/runtime/images", *paths(OPERATIONS, "images power"))),
    long("hardening", ("sloth/phases/harden.py", "sloth/node_setup/hardening.py", "sloth/certificates")),
    long("kills", ("sloth/engine",)),
    long("links", GUESTS),
    long("oidc", ("sloth/node_setup/authentication.py",)),
    long("own_pod_network", ("sloth/phases/pod_network.py",)),
    long("playbooks", ("docs/guide/disaster-recovery.md", OPERATIONS + "recover")),
    long("relays", ("sloth/mesh", "templates/mesh")),
    long("rotation", ("sloth/certificates", OPERATIONS + "certificates")),
    long("settings", ("sloth/phases/settings.py", OPERATIONS + "certificates")),
    long("slow_machine", ("sloth/model/limits.py",)),
    long("tailscale", TAILSCALE, builds=8),
    long("upgrade", (OPERATIONS + "upgrade",), builds=8),
    long("upstream", ("sloth/artifacts",)),
    long("volumes", ("sloth/backup", "sloth/cluster/keep_volumes.py", *paths(OPERATIONS, "backup volumes"))),
    long("whole_conformance", (OPERATIONS + "conformance",), limit=180, builds=5),
    addon("argocd", builds=15),
    addon("cert-manager", builds=8),
    addon("external-dns", builds=8),
    addon("flux", builds=10),
    addon("headscale", builds=5),
    addon("monitoring", builds=15),
    addon("registry", builds=2),
    addon("sealed-secrets", builds=3),
    addon("traefik", builds=1),
    addon("velero", builds=8),

    on_nodes("distributions/standins", "rotation", modules("standins", "control_plane hardening versions"), RANCHER, builds=8),
    distribution("kubeadm", ()),
    distribution("k3s", RANCHER),
    distribution("rke2", RANCHER),

    integration("arm64", modules("integrations", "arm64 arm64_image"), (), builds=15),
    integration("autoscaler", modules("integrations", "autoscaler_at_clouds"), (OPERATIONS + "autoscaler",), needs=("pulumi",)),
    integration("aws", modules("integrations/cloud_addons", "aws"), paths("addons/", "aws-ccm aws-csi"), builds=8),
    integration("azure", modules("integrations/cloud_addons", "azure"), paths("addons/", "azure-ccm azure-csi"), builds=8),
    integration("gcp", modules("integrations/cloud_addons", "gcp"), paths("addons/", "gcp-ccm gcp-csi"), builds=8),
    integration("site", modules("integrations", "site"), ("mkdocs.yml", "integrations/site"), needs=(), builds=1),
    integration("terraform", modules("integrations", "terraform"), ("integrations/terraform",), builds=3),
    integration("vscode", modules("integrations", "vscode"), ("integrations/vscode",), needs=(), builds=3),
)
# fmt: on
