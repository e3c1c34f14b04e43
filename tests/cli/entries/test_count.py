"""Every entry that names a command is followed in this folder, or it says here why not, and what comes nearest."""

from pathlib import Path

import pytest

from tests.cli.entries.typist import ELSEWHERE, PAGE, entries
from tests.e2e.pages import commands

COVERS = ("docs/reference/errors.md",)

HERE = Path(__file__).resolve().parent
TESTS = HERE.parents[1]
TOY = "toy nodes have neither certificates nor an encrypted etcd"
TEAM = "it takes hosts with the SSH keys of several people"
IMPORT_REFUSALS = "unit/importing/test_formats.py::test_refusals_quote_no_line"
MOUNT_REFUSALS = "unit/backup/test_mounted_claims.py::test_nothing_is_unpacked_without_stop_and_mount"
# Entry -> why it is not typed here, and the test that shows the same.
NOT_HERE = {
    "addons/dump": (
        "it takes PostgreSQL",
        "cli/backups/test_dumps.py::test_dump_that_is_cut_off_or_partial_changes_nothing",
    ),
    "audit/no-api-log": ("toy nodes have no API server", "cli/test_api_log.py::test_cluster_without_a_log_gets_the_remedy"),
    "autoscaler/waiting": (
        "only the autoscaler's server meets it",
        "degraded_cluster/test_pending_change.py::test_autoscaler_waits_after_a_run_with_targets_has_narrowed_access",
    ),
    "plan/move-blocked": (
        "it takes nodes with loaded images",
        "degraded_cluster/test_server_move.py::test_image_that_this_computer_lacks_stops_the_move_before_the_join",
    ),
    "managed/volume-zone": (
        "it takes a cloud with zones",
        "managed/flows/test_pools.py::test_no_pod_is_drained_away_from_the_zone_of_its_disk_and_its_pool_can_come_back",
    ),
    "addons/load-balancer-failed": (
        "it takes an API server",
        "managed/flows/test_life.py::test_every_up_fails_while_the_cloud_refuses_the_load_balancer",
    ),
    "addons/no-previous": ("it takes an API server", "kube/addons/test_versions.py::test_what_cannot_be_upgraded_is_told"),
    "addons/no-credential": (
        "it takes an API server",
        "applications/kube/test_sequences.py::test_revocation_names_another_credential_for_the_same_namespace",
    ),
    "addons/no-revision": (
        "it takes an API server",
        "applications/kube/test_access.py::test_edited_revision_is_not_applied_with_more_permissions",
    ),
    "volumes/no-copy": ("it takes PostgreSQL", "cli/backups/test_wal.py::test_moment_outside_the_log_is_refused"),
    "volumes/database-not-ready": (
        "it takes PostgreSQL",
        "unit/backup/test_database_start.py::test_database_that_does_not_start_fails_the_restore",
    ),
    "import/impossible": ("it only names the command that failed", IMPORT_REFUSALS),
    "import/unknown-format": ("it only names the command that failed", IMPORT_REFUSALS),
    "kubernetes/kube-proxy-config": (
        "toy nodes have no kube-proxy",
        "unit/node_setup/test_kube_proxy.py::test_kubeadm_restarts_kube_proxy_only_for_a_change_or_to_finish_one",
    ),
    "artifacts/apt-missing": (
        "it builds from source for minutes",
        "unit/artifacts/test_debian.py::test_a_machine_without_apt",
    ),
    "artifacts/mixed-origins": (
        "it builds from source for minutes",
        "unit/artifacts/test_architectures.py::test_images_with_different_tags_are_refused",
    ),
    "artifacts/not-fetched": (
        "only a defect causes it",
        "degraded_cluster/test_empty_cache.py::test_a_command_that_forgets_to_fetch_installs_no_placeholder",
    ),
    "artifacts/not-upstream": (
        "toy nodes need no image from a registry",
        "unit/artifacts/test_downloads.py::test_deleted_digest_is_an_error_until_its_pin_is_updated",
    ),
    "assistant/plan-at-work": (
        "it takes a second process",
        "assistant/real/test_operations.py::test_killed_replacement_is_continued",
    ),
    "autoscaler/machine-missing": (
        "it takes the real Pulumi",
        "clouds/adapter/test_lost_servers.py::test_volume_of_a_server_that_the_state_lacks_stops_other_changes",
    ),
    "autoscaler/mtu": (
        "it takes a running autoscaler",
        "unit/autoscaler/test_scaling.py::test_a_new_node_gets_the_mtu_of_the_cluster_or_is_refused",
    ),
    "config/renamed": (
        "no field has been renamed",
        "cli/test_migrate.py::test_then_it_is_refused_but_migration_and_records_still_work",
    ),
    "backup/key-replaced": (
        "toy nodes make no backups",
        "cli/backups/test_key_rotation.py::test_old_record_names_the_cause_and_changes_neither_place_nor_nodes",
    ),
    "backup/not-made": (
        "toy nodes make no backups",
        "e2e/long/test_backup.py::test_a_backup_is_made_sealed_and_brought_off_the_nodes",
    ),
    "backup/prune-doubt": (
        "toy nodes make no backups",
        "unit/backup/test_protection.py::test_doubt_stops_pruning_without_a_person",
    ),
    "backup/schedule-place": (
        "toy nodes make no backups",
        "e2e/long/test_backup.py::test_the_schedule_needs_nobody_and_the_leader_makes_it",
    ),
    "backup/which": (
        "the toy etcd stays at one revision",
        "unit/commands/test_backups.py::test_a_newest_backup_of_a_wrong_time_is_not_passed_over",
    ),
    "certs/authorities-stay": (
        "no distribution of ours needs it",
        "unit/commands/test_operating.py::test_what_a_distribution_cannot_is_said",
    ),
    "certs/rotation-unfinished": (
        TOY,
        "cli/test_unfinished.py::test_command_runs_or_names_what_to_finish",
    ),
    "certs/servers-absent": (
        TOY,
        "unit/certificates/test_rotate.py::test_another_control_plane_that_is_not_well_stops_it_unless_they_expired",
    ),
    "certs/ssh-key-at-cloud": (
        "it takes a cloud plugin of somebody else",
        "unit/certificates/test_rotate.py::test_it_is_refused_at_a_cloud_whose_plugin_cannot_change_the_key",
    ),
    "cloud/other-account": (
        "it takes the engine and a cloud",
        "clouds/runs/test_accounts.py::test_a_cluster_that_the_shell_s_key_created_is_not_created_again_by_the_profile",
    ),
    "cloud/volume-deleted": (
        "it takes the engine and a cloud",
        "clouds/adapter/test_drift.py::test_a_deleted_volume_returns_only_with_a_new_node",
    ),
    "down/no-addresses": (
        "it takes the engine and a cloud",
        "clouds/runs/test_addresses.py::test_running_server_keeps_its_address_through_a_replacement",
    ),
    "down/no-record": (
        "it takes the engine and a cloud",
        "clouds/runs/test_ownership.py::test_only_force_without_any_record_deletes_a_cluster_by_its_name",
    ),
    "down/would-take-along": (
        "it takes the engine and AKS",
        "managed/services/test_ownership.py::test_aks_is_not_deleted_while_its_node_group_holds_what_others_added",
    ),
    "encryption/servers-absent": (TOY, "unit/phases/test_encryption.py::test_it_is_refused_while_a_control_plane_is_away"),
    "images/no-engine": (
        "toy nodes have no containerd",
        "unit/images/test_images.py::test_an_image_of_the_engine_is_saved_first",
    ),
    "images/not-loaded": (
        "toy nodes have no containerd",
        "degraded_cluster/test_returning.py::test_image_that_no_node_has_is_not_removed",
    ),
    "kube/certificate": (
        "it takes a server with TLS",
        "kube/trust/test_transport.py::test_a_server_of_another_authority_gets_nothing",
    ),
    "update/halted": (
        "it takes hosts with packages",
        "unit/commands/test_update.py::test_resuming_starts_the_machine_and_keeps_to_the_chosen_nodes",
    ),
    "connect/not-called": (
        "toy nodes take no calls",
        "mesh/test_invitations.py::test_two_homes_on_one_subnet_join_and_leave_with_the_laptop_in_neither",
    ),
    "invite/no-entry": (
        "toy nodes run no Cilium",
        "cli/test_invite.py::test_no_invitation_where_the_node_routes_with_ebpf_against_the_spec",
    ),
    "mesh/unknown-name": (
        "toy nodes resolve no names",
        "unit/phases/test_host_addresses.py::test_names_that_neither_end_resolves_are_refused_with_the_address_to_use",
    ),
    "node/private-address": (
        "toy nodes have no interfaces",
        "unit/phases/test_host_addresses.py::test_the_inspection_refuses_a_private_address_that_the_host_lacks",
    ),
    "cloud/mfa-code": (
        "it takes the engine and a cloud",
        "clouds/runs/test_accounts.py::test_an_mfa_session_from_a_terminal_serves_cloud_and_bucket_of_a_run_without_one",
    ),
    "backup/longhorn-replicas": (
        "toy nodes run no Longhorn",
        "cli/backups/test_longhorn.py::test_an_outdated_replica_stops_a_restore_unless_the_loss_is_allowed",
    ),
    "volumes/rebuilding": (
        "toy nodes run no Longhorn",
        "kube/addons/test_longhorn.py::test_an_unfinished_rebuild_stops_a_drain_before_the_cordon",
    ),
    "backup/no-private-key": (
        "it takes a second computer",
        "cli/backups/test_without_key.py::test_colleague_without_the_key_makes_backups_that_the_first_export_opens",
    ),
    "backup/too-new": ("it takes a newer sloth", "unit/backup/test_unread.py::test_manifest_of_a_newer_sloth"),
    "backup/unreadable": (
        "root reads every file",
        "unit/backup/test_unread.py::test_unreadable_file_stops_a_restore_until_it_can_be_read",
    ),
    "encryption/unknown-key": (TOY, "cli/test_outdated_export.py::test_copied_record_without_the_key_of_secrets_needs_a_refresh"),
    "state/diverged": (
        "it takes a second computer",
        "cli/test_two_computers.py::test_diverged_copies_stop_and_one_refresh_joins_them",
    ),
    "state/outdated-spec": (
        "it takes a second computer",
        "cli/test_older_spec.py::test_every_command_names_the_change_and_stops",
    ),
    "credentials/replaced": (
        "it takes a second computer",
        "cli/test_older_spec.py::test_replaced_secret_comes_back_only_with_the_flag",
    ),
    "state/unapproved": ("it takes a second computer", "cli/test_incoming_state.py::test_new_command_waits_for_consent"),
    "offboard/key-remains": (
        TEAM,
        "degraded_cluster/test_offboard.py::test_no_key_is_replaced_while_a_node_admits_the_colleague",
    ),
    "offboard/other-changes": (TEAM, "degraded_cluster/test_offboard.py::test_other_edits_of_the_spec_are_not_applied"),
    "offboard/unknown-key": (TEAM, "degraded_cluster/test_offboard.py::test_unknown_name_is_refused"),
    "volumes/not-mounted": ("toy nodes run no pods", MOUNT_REFUSALS),
    "volumes/not-stopped": ("toy nodes run no pods", MOUNT_REFUSALS),
    "micro/old-gateway": (
        "it takes two deployed projects",
        "compat/test_workloads.py::test_a_second_project_waits_only_for_the_owner_of_an_old_gateway",
    ),
    "kube/no-route": ("it takes real SSH servers", "kube/reach/test_reach.py::test_no_node_lets_us_in"),
}


def test_every_entry_is_followed():
    text = "".join(path.read_text() for path in HERE.glob("test_*.py") if path != Path(__file__))
    here = {code for code in entries() if f'"{code}"' in text}
    elsewhere = {code for code in entries() if all(map(ELSEWHERE.match, commands(PAGE, code)))}
    assert set(entries()) - here - elsewhere == NOT_HERE.keys()
    assert len(here) > 100


@pytest.mark.parametrize("test", [test for _, test in NOT_HERE.values()])
def test_what_comes_nearest_is_there(test):
    file, _, name = test.partition("::")
    assert f"def {name}(" in (TESTS / file).read_text()
