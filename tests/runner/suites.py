"""The table of test suites. Every test file is in one; docs/testing.md says when each kind runs.

A suite with real parts declares its subject in `covers`. In a toy suite, each test file does: see tests/runner/selection.py.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

ROOT = Path(__file__).resolve().parents[2]
CODE = ("sloth", "providers", "distributions", "addons", "templates", "tests", "tools", "integrations")

Kind = Literal["test", "gate", "long"]


@dataclass(frozen=True)
class Suite:
    """Tests that run together, in a new home."""

    name: str
    kind: Kind
    minutes: int  # an estimate, for two cores and warm caches
    tests: tuple[str, ...] = ()
    without: tuple[str, ...] = ()
    options: tuple[str, ...] = ()  # of pytest
    commands: tuple[tuple[str, ...], ...] = ()  # in place of pytest
    needs: tuple[str, ...] = ()  # of tests/runner/services.py
    env: Mapping[str, str] = field(default_factory=dict)
    workers: int = 1
    in_memory: bool = False  # its temporary files
    measured: bool = False  # counts toward the floor of the coverage
    builds: int = 0  # more minutes at its first run on a machine
    covers: str = ""  # files and folders, separated by spaces
    is_toy: bool = False  # needs no server, container or build

    @property
    def group(self) -> str:
        """`long` for `long/backup`."""
        return self.name.partition("/")[0]

    def includes(self, file: str) -> bool:
        """Whether pytest is given this file."""
        return is_within(file, self.tests) and not is_within(file, self.without)


def is_within(file: str, places: tuple[str, ...]) -> bool:
    """Return whether the file is one of these paths, or below one."""
    return any(f"{file}/".startswith(f"{place}/") for place in places)


def paths(prefix: str, names: str) -> tuple[str, ...]:
    """`paths("sloth/", "mesh ssh")` is `("sloth/mesh", "sloth/ssh")`."""
    return tuple(prefix + name for name in names.split())


def modules(folder: str, names: str) -> tuple[str, ...]:
    """The test files with these names."""
    return tuple(f"tests/{folder}/test_{name}.py" for name in names.split())


def toy(name: str, kind: Kind, minutes: int, tests: tuple[str, ...], **more) -> Suite:
    """Unit tests, and commands on toy machines."""
    return Suite(name, kind, minutes, tests, is_toy=True, in_memory=True, **more)


def on_nodes(name: str, kind: Kind, minutes: int, tests: tuple[str, ...], **more) -> Suite:
    """A suite that needs containers."""
    return Suite(name, kind, minutes, tests, **{"needs": ("docker",), **more})


def on_api(name: str, kind: Kind, minutes: int, tests: tuple[str, ...], **more) -> Suite:
    """A suite with a real API server on loopback, which comes from the mirror."""
    return Suite(name, kind, minutes, tests, needs=("docker",), in_memory=True, **more)


def only(names: str) -> tuple[str, ...]:
    """Return pytest's options for the tests whose names contain one of these words."""
    return ("-k", " or ".join(names.split()))


def long(name: str, minutes: int, **more) -> Suite:
    """One module of tests/e2e/long."""
    return on_nodes(f"long/{name.replace('_', '-')}", "long", minutes, modules("e2e/long", name), **more)


def addon(name: str, minutes: int, builds: int) -> Suite:
    """One addon on real nodes."""
    tests = modules("e2e/long/addons", name.replace("-", "_"))
    return on_nodes(f"long/addon-{name}", "long", minutes, tests, builds=builds, covers=f"addons/{name}")


def integration(name: str, minutes: int, tests: tuple[str, ...], **more) -> Suite:
    """sloth with another tool."""
    return on_nodes(f"integrations/{name}", "long", minutes, tests, **more)


def distribution(name: str, minutes: int, covers: str) -> Suite:
    """The life of a cluster, from creation to restore."""
    tests, options = modules("e2e/long", "distributions"), ("-k", name)
    return on_nodes(f"distributions/{name}", "long", minutes, tests, options=options, builds=8, covers=covers)


def short(name: str, minutes: int, tests: tuple[str, ...], names: str, **more) -> Suite:
    """The tests with these words in their names, cut out of a suite that is too long for one change."""
    return on_nodes(f"short/{name}", "long", minutes, tests, options=only(names), **more)


def short_upgrade(name: str, minutes: int, covers: str) -> Suite:
    """Three control-plane nodes and a worker of a distribution go to the next minor."""
    options = ("-k", f"{name} and (three_servers or next_minor or down_leaves)")
    tests = modules("e2e/long", "distributions")
    return on_nodes(f"short/{name}-upgrade", "long", minutes, tests, options=options, builds=8, covers=covers)


def real_provider(cloud: str, service: str, minutes: int, more: str = "") -> Suite:
    """A cloud and its managed service, judged by its real provider."""
    tests = modules("providers", f"{cloud} {service} {more}")
    needs, covers = (*CLOUD, f"{cloud}-provider"), f"providers/{cloud} distributions/{service}"
    return Suite(f"providers/{cloud}", "long", minutes, tests, needs=needs, workers=2, builds=1, covers=covers)


CHECKS = (
    ("ruff", "check", *CODE),
    ("ruff", "format", "--check", *CODE),
    ("mypy", "sloth", "providers", "distributions", "addons", "tools"),
    ("lint-imports",),
)
PACKAGES = modules("packaging", "client_wheel imports micro_wheel release wheel")
FLAKE = modules("packaging", "flake")  # installs Nix
KILLS = (
    *modules("unit/commands", "kill recover_kill restore_kill update_kill upgrade_kill"),
    *modules("degraded_cluster", "pending_change_kills"),
)
OTHER_CLIENTS = ("tests/kube/official", "tests/kube/test_coming_from.py")
WEB_PROCESSES = modules("web/api", "command runs spec_editor specs")
# Too slow for the gate: chains of commands on toy clusters, downloads, and stand-in programs.
SCENARIOS = (
    *paths("tests/", "unit/backup/unpack fleet assistant/unit/test_counts.py packaging/test_make_python.py"),
    *modules("cli", "init_from init_questions next_lines outdated_export pipelines processes takeover verbs"),
    *modules(
        "cli/backups", "data_tab differences key_rotation lineage many older_programs wal wal_emergencies wal_gaps wal_timeout"
    ),
    *modules("cli/backups", "direct_upload"),
    *modules("cli/entries", "addon_edits addons assistant cluster down files kube machines mirror nodes tenants volumes"),
    *modules("unit/artifacts", "downloads ensure node_download registry_access source"),
    *modules("unit/state", "in_bucket transfers"),
    *paths("tests/unit/", "runner/test_run.py k3s_family/test_restart.py k3s_family/test_token_keys.py fleet/test_demo.py"),
)
NOT_UNIT = (*SCENARIOS, *PACKAGES, *FLAKE, *KILLS, *OTHER_CLIENTS, *WEB_PROCESSES)
SCAN_UNITS = modules("security", "controls output records vulnerabilities")
# Too slow for `make test`.
SLOW = (
    *paths("tests/", "contract cli compat packaging kube applications/kube web/api micro/unit assistant/unit"),
    *paths("tests/unit/", "artifacts autoscaler backup clouds commands engine fleet importing k3s_family providers pulumi"),
    *paths("tests/unit/", "runner ssh"),
    *modules("applications/unit", "list"),
    *paths("tests/unit/", "config/test_properties.py distributions/kubeadm/test_failure.py"),
    *modules("unit", "yaml_edit yaml_text yaml_writers"),
    *modules("unit/state", "contract in_files lock"),
    *modules("unit/node_setup", "old_kernels"),
    *modules("accept", "run addons"),
    *modules("providers", "namespace"),
    *SCAN_UNITS,
)
NO_SERVER = ("-m", "not kube", "--timeout=180")  # nothing here takes a tenth of that, so a test that hangs is named soon
IN_ORDER = "--no-loadscope-reorder"  # else files with few, long tests come last, and leave workers idle
BY_TEST = ("--dist", "load")
EVERY_MOMENT = {"SLOTH_ALL_MOMENTS": "1"}

CLOUD_FAILURES = (*modules("clouds/adapter", "dns interrupts other_clouds trouble"), *modules("clouds", "lost_answers"))
VULTR = (*modules("clouds", "vultr_api vultr_govultr"), *modules("clouds/adapter", "vultr_front"))
CLOUD = ("offline", "pulumi")
API_AND_PULUMI = ("docker", *CLOUD)  # the API server comes from the mirror
SCAN_ON_NODES = modules("security", "scan_nodes scan_rancher")
MACHINE_FAULTS = modules("assistant/cluster", "machines")

# The gate's part of larger folders: the shortest test with the real program, and the guards against loss and wrong access.
KUBE_GUARDS = (
    *modules("kube", "contract safety release with node_watch state_lease"),
    *modules("kube/applying", "immutable saved_plan"),
    *modules("applications/kube", "template access addresses calls domains deploys sequences switches database_image"),
    *modules("applications/kube", "front_page image_folders spread replicas"),
    *modules("kube/addons", "chart_guards charts_against_helm changes lent_lock no_secret_shown planned_secrets"),
    *modules("kube/workloads", "delete drain losses outage"),
)
WEB_GUARDS = modules("web/real", "changes continue losses oidc rights")
WEB_JUDGED = modules("web/real", "description helm")  # Chromium against kubectl and Helm
ONE_VERDICT = modules("scale", "one_verdict")
WEB_PAGE = modules("web/browser", "login")
MICRO_GATEWAY = modules("micro/real", "gateway gateway_login gateway_owners gateway_sites gateway_tls service_accounts")
ASSISTANT_GUARDS = (
    *modules("assistant/real", "application_guards mcp members plans planted_instructions"),
    *modules("assistant/real/git", "reconcile"),
)
CLOUD_GUARDS = (
    *modules("clouds", "closed drift_rules kept ownership"),
    *modules("clouds/runs", "ownership"),
)
VOLUME_GUARDS = modules("search/volumes", "cases hand_over")
CLUSTER_GUARDS = """
    no_secret_is_anywhere nothing_listens without_credentials encrypted_at_rest verify_kubelets audit_log_names
    volume_is_lost_only drain_names_the_budget network_policy_cuts
"""
DNS_GUARDS = """
    names_of_others other_types records_of_others wrong_key overwrite_a_zone without_its_mark no_zone_is_created
    delegated_zone planned_published
"""
UP_AND_DOWN = "up_creates before_ids second_run finally_down"

# fmt: off
SUITES = (
    Suite("check", "test", 1, commands=CHECKS),
    Suite("scripts", "test", 1, commands=(("python", "-m", "tools.web", "check"),), needs=("npm",),
          covers="sloth/web/static tools/web"),
    # Before any suite starts Docker: starting it is part of a first run. On a new machine it builds Kubernetes.
    Suite("first-run", "gate", 2, commands=(("python", "-m", "tests.runner.first_run"),), builds=12,
          covers="Makefile README.md tools/venv.sh"),
    toy("unit", "test", 2, ("tests/unit", "tests/applications/unit"), without=(*SLOW, *NOT_UNIT), options=NO_SERVER,
        workers=2, measured=True),
    on_nodes("e2e/quick-start", "test", 2, modules("e2e", "quick_start"), covers="docs/quick-start.md providers/local"),

    # A third worker uses the time in which tests wait.
    toy("unit/slow", "gate", 14, SLOW, without=NOT_UNIT, options=(*NO_SERVER, IN_ORDER), workers=3, measured=True),
    on_api("kube/guards", "gate", 7, (*KUBE_GUARDS, "tests/kube/tenants"), options=("-m", "kube"),
           workers=2, measured=True, builds=1,
           covers="sloth/kube sloth/addon_manager sloth/applications sloth/operations/tenants"),
    on_api("managed/flows", "gate", 1, ("tests/managed/flows",), measured=True,
           covers="sloth/managed sloth/cluster/managed_cluster_up_workflow.py sloth/runtime/set_up_managed_cluster_access.py "
                  "sloth/runtime/state_sync/managed_cluster_guard.py "
                  "sloth/operations/upgrade/managed_cluster_steps.py sloth/operations/upgrade/managed_actions.py "
                  "sloth/operations/nodes/phase_cordon_managed.py sloth/health/managed_cluster_checks.py "
                  "sloth/cluster/delete_cloud_disk_snapshots.py "
                  "sloth/addon_manager/volume_snapshot_settings.py sloth/addon_manager/snapshot_job.py addons/volume-snapshots"),
    on_api("search/secrets", "gate", 1, ("tests/search/secrets",), covers="sloth/model/redaction sloth/operations/support"),
    on_api("search/together", "gate", 3, ("tests/search/together",), options=only("random_sequences"),
           covers="sloth/runtime/state_sync sloth/applications"),
    on_api("web/guards", "gate", 1, WEB_GUARDS, workers=2, measured=True, covers="sloth/web sloth/fleet"),
    Suite("web/page", "gate", 1, WEB_PAGE, needs=("npm",), builds=1, covers="sloth/web/login"),
    Suite("micro/gateway", "gate", 1, MICRO_GATEWAY, needs=("docker",), workers=2, measured=True, builds=1,
          covers="sloth/micro/gateway"),
    Suite("assistant/guards", "gate", 1, ASSISTANT_GUARDS, needs=("docker",), workers=2, builds=1,
          covers="sloth/assistant sloth/gitops sloth/operations/reconcile sloth/runtime/git_manifest_diff.py "
                 "sloth/runtime/locate_spec_in_git.py"),
    on_api("scan/rules", "gate", 1, ("tests/security",), without=(*SCAN_ON_NODES, *SCAN_UNITS), measured=True,
           covers="sloth/security sloth/operations/scan sloth/cli/security_scan_command.py "
                  "sloth/cli/run_and_print_security_scan.py"),
    toy("volume-guards", "gate", 2, VOLUME_GUARDS, options=BY_TEST, workers=2, measured=True),
    on_api("one-verdict", "gate", 1, ONE_VERDICT,
           covers="sloth/health/applications sloth/health/addons.py sloth/web/overview sloth/web/routes/applications.py "
                  "sloth/assistant/diagnosis/merge_application_verdicts.py"),
    Suite("sites", "gate", 1, ("tests/applications/sites",), measured=True, builds=1,
          covers="sloth/health/applications sloth/health/request_failure_rate.py "
                 "sloth/cluster/change/check_public_site_access.py "
                 "sloth/node_setup/files/history.sh"),
    Suite("disks", "gate", 1, ("tests/disks",),
          covers="sloth/backup/aside.sh sloth/node_setup/wait_for_data_disks.py sloth/node_setup/files/disks.sh "
                 "sloth/node_setup/files/grow.sh sloth/engine/steps.sh sloth/contracts/artifact_install_steps.py "
                 "sloth/phases/completion_marker.py"),
    Suite("ssh", "gate", 1, ("tests/ssh",), workers=2, covers="sloth/ssh providers/ssh"),
    toy("degraded-cluster/guards", "gate", 2,
        modules("degraded_cluster", "pending_change rollback returning waivers maintain_guards maintain_halts empty_cache "
                                    "offboard server_move"),
        workers=2, measured=True),
    Suite("dns-guards", "gate", 1, ("tests/dns",), options=only(DNS_GUARDS), builds=1, covers="sloth/dns"),
    Suite("proxy-login", "gate", 1, modules("standins", "proxy_login"), builds=1,
          covers="sloth/k3s_family/containerd_http_proxy.py"),
    on_nodes("e2e/guards", "gate", 4, ("tests/e2e/two_nodes",), options=only(CLUSTER_GUARDS),
             covers="sloth/node_setup/hardening.py sloth/phases/volumes/guard.py "
                    "sloth/phases/kubernetes/encrypt_secrets_at_rest.py"),
    on_nodes("e2e/bucket-backup", "gate", 3, modules("e2e", "bucket_backup"), builds=1,
             covers="sloth/backup sloth/operations/backup"),
    Suite("clouds/guards", "gate", 3, CLOUD_GUARDS, needs=CLOUD, workers=2, in_memory=True, measured=True,
          covers="sloth/pulumi sloth/phases/machines/record_pulumi_resources.py"),
    Suite("coverage", "gate", 1, commands=(("coverage", "report", "--format=total", "--precision=1", "--fail-under=85"),)),

    toy("unit/scenarios", "long", 8, SCENARIOS, options=(*NO_SERVER, IN_ORDER), workers=3),
    toy("degraded-cluster/table", "long", 4,
        modules("degraded_cluster", "table other_flows ssh_key token_key edits after_restore api_address"), workers=2),
    toy("search/volumes", "long", 4, ("tests/search/volumes",), without=VOLUME_GUARDS, options=BY_TEST, workers=2),
    on_api("search/objects", "long", 2, ("tests/search/objects",), options=BY_TEST, workers=2, builds=1,
           covers="sloth/manifests sloth/kube/losses"),
    on_api("long/together", "long", 60, ("tests/search/together",), env={"SLOTH_EXPLORE": "1"},
           covers="sloth/runtime/state_sync sloth/applications"),
    on_api("namespaces", "long", 3, ("tests/namespaces",), workers=2,
           covers="sloth/operations/backup/namespace sloth/operations/backup/snapshot "
                  "sloth/operations/backup/action_show_objects.py"),
    on_api("managed/crossplane", "long", 1, ("tests/managed/crossplane",),
           covers="sloth/operations/export/crossplane.py sloth/phases/addons/crossplane_removal_guard.py templates/crossplane"),
    on_api("observe/real", "long", 1, ("tests/observe/real",), builds=1,
           covers="sloth/operations/logins sloth/operations/audit/query_api_server_log.py"),
    toy("packages", "long", 2, PACKAGES, workers=2),
    Suite("flake", "long", 1, FLAKE, builds=1, covers="flake.nix pyproject.toml"),
    on_nodes("e2e/quorum", "long", 3, modules("e2e", "ha"), options=only("five_nodes guard_refuses down_leaves"),
             covers="sloth/phases/kubernetes/etcd_quorum_guard.py sloth/etcd/quorum.py"),
    Suite("services/life", "long", 2, modules("managed/services", "programs eks_rules maintenance tokens life"),
          needs=API_AND_PULUMI, covers="sloth/managed/api_token_cache.py sloth/cli/kubeconfig_credential_plugin.py"),
    on_nodes("cluster", "long", 7, ("tests/e2e/two_nodes",),
             covers="sloth providers distributions addons/local-path addons/metrics-server addons/source templates"),
    Suite("dns", "long", 1, ("tests/dns",), builds=1, covers="sloth/dns"),
    on_api("scale", "long", 1, ("tests/scale",), without=ONE_VERDICT, covers="sloth/web/feeds sloth/web/overview"),
    Suite("standin-flags", "long", 1, modules("standins", "agree refusals"), workers=2, builds=1,
          covers="sloth/k3s_family/render_config_files.py"),
    on_api("kube/real", "long", 6, ("tests/kube", "tests/applications/kube"), without=(*OTHER_CLIENTS, *KUBE_GUARDS),
           options=("-m", "kube"), workers=2, builds=2,
           covers="sloth/applications sloth/addon_manager sloth/cli/kube sloth/kube sloth/testing "
                  "sloth/operations/addons sloth/operations/tenants"),
    on_api("web/real", "long", 3, ("tests/web/real",), without=(*WEB_GUARDS, *WEB_JUDGED), workers=2,
           covers="sloth/fleet sloth/web"),
    Suite("web/judged", "long", 2, WEB_JUDGED, needs=("docker", "npm"), workers=2, builds=1,
          covers="sloth/kube/describing sloth/fleet/helm"),
    toy("web/processes", "long", 1, WEB_PROCESSES, options=BY_TEST, workers=2),
    Suite("web/browser", "long", 2, ("tests/web/browser",), without=WEB_PAGE, needs=("npm",), workers=2, builds=1,
          covers="sloth/web/static tools/web"),
    on_nodes("web/cluster", "long", 3, modules("web/cluster", "first_ten_minutes"), needs=("docker", "npm"), builds=1,
             covers="sloth/web/runs"),
    on_nodes("web/application", "long", 10, modules("web/cluster", "application"), needs=("docker", "npm"), builds=10,
             covers="sloth/web/static/applications sloth/web/routes/applications.py"),
    on_nodes("web/application-tabs", "long", 8, modules("web/cluster", "application_tabs"), needs=("docker", "npm"), builds=1,
             covers="sloth/web/routes/app_graphs_variables_data.py sloth/node_setup/files/history.sh"),
    on_nodes("web/agreement", "long", 6, modules("web/cluster", "agreement"), builds=1, covers="sloth/web/overview"),
    Suite("micro/real", "long", 5, ("tests/micro/real",), without=MICRO_GATEWAY, needs=("docker",), workers=2, builds=1,
          covers="sloth/micro"),
    Suite("micro/orders", "long", 6, ("tests/micro/orders",), needs=("docker",), builds=1, covers="sloth/micro/outbox.py"),
    on_nodes("micro/cluster", "long", 7, ("tests/micro/cluster/test_tutorial.py",), builds=2, covers="sloth/operations/micro"),
    on_nodes("micro/move", "long", 7, ("tests/micro/cluster/test_move.py",), builds=2, covers="sloth/micro/mover"),
    on_nodes("micro/peers", "long", 4, ("tests/micro/cluster/test_peers.py",), builds=2,
             covers="sloth/micro/verify_gateway_address.py"),
    on_nodes("micro/app", "long", 7, ("tests/micro/cluster/test_app.py",), builds=2, covers="templates/micro"),
    Suite("assistant/real", "long", 2, ("tests/assistant/real",), without=ASSISTANT_GUARDS,
          needs=("docker",), workers=2, builds=1, covers="sloth/analytics sloth/git sloth/gitops sloth/operations/reconcile"),
    on_api("maintenance-windows/drains", "long", 1, modules("maintenance_windows", "drains"),
           covers="sloth/phases/nodes/temporary_drain.py sloth/analytics/drain_planner.py"),
    on_api("maintenance-windows/faults", "long", 15, modules("maintenance_windows", "faults"), options=BY_TEST, workers=2,
           covers="sloth/operations/maintenance/schedule_window_jobs.py "
                  "sloth/operations/maintenance/phase_repeat_health_check.py "
                  "sloth/phases/nodes/uncordon.py sloth/phases/nodes/rolling"),
    toy("maintenance-windows/year", "long", 6, modules("maintenance_windows", "year"), options=BY_TEST, workers=2),
    on_api("request-path", "long", 8, ("tests/request_path",), builds=1,
           covers="addons/traefik templates/cloud/forward.sh sloth/phases/hosts/update_nat_rule.py "
                  "sloth/addon_manager/locate_ingress_controller.py"),
    Suite("mesh/chaos", "long", 2, modules("mesh", "chaos"), covers="templates/mesh"),
    Suite("mesh/resets", "long", 4, modules("mesh", "resets"), covers="templates/mesh/reset-connections"),
    Suite("mesh/homes", "long", 3, modules("mesh", "homes"), covers="sloth/mesh/routes.py sloth/ssh/relay_through_nodes.py"),
    Suite("mesh/pod-dns", "long", 1, modules("mesh", "pod_dns"),
          covers="sloth/node_setup/install_pod_dns_relay.py sloth/node_setup/files/pod-dns.pl"),
    Suite("mesh/findings", "long", 4, modules("mesh", "findings"), covers="sloth/health/mesh.py"),
    Suite("mesh/trusted", "long", 6, modules("mesh", "trusted closed_hosts filter_removal"),
          covers="sloth/mesh/trusted_network_tunnel_bypass.py sloth/mesh/files sloth/phases/mesh/trusted.py"),
    Suite("mesh/invitations", "long", 5, modules("mesh", "invitations"), covers="sloth/mesh/invitations"),
    Suite("mesh/guests", "long", 1, modules("mesh", "guests"), needs=("docker",),
          covers="sloth/mesh/client_and_link_setup_steps.py sloth/mesh/guest_firewall.py sloth/mesh/wireguard_client_config.py"),
    on_nodes("virtual-ip", "long", 6, ("tests/virtual_ip",),
             covers="sloth/node_setup/virtual_ip.py sloth/phases/kubernetes/virtual_ip.py"),
    on_nodes("lab", "long", 5, ("tests/lab",), workers=2, covers="sloth/mesh sloth/ssh sloth/backup/sign_part.pl"),
    # Alone: beside another cluster, its five nodes starve on two cores.
    on_nodes("e2e/ha", "long", 12, modules("e2e", "ha"), covers="sloth/etcd sloth/cluster/change"),
    on_nodes("e2e/hosts", "long", 9, modules("e2e", "faults existing_hosts"), workers=2,
             covers="sloth/phases/hosts/uninstall.py sloth/phases/hosts/record_changes_for_undo.py"),
    on_nodes("e2e/host-setup", "long", 6, modules("e2e", "host_setup"), covers="sloth/node_setup"),
    on_nodes("e2e/clouds", "long", 3, modules("e2e", "clouds"), needs=("docker", "pulumi"), covers="sloth/clouds/user_data.py"),
    Suite("clouds/fakes", "long", 9, ("tests/clouds",),
          without=("tests/clouds/runs", "tests/clouds/nodes", *CLOUD_FAILURES, *CLOUD_GUARDS, *VULTR,
                   *modules("clouds/adapter", "ssh_key"), *modules("clouds", "hcloud_go")),
          needs=CLOUD, workers=2, in_memory=True,
          covers="sloth/api sloth/pulumi providers/digitalocean providers/hcloud providers/linode providers/openstack"),
    Suite("clouds/vultr", "long", 3, VULTR, needs=(*CLOUD, "govultr"), workers=2, in_memory=True, covers="providers/vultr"),
    Suite("clouds/hcloud-go", "long", 1, modules("clouds", "hcloud_go"), needs=("offline", "hcloud-go"),
          covers="providers/hcloud/addresses.py"),
    Suite("clouds/nodes", "long", 17, ("tests/clouds/nodes",), options=BY_TEST, needs=CLOUD, workers=2, in_memory=True,
          covers="sloth/clouds/inherit_predecessor_location.py sloth/cluster/change/locate_new_nodes.py "
                 "sloth/cluster/change/control_plane_move.py"),
    Suite("clouds/runs", "long", 5, ("tests/clouds/runs",),
          without=(*modules("clouds/runs", "kills large"), *CLOUD_GUARDS), needs=CLOUD, workers=2, in_memory=True,
          covers="sloth/clouds sloth/object_store sloth/phases/machines/check_deletion_protection.py "
                 "sloth/cluster/list_plan_cloud_accounts.py "
                 "sloth/pulumi/persistent_public_ips.py"),
    # Outside the namespace, to reach its containers. The test keeps the provider in one.
    on_nodes("providers/cluster", "long", 3, modules("providers", "cluster"),
             needs=("docker", "pulumi", "aws-provider"), builds=1, covers="providers/aws templates/cloud"),
    real_provider("aws", "eks", 24, "aws_login aws_trouble aws_company eks_company eks_settings"),
    Suite("providers/kept", "long", 20, modules("providers", "kept"), options=("--dist", "loadscope"),
          needs=(*CLOUD, "aws-provider", "azure-provider", "gcp-provider"), workers=2, builds=1,
          covers="sloth/pulumi/property_ownership.py sloth/pulumi/preserve_external_values.py"),
    Suite("providers/ssh-key", "long", 5, (*modules("providers", "ssh_key"), *modules("clouds/adapter", "ssh_key")),
          needs=(*CLOUD, "aws-provider", "azure-provider", "gcp-provider"), workers=2, builds=1,
          covers="sloth/pulumi/replace_rotated_ssh_key.py"),
    Suite("providers/addresses", "long", 6, modules("providers", "addresses"), options=BY_TEST,
          needs=(*CLOUD, "aws-provider", "gcp-provider"), workers=2, builds=1,
          covers="sloth/pulumi/reserve_and_tag_public_ips.py providers/aws/addresses.py providers/gcp/addresses.py"),
    real_provider("gcp", "gke", 8, "gcp_login gcp_existing"),
    real_provider("azure", "aks", 10, "azure_existing azure_login"),
    on_nodes("accept", "long", 8, modules("accept", "local cloud objects"), options=("-k", "not the_site"),
             needs=("docker", "pulumi"), covers="tools/accept"),
    on_nodes("accept-site", "long", 8, modules("accept", "local"), options=only("the_site"), builds=10,
             covers="tools/accept/site.py"),
    on_nodes("installs", "long", 16, ("tests/integrations/installs",), builds=2, covers="tools/release Dockerfile"),
    Suite("other-clients", "long", 1, OTHER_CLIENTS, needs=("docker",), builds=1,
          covers="sloth/kube/selectors_patches_and_pages.py"),
    Suite("assistant/model", "long", 1, ("tests/assistant/small_model",), builds=4, covers="sloth/assistant/model"),
    on_nodes("assistant/cluster", "long", 10, ("tests/assistant/cluster",), without=MACHINE_FAULTS, builds=1,
             covers="sloth/assistant"),
    on_nodes("assistant/machines", "long", 16, MACHINE_FAULTS, covers="sloth/assistant/diagnosis sloth/assistant/probing"),
    on_nodes("observe/cluster", "long", 1, ("tests/observe/cluster",), covers="sloth/tracing sloth/operations/audit"),
    on_nodes("scan/nodes", "long", 4, modules("security", "scan_nodes"), covers="sloth/security sloth/operations/scan"),
    on_nodes("scan/rancher", "long", 10, modules("security", "scan_rancher"), builds=8,
             covers="sloth/security sloth/k3s_family/cis_hardening.py"),
    Suite("mesh/tailscale", "long", 6, modules("mesh", "tailscale"), options=BY_TEST, workers=3, builds=8,
          covers="sloth/mesh/tailscale sloth/phases/mesh/join_or_leave_tailscale.py sloth/phases/mesh/tailnet_check.py"),
    Suite("clouds/failures", "long", 13, CLOUD_FAILURES, needs=CLOUD, workers=2, in_memory=True, covers="sloth/pulumi"),
    Suite("services/changes", "long", 9, modules("managed/services", "fields changes drift ownership"), needs=API_AND_PULUMI,
          covers="sloth/managed"),
    Suite("services/form", "long", 2, modules("managed/services", "form"), needs=(*API_AND_PULUMI, "npm"), builds=1,
          covers="sloth/managed/generate_initial_spec.py"),
    # Each test takes minutes and needs the earlier ones.
    on_nodes("vm/ssh", "long", 48, modules("vm", "ssh_host"), options=("--exitfirst",), builds=4,
             covers="providers/ssh sloth/node_setup"),
    Suite("vm/mesh", "long", 38, modules("vm", "mesh"), builds=4, covers="sloth/mesh"),
    Suite("vm/grow", "long", 2, modules("vm", "grow"), builds=1, covers="sloth/node_setup/files/grow.sh"),
    on_nodes("vm/laptop", "long", 45, modules("vm", "laptop"), options=("--exitfirst",), builds=4,
             covers="sloth/operations/doctor providers/local"),

    toy("long/every-kill", "long", 4, KILLS, options=BY_TEST, env=EVERY_MOMENT, workers=2),
    Suite("long/every-cloud-kill", "long", 43, modules("clouds/runs", "kills"),
          options=BY_TEST, env=EVERY_MOMENT, needs=CLOUD, workers=2, in_memory=True, covers="sloth/pulumi"),
    Suite("long/every-service-kill", "long", 19, modules("managed/services", "kills"),
          options=(*BY_TEST, "--timeout=3600"), env=EVERY_MOMENT, needs=API_AND_PULUMI, workers=2, covers="sloth/managed"),
    Suite("long/large-clouds", "long", 24, (*modules("clouds/runs", "large"), *modules("clouds", "lost_answers")),
          options=BY_TEST, env=EVERY_MOMENT, needs=CLOUD, workers=2, in_memory=True, covers="sloth/pulumi"),
    long("addon_network_policy", 3, covers="addons/network-policy"),
    long("addons_on_every_minor", 3, builds=6, covers="addons"),
    long("addons_unchanged", 1, covers="sloth/phases/addons/apply.py"),
    long("air_gap", 1, covers="sloth/operations/mirror"),
    long("application", 25, builds=10, covers="sloth/applications addons/app addons/postgres"),
    long("app_commands", 12, builds=10, covers="sloth/cli/app sloth/operations/addons/app_deploy_and_rollback.py"),
    long("app_credential", 10, builds=10, covers="sloth/applications sloth/cli/app"),
    long("app_isolation", 25, builds=10, covers="sloth/applications addons/app addons/postgres"),
    long("site_health", 7, builds=10,
         covers="sloth/health/applications sloth/runtime/observe_applications.py "
                "sloth/cluster/change/check_websites_after_up.py"),
    long("window", 7, builds=10, covers="sloth/node_setup/os_updates.py sloth/phases/nodes/reboot.py"),
    long("autoscaler", 2, covers="sloth/operations/autoscaler"),
    long("autoscaling", 20, builds=1, needs=("docker", "pulumi"),
         covers="sloth/operations/autoscaler sloth/phases/maintenance/firewall.py sloth/health/autoscaling.py addons/autoscaler"),
    long("backup", 11, covers="sloth/backup sloth/operations/backup"),
    long("backup_key", 5, covers="sloth/phases/backup/key.py sloth/backup/key_rotation.py"),
    long("chaos", 33, builds=8, covers="sloth/etcd sloth/operations/recover"),
    long("company_network", 4,
         covers="sloth/node_setup/proxy_and_certificates.py sloth/node_setup/registry_mirrors_and_logins.py "
                "sloth/node_setup/api_server_auth_config.py"),
    long("conformance", 40, builds=5, covers="sloth/operations/conformance"),
    long("daily_use", 3, covers="sloth/operations/images sloth/operations/power providers/local templates/local"),
    long("drill", 8, covers="sloth/operations/backup/drill"),
    long("disks", 20, builds=16, covers="sloth/node_setup/wait_for_data_disks.py sloth/backup/move_node_data_aside.py"),
    long("hardening", 9, covers="sloth/phases/kubernetes/harden.py sloth/node_setup/hardening.py"),
    long("home", 25, builds=14, covers="addons/metallb addons/cert-manager docs/guide/publish.md"),
    long("lan", 4, covers="sloth/node_setup/kube_proxy.py sloth/phases/kubernetes/update_kube_proxy_and_workers.py"),
    long("kills", 3, covers="sloth/engine sloth/state"),
    long("control_plane_swap", 9, covers="sloth/phases/kubernetes/create_or_join_control_plane.py"),
    long("links", 10, covers="sloth/mesh/linked_cluster_addressing.py sloth/phases/cluster_links.py"),
    long("mounted_claims", 20, builds=6,
         covers="sloth/cluster/volume_restore/restore_pvcs_through_pod.py "
                "sloth/cluster/volume_restore/mount_pvcs_and_stop_workloads.py"),
    long("moving_in", 2, covers="sloth/operations/importing"),
    long("newcomer", 5, builds=10, covers="docs/install.md docs/guide/publish.md sloth/runtime/fetch_node_artifacts.py"),
    long("own_pod_network", 5, covers="sloth/phases/kubernetes/pod_network.py"),
    long("pipeline", 10, covers="templates/ci docs/guide/ci.md sloth/engine/outdated_plan.py"),
    long("playbooks", 28, covers="sloth/operations/recover"),
    long("emergencies", 10,
         covers="sloth/operations/backup/prepare_lost_cluster_restore.py sloth/cluster/takeover sloth/operations/state"),
    long("large_volume", 15, builds=2, covers="sloth/backup sloth/operations/backup"),
    long("lost_minute", 20, builds=2, covers="sloth/backup/wal sloth/backup/copy_postgres.sh addons/postgres"),
    long("emergency_restores", 25, builds=2,
         covers="sloth/backup/wal sloth/cluster/volume_restore/finish_database_restores.py addons/postgres"),
    long("default_backups", 15, builds=8,
         covers="sloth/backup sloth/operations/backup sloth/cluster/takeover/fetch_backup_keys.py"),
    long("unattended", 30, builds=2, covers="sloth/operations/maintenance sloth/runtime/maintenance"),
    long("real_hosts", 12, builds=9,
         covers="sloth/node_setup/install_pod_dns_relay.py sloth/phases/kubernetes/reregister_deleted_nodes.py "
                "sloth/phases/host_requirements.py"),
    long("team", 25, builds=1, covers="sloth/runtime/state_sync sloth/cluster/takeover sloth/cli/offboard"),
    long("hand_over", 8, builds=1, covers="sloth/phases/volumes/migration"),
    long("server_move", 12, builds=2,
         covers="sloth/phases/nodes/control_plane_move_checks.py sloth/phases/nodes/keep_until_replaced.py"),
    long("released_backup", 20, builds=9, covers="sloth/state sloth/backup sloth/operations/upgrade"),
    long("released_pipeline", 20, builds=18, covers="sloth/applications sloth/backup/wal sloth/runtime/maintenance"),
    long("released_site", 15, builds=18, covers="sloth/applications sloth/runtime/maintenance"),
    long("years", 25, builds=10, covers="sloth/operations/recover sloth/certificates sloth/health/disk_clock_kernel_checks.py"),
    long("virtual_ip", 10, covers="sloth/phases/kubernetes/virtual_ip.py sloth/phases/virtual_ip_check.py"),
    long("relays", 13, covers="sloth/mesh/routes.py sloth/ssh/relay_through_nodes.py"),
    long("rotation", 29, covers="sloth/certificates sloth/operations/certificates"),
    long("service_accounts", 15, covers="sloth/certificates/service_account_key_type.py"),
    long("sealed_token_keys", 20, builds=8, covers="sloth/k3s_family/rotate_service_account_keys.py"),
    long("settings", 13,
         covers="sloth/phases/kubernetes/apply_control_plane_settings.py sloth/operations/certificates/phase_rotate_ca.py"),
    long("unreachable_node", 5, covers="sloth/phases/unreachable.py sloth/phases/nodes/apply_missed_changes.py"),
    long("returning_nodes", 8, covers="sloth/operations/backup/restore_skip_unreachable_nodes.py"),
    toy("long/maintain", "long", 1, modules("degraded_cluster", "maintain")),
    toy("long/former-nodes", "long", 1, modules("degraded_cluster", "former_nodes")),
    toy("long/degraded-cluster-kills", "long", 3, modules("degraded_cluster", "kills"), options=BY_TEST, workers=2),
    toy("long/unapplied-edits", "long", 4, modules("degraded_cluster", "edits"), options=BY_TEST, env=EVERY_MOMENT, workers=2),
    long("slow_machine", 19, covers="sloth/model/timeout_factor.py sloth/node_setup/detect_slow_api_server.py"),
    long("swap", 4, covers="sloth/phases/nodes/keep_until_replaced.py sloth/phases/nodes/await_replacements.py"),
    long("tailscale", 22, builds=8, covers="sloth/mesh/tailscale"),
    long("node_downloads", 6, covers="sloth/artifacts/node_download"),
    long("garage", 15,
         covers="addons/garage sloth/applications/garage_bucket.py sloth/cluster/volume_restore/restore_pvcs_phase.py"),
    long("invited_host", 4, covers="sloth/phases/admit_invited_hosts.py"),
    long("lost_database_host", 15, builds=7, covers="sloth/operations/recover sloth/model/volume_data_location.py"),
    long("three_servers", 60, builds=7,
         covers="addons/cloudnative-pg addons/postgres sloth/applications/switch_database_replication.py"),
    long("own_ssh", 6, builds=1, covers="providers/ssh"),
    long("update", 5, covers="sloth/operations/nodes/update"),
    long("upgrade", 21, builds=8, covers="sloth/operations/upgrade sloth/phases/nodes/rolling"),
    long("upstream", 2, covers="sloth/artifacts sloth/net sloth/versions sloth/operations/outdated"),
    long("volumes", 8, covers="sloth/backup sloth/operations/volumes sloth/cluster/volume_restore"),
    long("whole_conformance", 59, builds=5, covers="sloth/operations/conformance distributions/kubeadm"),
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

    short_upgrade("kubeadm", 10, covers="sloth/phases/nodes/rolling sloth/operations/upgrade distributions/kubeadm"),
    short_upgrade("k3s", 8, covers="sloth/k3s_family distributions/k3s"),
    short_upgrade("rke2", 10, covers="distributions/rke2"),
    on_nodes("short/kubeadm-keys", "long", 10, modules("e2e/long", "distributions"),
             options=("-k", "kubeadm and (three_servers or certificates_are_rotated or key_of_secrets)"), builds=8,
             covers="sloth/operations/certificates/phase_rotate_secrets_key.py"),
    short("members", 8, modules("e2e", "ha"), "five_nodes one_more_worker one_worker_less node_is_replaced guard_refuses",
          covers="sloth/cluster sloth/etcd sloth/phases"),
    short("backup", 7, modules("e2e/long", "backup"), "is_made_sealed is_proven all_machines_destroyed lost_majority",
          covers="sloth/operations/backup"),
    short("recover", 7, modules("e2e/long", "playbooks"), "lost_worker only_control_plane", covers="sloth/operations/recover"),
    short("rotation", 10, modules("e2e/long", "rotation"), "stored_plain_text another_encryption mesh_keys new_certificates",
          covers="sloth/certificates sloth/operations/certificates"),
    short("conformance", 10, modules("e2e/long", "conformance"), "whole_suite_is_refused outlive_ctrl_c", builds=5,
          covers="sloth/operations/conformance"),
    short("installs", 6, modules("integrations/installs", "pip packages"), "wheel_creates uv_tool debian_package", builds=2,
          covers="sloth/operations/doctor templates/release tools"),
    Suite("short/eks", "long", 3, modules("providers", "eks"), options=only(UP_AND_DOWN),
          needs=(*CLOUD, "aws-provider"), builds=1, covers="distributions/eks"),
    short("providers", 4, modules("providers", "gcp gke azure aks"), UP_AND_DOWN,
          needs=(*CLOUD, "azure-provider", "gcp-provider"), workers=2, builds=1,
          covers="providers/gcp/__init__.py providers/azure/__init__.py"),
    short("clouds", 3, (*modules("clouds/adapter", "ownership"), *modules("clouds/nodes", "prices")),
          "pools_volume_stays is_priced", needs=CLOUD, workers=2, in_memory=True,
          covers="sloth/clouds/bill_items_and_substitute_size.py"),
    short("supervisors", 5, modules("e2e/long", "supervisors"), "worker_has_joined", builds=8,
          covers="sloth/k3s_family/join_load_balancer.py sloth/k3s_family/containerd_http_proxy.py"),
    short("adoption", 1, modules("kube/addons", "adoption"), "adopted_as_it_runs", in_memory=True, builds=1,
          covers="sloth/addon_manager/plan_helm_release_adoption.py"),
    short("assistant", 3, modules("assistant/cluster", "workloads"), "a_healthy_cluster task[never] task[crash]", builds=1,
          covers="sloth/assistant/answer_one_question.py"),

    on_nodes("distributions/standins", "long", 21, modules("standins", "control_plane hardening versions"), builds=8,
             covers="sloth/k3s_family"),
    on_nodes("distributions/supervisors", "long", 9, modules("e2e/long", "supervisors"), builds=8,
             covers="sloth/k3s_family/restart_outdated_agents.py"),
    on_nodes("distributions/cis", "long", 20, modules("e2e/long", "cis_profiles"), builds=8,
             covers="sloth/k3s_family/cis_hardening.py"),
    distribution("k3s", 23, covers="distributions/k3s sloth/k3s_family"),
    distribution("rke2", 34, covers="distributions/rke2 sloth/k3s_family"),

    integration("arm64", 26, modules("integrations", "arm64 arm64_image"), builds=15,
                covers="sloth/artifacts/build_from_source Dockerfile"),
    integration("autoscaler", 1, modules("integrations", "autoscaler_at_clouds"), needs=CLOUD,
                covers="sloth/operations/autoscaler/node_template.py"),
    integration("aws", 1, modules("integrations/cloud_addons", "aws"), builds=8, covers="addons/aws-ccm addons/aws-csi"),
    integration("ecr", 1, modules("integrations", "ecr"), builds=1,
                covers="providers/aws/ecr.py sloth/node_setup/kubelet_credential_provider.py"),
    integration("azure", 1, modules("integrations/cloud_addons", "azure"), builds=8, covers="addons/azure-ccm addons/azure-csi"),
    integration("gcp", 1, modules("integrations/cloud_addons", "gcp"), builds=8, covers="addons/gcp-ccm addons/gcp-csi"),
    integration("site", 1, modules("integrations", "site"), needs=(), builds=1, covers="integrations"),
    integration("terraform", 4, modules("integrations", "terraform"), builds=3, covers="integrations/terraform"),
    integration("vault", 1, modules("integrations", "vault"), needs=(), builds=1,
                covers="sloth/contracts/read_vault_secrets.py sloth/contracts/vault_client.py"),
    integration("vscode", 2, modules("integrations", "vscode"), needs=(), builds=3, covers="integrations/vscode"),
)
# fmt: on
