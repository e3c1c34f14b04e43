"""Implements `sloth certs`."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any, NamedTuple

from sloth.backup.revocations_after_restore import list_due_rotations, with_due_rotations
from sloth.certificates.renew_control_plane_phase import require_renewal_support
from sloth.certificates.renew_pod_tokens_on_node import require_token_key_rotation
from sloth.contracts.kubernetes_api_protocol import read_expiry
from sloth.errors import UsageError
from sloth.health.certificate_expiry import certificates, list_certificate_rows
from sloth.health.report_to_exit_code import build_health_outcome
from sloth.health.run_rules_and_report import Report
from sloth.managed.unsupported_commands import NO_CERTIFICATES
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.missed_changes import SSH_KEY
from sloth.model.phase_and_request_types import Phase
from sloth.model.predicted_outage_types import Outages
from sloth.operations.certificates import flow as certs
from sloth.operations.certificates.generate_keys import create_ca, create_cross_signed_ca
from sloth.operations.certificates.phase_predict_rotation_outage import PredictRestarts
from sloth.operations.certificates.report_key_rotation_lockouts import describe_locked_out, list_locked_out, with_locked_out
from sloth.phases.collect_health_data import build_health_view
from sloth.phases.discovery import health_probe_phases
from sloth.phases.injected_tools import Tools
from sloth.runtime.applied_spec import find_applied_spec
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.dry_run_until_first_change import dry_run_until_first_change
from sloth.runtime.load_spec_and_state import cluster_name, load_selected_spec, state_of
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.predict_workload_outages import announce_outages, try_api_phase
from sloth.runtime.run_context import run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.state_sync.store_keys_beside_backups import replace_key_passphrase
from sloth.state.rekey import reencrypt_record, use_new_passphrase

_CERTS = Command("certs", READING, on_managed=NO_CERTIFICATES, artifacts="cached")
ROTATION_GATES = {
    "backup-key": Gate(UnfinishedWork.RESTORE),
    "ca": Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.SEALED_TOKEN_KEY),
    "certificates": Gate(UnfinishedWork.AUTHORITIES),
    "encryption-key": Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.SEALED_TOKEN_KEY),
    "join-tokens": Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.AUTHORITIES | UnfinishedWork.SEALED_TOKEN_KEY),
    "mesh-keys": Gate(UnfinishedWork.NODES_MISSING),
    "service-account-key": Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.AUTHORITIES | UnfinishedWork.TOKENS),
    "ssh-key": Gate(UnfinishedWork.NODES_MISSING),
}


def check_certificates(options: Options) -> Outcome:
    """List all certificates. The exit code reflects the severity of the findings. Raises SlothError."""
    from sloth.operations.certificates.print_certificate_tables import print_certificates

    with run_context(options, load_selected_spec(options), _CERTS, lock=False) as context:
        tools = context.tools
        require_renewal_support(tools.distribution)
        cluster = context.run(health_probe_phases(tools), context.cluster(as_recorded=True))
    view = build_health_view(cluster, tools.distribution, time.time())
    report = Report(findings=tuple(certificates(view)))
    data: dict[str, Any] = {
        "cluster": cluster.spec.name,
        "severity": report.severity.word,
        "certificates": list_certificate_rows(view),
        "findings": [finding.as_dict() for finding in report.findings],
    }
    if expiry := read_expiry(cluster.record.kubeconfig) if cluster.record.kubeconfig else "":
        data["kubeconfig_expires"] = expiry
    return build_health_outcome("Certificates", data, report, lambda chosen: print_certificates(data, chosen))


def rotate_keys(options: Options, what: list[str], *, yes: bool) -> Outcome:
    """Rotate the single kind of key named in `what`, or the certificates if `what` is empty. Raises SlothError."""
    if len(what) > 1:
        raise UsageError(
            "usage/not-together", f"--{' and --'.join(what)} cannot be combined", hint=f"sloth certs rotate --{what[0]}"
        )
    name = what[0] if what else "certificates"
    loaded = load_selected_spec(options)  # what is wrong with it is said before anything is asked
    if name == "service-account-key":
        _announce_token_key(options, asks=not yes)
    if name == "backup-key" and yes:
        options.user.warn(ROTATION_TEXTS[name].asked)
    shut_out = list_locked_out(options, loaded.spec, name)
    preface, spared = announce_restarts(options, asks=not yes) if name == "ca" else (describe_locked_out(shut_out), ())
    if not yes:
        confirm(options.user, f"{preface}{ROTATION_TEXTS[name].asked} Continue?")
    elif shut_out:  # a run that fails halfway has no result to say it in
        options.user.warn(preface.rstrip())
    if name == "passphrase":
        return _build_outcome(name, _rotate_passphrase(options))
    done, cluster = _run_rotation(options, name, spared)
    return with_unreachable_nodes(with_locked_out(done, shut_out), cluster)


def _build_rotation_command(name: str) -> Command:
    return replace(_CERTS, gate=ROTATION_GATES[name])


def announce_restarts(options: Options, *, asks: bool) -> tuple[str, tuple[str, ...]]:
    """Return the text about the outage of `--ca`, and the workloads that need no restart. Unless `asks`, warn instead."""
    with run_context(options, load_selected_spec(options), _build_rotation_command("ca"), lock=False) as context:
        prediction = PredictRestarts()
        failure = try_api_phase(context, prediction)
        outages = Outages(unknown=failure) if failure else prediction.outages
        return announce_outages(context, outages, asks=asks), prediction.spared


def _announce_token_key(options: Options, *, asks: bool) -> None:
    """Fail before the prompt if the distribution cannot replace the service account key. Unless `asks`, warn of the restarts."""
    with run_context(options, load_selected_spec(options), _build_rotation_command("service-account-key"), lock=False) as context:
        require_token_key_rotation(context.tools.distribution)
    if not asks:
        options.user.warn(ROTATION_TEXTS["service-account-key"].asked)


def _build_outcome(name: str, data: dict[str, Any], but: str = "") -> Outcome:
    words = ROTATION_TEXTS[name]
    text = f"{data['cluster']}: {words.done}{but}\nstill valid: {words.still_valid}\nnext: {words.next}"
    return Outcome("Rotated", data={**data, "still_valid": words.still_valid}, text=text)


def _run_rotation(options: Options, name: str, spared: tuple[str, ...]) -> tuple[Outcome, Cluster]:
    flows: dict[str, Callable[[Tools], list[Phase]]] = {
        "backup-key": lambda tools: certs.rotate_backup_key_phases(
            tools,
            lambda: open_location(options, context.loaded),
            is_spec_applied=context.record.document == dict(context.loaded.raw),
        ),
        "ca": lambda tools: certs.authorities(tools, create_ca, create_cross_signed_ca, spared),
        "certificates": certs.renew_leaves_phases,
        "encryption-key": certs.rotate_encryption_key_phases,
        "join-tokens": certs.join_tokens,
        "service-account-key": certs.service_account_key,
        "ssh-key": certs.rotate_ssh_key_phases,
    }
    loaded = (
        load_selected_spec(options) if name == "backup-key" else find_applied_spec(options)
    )  # that flow compares the two itself
    with run_context(options, loaded, _build_rotation_command(name)) as context:
        if name == "mesh-keys" and context.loaded.spec.mesh.kind == "tailscale":
            raise UsageError("mesh/keys-of-tailscale", "Tailscale manages the keys of this mesh", hint="sloth mesh status")
        names = [lease.name for lease in context.record.leases]
        phases = certs.rotate_mesh_keys_phases(context.tools, names) if name == "mesh-keys" else flows[name](context.tools)
        dry_run_until_first_change(context, phases, context.cluster(as_recorded=True))
        cluster = context.run(phases, context.cluster(as_recorded=True))
        context.save(with_due_rotations(context.record, set(list_due_rotations(context.record)) - {name}))
        changed = sorted(cluster.changed)
        data = {"cluster": cluster.spec.name, "rotated": name, "changed": changed, "seconds": round(context.elapsed, 1)}
    is_partial = bool(cluster.silent) and name in ("certificates", "mesh-keys", "backup-key")
    but = f", except on {', '.join(sorted(cluster.silent))}" if is_partial else ""
    if name == "ssh-key" and (behind := sorted(x for x, known in cluster.record.nodes.items() if SSH_KEY in known.missed)):
        but = f", but the old one still opens {', '.join(behind)}"
    return _build_outcome(name, data, but), cluster


def _rotate_passphrase(options: Options) -> dict[str, Any]:
    name = cluster_name(options)
    end_dry_run(options)
    record = reencrypt_record(lambda: state_of(options, name), name)
    with use_new_passphrase():
        replace_key_passphrase(options, record)
    return {"cluster": name, "rotated": "passphrase", "changed": [], "revision": record.revision}


class RotationTexts(NamedTuple):
    """Texts for one kind of rotation."""

    asked: str
    done: str
    still_valid: str  # what somebody who rotates after a leak could take for revoked
    next: str


ROTATION_TEXTS = {
    "certificates": RotationTexts(
        "All control planes restart one after the other. Existing kubeconfigs stay valid until they expire.",
        "all certificates except CAs are renewed",
        "all old certificates and kubeconfigs, until they expire",
        "sloth kubeconfig --merge",
    ),
    "ca": RotationTexts(
        (
            "All control planes and kubelets restart up to three times, one after the other, and the pods that "
            "use the Kubernetes API are rolled. Existing kubeconfigs stop working."
        ),
        "all certificates are signed by new CAs, and the old ones are no longer trusted",
        "tokens of service accounts, join tokens, single sign-on and SSH keys",
        "sloth kubeconfig --merge",
    ),
    "backup-key": RotationTexts(
        (
            "Existing exports of the state will not open new backups: export it again afterwards. The state keeps the old "
            "key for older backups. A scheduled backup that is running is stopped."
        ),
        "new backups are encrypted with a new key",
        "the old key, which opens older backups; the state's passphrase; credentials for the backups",
        "sloth backup create",
    ),
    "encryption-key": RotationTexts(
        "All API servers restart up to three times, one after the other, and all Secrets are rewritten.",
        "all Secrets are encrypted with a new key",
        "the passwords and tokens in the Secrets, and the old key for older backups",
        "sloth health",
    ),
    "join-tokens": RotationTexts(
        (
            "Existing tokens and shared certificates no longer let a node join. With K3s and RKE2, every node's "
            "service restarts in turn."
        ),
        "old tokens no longer let a node join",
        "the certificates of nodes that have joined, kubeconfigs, and tokens of service accounts",
        "sloth backup create",
    ),
    "mesh-keys": RotationTexts(
        "Every node gets a new WireGuard key in turn. Its connections to other nodes pause briefly.",
        "every node has a new mesh key",
        "the keys of the clients in spec.mesh.clients",
        "sloth health",
    ),
    "service-account-key": RotationTexts(
        (
            "All API servers and controller managers restart up to four times, one after the other. Kubelets, and DaemonSets "
            "on the host's network, restart node by node. All existing tokens of service accounts stop working, also outside "
            "the cluster. Other pods get a new token while they run: restart those that read it only at their start."
        ),
        "old tokens of service accounts are refused",
        "kubeconfigs with certificates, join tokens, single sign-on, and the new tokens of all pods",
        "sloth backup create",
    ),
    "ssh-key": RotationTexts(
        "Every machine that sloth created gets a new SSH key and removes the old one.",
        "the cluster has a new SSH key",
        "your own keys for existing hosts, spec.host.authorizedKeys, and open SSH sessions",
        "sloth up",
    ),
    "passphrase": RotationTexts(
        "The state is encrypted with the new passphrase; older revisions keep the old one.",
        "the state has a new passphrase: use it from now on",
        "all keys in older revisions and exports of the state; their backup key opens later backups until you rotate it too",
        "sloth state list",
    ),
}
