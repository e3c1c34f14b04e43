"""The table of test suites. Every test file is in one; docs/testing.md says when each kind runs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

ROOT = Path(__file__).resolve().parent.parent
CODE = ("sloth", "providers", "distributions", "addons", "templates", "tests", "tools", "integrations")

Kind = Literal["test", "gate", "long"]


@dataclass(frozen=True)
class Suite:
    """Tests that run together, in a new home."""

    name: str
    kind: Kind
    minutes: int  # about, on two cores with warm caches
    tests: tuple[str, ...] = ()
    concerns: tuple[str, ...] = ()  # run it after a change there
    without: tuple[str, ...] = ()
    options: tuple[str, ...] = ()  # of pytest
    commands: tuple[tuple[str, ...], ...] = ()  # in place of pytest
    needs: tuple[str, ...] = ()  # of tests/services.py
    env: Mapping[str, str] = field(default_factory=dict)
    workers: int = 1
    in_memory: bool = False  # its temporary files
    measured: bool = False  # counts toward the floor of the coverage
    builds: int = 0  # more minutes at its first run on a machine

    @property
    def group(self) -> str:
        """`long` for `long/backup`."""
        return self.name.partition("/")[0]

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


def on_nodes(name: str, kind: Kind, minutes: int, tests: tuple[str, ...], concerns: tuple[str, ...], **more) -> Suite:
    """A suite that needs containers."""
    return Suite(name, kind, minutes, tests, concerns, **{"needs": ("docker",), **more})


def on_api(name: str, kind: Kind, minutes: int, tests: tuple[str, ...], concerns: tuple[str, ...], **more) -> Suite:
    """A suite with a real API server on loopback, which comes from the mirror."""
    return Suite(name, kind, minutes, tests, concerns, needs=("docker",), in_memory=True, **more)


def only(names: str) -> tuple[str, ...]:
    """Return pytest's options for the tests whose names contain one of these words."""
    return ("-k", " or ".join(names.split()))


def long(name: str, minutes: int, concerns: tuple[str, ...], **more) -> Suite:
    """One module of tests/e2e/long."""
    return on_nodes(f"long/{name.replace('_', '-')}", "long", minutes, modules("e2e/long", name), concerns, **more)


def addon(name: str, minutes: int, builds: int) -> Suite:
    """One addon on real nodes."""
    tests = modules("e2e/long/addons", name.replace("-", "_"))
    return on_nodes(f"long/addon-{name}", "long", minutes, tests, (f"addons/{name}",), builds=builds)


def integration(name: str, minutes: int, tests: tuple[str, ...], concerns: tuple[str, ...], **more) -> Suite:
    """sloth with another tool."""
    return on_nodes(f"integrations/{name}", "long", minutes, tests, concerns, **more)


def distribution(name: str, minutes: int, concerns: tuple[str, ...]) -> Suite:
    """The life of a cluster, from creation to restore."""
    tests, options = modules("e2e/long", "distributions"), ("-k", name)
    folder = f"distributions/{name}"
    return on_nodes(folder, "long", minutes, tests, (folder, *concerns), options=options, builds=8)


def real_provider(cloud: str, service: str, minutes: int, more: str = "") -> Suite:
    """A cloud and its managed service, judged by its real provider."""
    tests = modules("providers", f"{cloud} {service} {more}")
    concerns = (*REAL_PROVIDERS, f"providers/{cloud}", f"distributions/{service}")
    return Suite(f"providers/{cloud}", "long", minutes, tests, concerns, needs=(*CLOUD, f"{cloud}-provider"), workers=2, builds=1)


CHECKS = (
    ("ruff", "check", *CODE),
    ("ruff", "format", "--check", *CODE),
    ("mypy", "sloth", "providers", "distributions", "addons", "tools"),
    ("lint-imports",),
)
PACKAGES = modules("packaging", "client_wheel flake imports micro_wheel release wheel")
KILLS = modules("unit/app", "kill kill_nodes recover_kill restore_kill update_kill upgrade_kill")
OTHER_CLIENTS = ("tests/kube/official", "tests/kube/test_coming_from.py")
NO_CONTAINERS = paths("tests/", "unit contract cli compat packaging kube web/api micro/unit assistant/unit")
NO_CONTAINERS += (*modules("accept", "run"), *modules("providers", "namespace"))
WEB_PROCESSES = modules("web/api", "command runs specs")
# Nearly half of the unit tests' time: downloads, stand-in programs, whole commands on toy clusters.
SLOW = (
    *paths("tests/", "cli/backups cli/entries unit/importing unit/providers/local unit/autoscaler fleet"),
    *modules("cli", "init_from init_questions next_lines pipelines processes state verbs"),
    *modules("unit/artifacts", "downloads ensure registry_access source"),
    *modules("unit/app", "update"),
    *modules("unit/state", "contract in_bucket lock"),
    *paths("tests/unit/", "loop/test_run.py k3s_family/test_restart.py fleet/test_demo.py test_yaml_edit.py"),
)
NOT_UNIT = (*SLOW, *PACKAGES, *KILLS, *OTHER_CLIENTS, *WEB_PROCESSES)
NO_SERVER = ("-m", "not kube", "--timeout=180")  # nothing here takes a tenth of that, so a test that hangs is named soon
BY_TEST = ("--dist", "load")
EVERY_MOMENT = {"SLOTH_ALL_MOMENTS": "1"}

CLOUD_FAILURES = (*modules("clouds/adapter", "interrupts names other_clouds trouble"), *modules("clouds", "lost_answers"))
PULUMI = (*paths("sloth/", "pulumi clouds model/ownership.py model/identity.py"), "tests/clouds/fakes")
CLOUDS = (*PULUMI, *paths("providers/", "aws azure digitalocean gcp hcloud linode openstack vultr"))
REAL_PROVIDERS = (*PULUMI, "tests/providers")
SERVICES = (*PULUMI, *paths("distributions/", "aks eks gke"), *paths("providers/", "aws azure gcp"), "sloth/managed")
CLOUD = ("offline", "pulumi")
API_AND_PULUMI = ("docker", *CLOUD)  # the API server comes from the mirror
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
KUBE = (*paths("sloth/", "kube cli/kube catalogue manifests"), "addons")
HOSTS = (*NODES, "providers/ssh")
VOLUMES = ("sloth/backup", "sloth/cluster/keep_volumes.py", *paths(OPERATIONS, "backup volumes"))
VIRTUAL_IP = paths("sloth/", "node_setup phases/virtual_ip.py phases/virtual_ip_check.py health/virtual_ip.py")
RESUMED = (*FLOWS, *paths(OPERATIONS, "backup nodes recover upgrade"))

# The gate's part of larger folders: the shortest test with the real program, and the guards against loss and wrong access.
KUBE_GUARDS = (
    *modules("kube", "contract safety release with node_watch"),
    *modules("kube/applying", "immutable saved_plan"),
    *modules("kube/addons", "chart_guards charts_against_helm changes no_secret_shown"),
    *modules("kube/workloads", "backup_hold delete drain losses"),
    "tests/kube/tenants",
)
WEB_GUARDS = modules("web/real", "changes losses oidc rights")
WEB_JUDGED = modules("web/real", "description helm")  # Chromium against kubectl and Helm
WEB_PAGE = modules("web/browser", "login objects")
MICRO_GATEWAY = modules("micro/real", "gateway gateway_login gateway_sites gateway_tls service_accounts")
ASSISTANT_GUARDS = (
    *modules("assistant/real", "mcp members plans planted_instructions"),
    *modules("assistant/real/git", "reconcile"),
)
CLOUD_GUARDS = (
    *modules("clouds", "closed drift_rules ownership"),
    *modules("clouds/adapter", "drift_commands secrecy"),
    *modules("clouds/runs", "ownership"),
)
CLOUD_LOSSES = (*modules("clouds/adapter", "drift life names ownership"), *modules("clouds/runs", "bad_input"))
LOSSES = """
    up_again what_replaces a_plan_tells resized deleted_volume peered_vpc somebody_else deletes_nothing another_cluster
    only_imported taken_over_stay attached_disks group_stays lost_its_marker rebuilds_no_server
    pools_volume_stays[hcloud] cannot_touch_it[hcloud] copies_stay nor_with_the_cluster[hcloud]
"""

# fmt: off
SUITES = (
    Suite("check", "test", 1, commands=CHECKS),
    Suite("scripts", "test", 1, concerns=WEB, commands=(("python", "-m", "tools.web", "check"),), needs=("npm",)),
    # Before any suite starts Docker: starting it is part of a first run. On a new machine it builds Kubernetes.
    Suite("first-run", "gate", 2, commands=(("python", "-m", "tests.first_run"),), builds=12),
    Suite("unit", "test", 5, NO_CONTAINERS, without=NOT_UNIT, options=NO_SERVER, workers=2, in_memory=True, measured=True),
    on_nodes("cluster", "test", 7, ("tests/e2e/two_nodes",), ()),

    Suite("unit/slow", "gate", 5, SLOW, options=NO_SERVER, workers=2, in_memory=True, measured=True),
    on_api("kube/guards", "gate", 1, KUBE_GUARDS, KUBE, options=("-m", "kube"), workers=2, builds=1),
    on_api("managed/flows", "gate", 1, ("tests/managed/flows",), (*FLOWS, "sloth/managed"), measured=True),
    on_api("managed/crossplane", "gate", 1, ("tests/managed/crossplane",), CROSSPLANE),
    on_api("search/secrets", "gate", 1, ("tests/search/secrets",), (*ASSISTANT, "sloth/model/redaction")),
    on_api("web/guards", "gate", 1, WEB_GUARDS, (*WEB, "sloth/kube"), workers=2),
    on_api("search/objects", "gate", 1, ("tests/search/objects",), (*KUBE, *WEB, *ASSISTANT),
           options=BY_TEST, workers=2, builds=1),
    Suite("web/page", "gate", 1, WEB_PAGE, WEB, needs=("npm",), workers=2, builds=1),
    Suite("micro/gateway", "gate", 1, MICRO_GATEWAY, MICRO, needs=("docker",), workers=2, builds=1),
    Suite("assistant/guards", "gate", 1, ASSISTANT_GUARDS, ASSISTANT, needs=("docker",), workers=2, builds=1),
    on_api("observe/real", "gate", 1, ("tests/observe/real",), OBSERVE, builds=1),
    on_api("scale", "gate", 1, ("tests/scale",), (*NODES, *paths("sloth/", "health ssh terminal mesh"))),
    on_api("scan/rules", "gate", 1, ("tests/security",), SCAN, without=SCAN_ON_NODES, measured=True),
    Suite("search/volumes", "gate", 1, ("tests/search/volumes",), (*VOLUMES, *FLOWS), options=BY_TEST, workers=2,
          in_memory=True, measured=True),
    Suite("disks", "gate", 1, ("tests/disks",), (*paths("sloth/", "backup node_setup k3s_family"), "distributions/kubeadm")),
    Suite("kills", "gate", 2, KILLS, RESUMED, options=BY_TEST, workers=2, in_memory=True),
    Suite("names", "gate", 1, ("tests/names",), paths("sloth/", "names phases/dns.py model/dns_services.py"), builds=1),
    Suite("packages", "gate", 1, PACKAGES, RELEASE, workers=2, in_memory=True),
    Suite("standin-flags", "gate", 1, modules("standins", "agree refusals"), (*RANCHER, *paths("distributions/", "k3s rke2")),
          workers=2, builds=1),
    Suite("proxy-login", "gate", 1, modules("standins", "proxy_login"), ("sloth/k3s_family",), builds=1),
    Suite("mesh/relays", "gate", 1, modules("mesh", "chaos"), MESH, options=only("two_strict_nats relay_dies mesh_down")),
    on_nodes("e2e/quorum", "gate", 3, modules("e2e", "ha"), NODES, options=only("five_nodes guard_refuses down_leaves")),
    on_nodes("e2e/own-hosts", "gate", 3, modules("e2e", "existing_hosts"), HOSTS,
             options=only("refused become_a_cluster metrics_name down_leaves")),
    on_nodes("e2e/backup", "gate", 3, modules("e2e/long", "volumes"), VOLUMES, options=only("encrypted comes_back")),
    on_nodes("e2e/quick-start", "gate", 2, modules("e2e", "quick_start"), ("docs/quick-start.md",)),
    Suite("clouds/guards", "gate", 2, CLOUD_GUARDS, CLOUDS, needs=CLOUD, workers=2, in_memory=True, measured=True),
    Suite("clouds/losses", "gate", 3, CLOUD_LOSSES, CLOUDS, options=(*only(LOSSES), *BY_TEST),
          needs=CLOUD, workers=2, in_memory=True, measured=True),
    # Outside the namespace, to reach its containers. The test keeps the provider in one.
    on_nodes("providers/cluster", "gate", 3, modules("providers", "cluster"), (*REAL_PROVIDERS, "providers/aws"),
             needs=("docker", "pulumi", "aws-provider"), builds=1),
    Suite("services/guards", "gate", 1, modules("managed/services", "ownership"), SERVICES,
          options=only("aks"), needs=API_AND_PULUMI),
    Suite("services/life", "gate", 2, modules("managed/services", "programs tokens life"), SERVICES,
          needs=API_AND_PULUMI, measured=True),
    Suite("coverage", "gate", 1, commands=(("coverage", "report", "--format=total", "--precision=1", "--fail-under=85"),)),

    on_api("kube/real", "long", 6, ("tests/kube",), KUBE, without=(*OTHER_CLIENTS, *KUBE_GUARDS),
           options=("-m", "kube"), workers=2, builds=2),
    on_api("web/real", "long", 3, ("tests/web/real",), (*WEB, "sloth/kube"), without=(*WEB_GUARDS, *WEB_JUDGED), workers=2),
    Suite("web/judged", "long", 2, WEB_JUDGED, (*WEB, "sloth/kube"), needs=("docker", "npm"), workers=2, builds=1),
    Suite("web/processes", "long", 1, WEB_PROCESSES, (*WEB, "sloth/runtime"), options=BY_TEST, workers=2, in_memory=True),
    Suite("web/browser", "long", 2, ("tests/web/browser",), WEB, without=WEB_PAGE, needs=("npm",), workers=2, builds=1),
    on_nodes("web/cluster", "long", 3, ("tests/web/cluster",), WEB, builds=1),
    Suite("micro/real", "long", 3, ("tests/micro/real",), MICRO, without=MICRO_GATEWAY, needs=("docker",), workers=2, builds=1),
    on_nodes("micro/cluster", "long", 7, ("tests/micro/cluster/test_tutorial.py",), MICRO, builds=2),
    on_nodes("micro/app", "long", 7, ("tests/micro/cluster/test_app.py",), MICRO, builds=2),
    Suite("assistant/real", "long", 2, ("tests/assistant/real",), ASSISTANT, without=ASSISTANT_GUARDS,
          needs=("docker",), workers=2, builds=1),
    Suite("mesh/chaos", "long", 2, modules("mesh", "chaos"), MESH),
    Suite("mesh/guests", "long", 1, modules("mesh", "guests"), GUESTS, needs=("docker",)),
    on_nodes("virtual-ip", "long", 6, ("tests/virtual_ip",), VIRTUAL_IP),
    on_nodes("lab", "long", 5, ("tests/lab",), (*MESH, *paths("sloth/", "ssh node_setup"), "providers/local"), workers=2),
    # Alone: beside another cluster, its five nodes starve on two cores.
    on_nodes("e2e/ha", "long", 12, modules("e2e", "ha"), NODES),
    on_nodes("e2e/hosts", "long", 9, modules("e2e", "faults existing_hosts"), HOSTS, workers=2),
    on_nodes("e2e/host-setup", "long", 6, modules("e2e", "host_setup"), NODES),
    on_nodes("e2e/clouds", "long", 3, modules("e2e", "clouds"), PULUMI, needs=("docker", "pulumi")),
    Suite("clouds/fakes", "long", 8, ("tests/clouds",), CLOUDS, without=("tests/clouds/runs", *CLOUD_FAILURES, *CLOUD_GUARDS),
          needs=CLOUD, workers=2, in_memory=True),
    Suite("clouds/runs", "long", 5, ("tests/clouds/runs",), PULUMI,
          without=(*modules("clouds/runs", "kills large"), *CLOUD_GUARDS), needs=CLOUD, workers=2, in_memory=True),
    real_provider("aws", "eks", 20, "aws_trouble aws_company eks_company"),
    real_provider("gcp", "gke", 8, "gcp_existing"),
    real_provider("azure", "aks", 10, "azure_existing azure_login"),
    on_nodes("accept", "long", 5, modules("accept", "local cloud"), ("tools/accept",), needs=("docker", "pulumi")),
    on_nodes("installs", "long", 16, ("tests/integrations/installs",), RELEASE, builds=2),
    Suite("other-clients", "long", 1, OTHER_CLIENTS, ("sloth/kube",), needs=("docker",), builds=1),
    Suite("assistant/model", "long", 1, ("tests/assistant/small_model",), ("sloth/assistant/model",), builds=4),
    on_nodes("assistant/cluster", "long", 10, ("tests/assistant/cluster",), ASSISTANT, without=MACHINE_FAULTS, builds=1),
    on_nodes("assistant/machines", "long", 16, MACHINE_FAULTS, ("sloth/assistant/diagnosis", "sloth/health")),
    on_nodes("observe/cluster", "long", 1, ("tests/observe/cluster",), OBSERVE),
    on_nodes("scan/nodes", "long", 4, modules("security", "scan_nodes"), SCAN),
    on_nodes("scan/rancher", "long", 10, modules("security", "scan_rancher"), (*SCAN, *RANCHER), builds=8),
    Suite("mesh/tailscale", "long", 6, modules("mesh", "tailscale"), TAILSCALE, options=BY_TEST, workers=3, builds=8),
    Suite("clouds/failures", "long", 13, CLOUD_FAILURES, PULUMI, needs=CLOUD, workers=2, in_memory=True),
    Suite("clouds/kills", "long", 3, modules("clouds/runs", "kills"), PULUMI,
          options=BY_TEST, needs=CLOUD, workers=2, in_memory=True),
    Suite("services/changes", "long", 9, modules("managed/services", "fields changes drift ownership"), SERVICES,
          needs=API_AND_PULUMI),
    Suite("services/form", "long", 2, modules("managed/services", "form"), ("sloth/web/runs",),
          needs=(*API_AND_PULUMI, "npm"), builds=1),
    Suite("services/kills", "long", 5, modules("managed/services", "kills"), SERVICES, needs=API_AND_PULUMI),
    # Each test takes minutes and needs the earlier ones.
    on_nodes("vm/ssh", "long", 48, modules("vm", "ssh_host"), ("sloth/node_setup",), options=("--exitfirst",), builds=4),
    Suite("vm/mesh", "long", 38, modules("vm", "mesh"), MESH, builds=4),
    on_nodes("vm/laptop", "long", 45, modules("vm", "laptop"), ("providers/local",), options=("--exitfirst",), builds=4),

    Suite("long/every-kill", "long", 4, KILLS, RESUMED, options=BY_TEST, env=EVERY_MOMENT, workers=2, in_memory=True),
    Suite("long/every-cloud-kill", "long", 43, modules("clouds/runs", "kills"), PULUMI,
          options=BY_TEST, env=EVERY_MOMENT, needs=CLOUD, workers=2, in_memory=True),
    Suite("long/every-service-kill", "long", 19, modules("managed/services", "kills"), SERVICES,
          options=(*BY_TEST, "--timeout=3600"), env=EVERY_MOMENT, needs=API_AND_PULUMI, workers=2),
    Suite("long/large-clouds", "long", 24, (*modules("clouds/runs", "large"), *modules("clouds", "lost_answers")), PULUMI,
          options=BY_TEST, env=EVERY_MOMENT, needs=CLOUD, workers=2, in_memory=True),
    long("addon_network_policy", 3, ("addons/network-policy",)),
    long("addons_on_every_minor", 3, ("addons",), builds=6),
    long("addons_unchanged", 1, ("sloth/catalogue",)),
    long("air_gap", 1, ("sloth/artifacts", OPERATIONS + "mirror")),
    long("autoscaler", 2, (OPERATIONS + "autoscaler",)),
    long("backup", 11, ("sloth/backup", OPERATIONS + "backup")),
    long("chaos", 33, ("sloth/etcd", OPERATIONS + "recover"), builds=8),
    long("company_network", 2, ("sloth/node_setup/outbound.py",)),
    long("conformance", 40, (OPERATIONS + "conformance",), builds=5),
    long("daily_use", 3, ("providers/local", "sloth/runtime/images", *paths(OPERATIONS, "images power"))),
    long("disks", 20, (*paths("sloth/", "backup node_setup k3s_family"), "distributions/kubeadm"), builds=16),
    long("hardening", 9, ("sloth/phases/harden.py", "sloth/node_setup/hardening.py", "sloth/certificates")),
    long("lan", 4, ("sloth/phases/node_services.py", "sloth/node_setup/kube_proxy.py", "distributions/kubeadm/kube_proxy.py")),
    long("kills", 4, ("sloth/engine",)),
    long("links", 10, GUESTS),
    long("oidc", 3, ("sloth/node_setup/authentication.py",)),
    long("own_pod_network", 3, ("sloth/phases/pod_network.py",)),
    long("playbooks", 28, ("docs/guide/disaster-recovery.md", OPERATIONS + "recover")),
    long("virtual_ip", 10, VIRTUAL_IP),
    long("relays", 13, ("sloth/mesh", "templates/mesh")),
    long("rotation", 29, ("sloth/certificates", OPERATIONS + "certificates")),
    long("settings", 13, ("sloth/phases/settings.py", OPERATIONS + "certificates")),
    long("slow_machine", 19, ("sloth/model/limits.py",)),
    long("tailscale", 22, TAILSCALE, builds=8),
    long("update", 5, (OPERATIONS + "nodes", *paths("sloth/", "phases/rolling phases/reboot.py node_setup"))),
    long("upgrade", 21, (OPERATIONS + "upgrade", "sloth/phases/rolling", "sloth/etcd"), builds=8),
    long("upstream", 2, ("sloth/artifacts", "sloth/versions")),
    long("volumes", 8, VOLUMES),
    long("whole_conformance", 59, (OPERATIONS + "conformance",), builds=5),
    addon("argocd", 6, builds=15),
    addon("cert-manager", 10, builds=8),
    addon("external-dns", 13, builds=8),
    addon("flux", 10, builds=10),
    addon("headscale", 8, builds=5),
    addon("monitoring", 26, builds=15),
    addon("registry", 7, builds=2),
    addon("sealed-secrets", 10, builds=3),
    addon("traefik", 4, builds=1),
    addon("velero", 18, builds=8),

    on_nodes("distributions/standins", "long", 21, modules("standins", "control_plane hardening versions"), RANCHER, builds=8),
    on_nodes("distributions/supervisors", "long", 9, modules("e2e/long", "supervisors"), (*RANCHER, "sloth/node_setup"),
             builds=8),
    on_nodes("distributions/cis", "long", 20, modules("e2e/long", "cis_profiles"), (*RANCHER, "addons/network-policy"),
             builds=8),
    distribution("kubeadm", 68, ()),
    distribution("k3s", 23, RANCHER),
    distribution("rke2", 34, RANCHER),

    integration("arm64", 26, modules("integrations", "arm64 arm64_image"), ("sloth/artifacts",), builds=15),
    integration("autoscaler", 1, modules("integrations", "autoscaler_at_clouds"), (OPERATIONS + "autoscaler",), needs=CLOUD),
    integration("aws", 1, modules("integrations/cloud_addons", "aws"), paths("addons/", "aws-ccm aws-csi"), builds=8),
    integration("azure", 1, modules("integrations/cloud_addons", "azure"), paths("addons/", "azure-ccm azure-csi"), builds=8),
    integration("gcp", 1, modules("integrations/cloud_addons", "gcp"), paths("addons/", "gcp-ccm gcp-csi"), builds=8),
    integration("site", 1, modules("integrations", "site"), ("mkdocs.yml", "integrations/site"), needs=(), builds=1),
    integration("terraform", 4, modules("integrations", "terraform"), ("integrations/terraform",), builds=3),
    integration("vscode", 2, modules("integrations", "vscode"), ("integrations/vscode",), needs=(), builds=3),
)
# fmt: on
