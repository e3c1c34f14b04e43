"""Implements `sloth support create`."""

from __future__ import annotations

import json
import secrets
import time
from contextlib import suppress
from pathlib import Path
from shlex import quote

from sloth.config.load import Loaded
from sloth.contracts.lifecycle import HasKubectl
from sloth.errors import ManyErrors, SlothError
from sloth.health.run_rules_and_report import assess_health
from sloth.managed.unsupported_commands import NO_NODE_LOGS
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.secret import Secret
from sloth.operations.support.collect import build_collection_script, list_local_files, list_node_files
from sloth.operations.support.read_secrets_for_masking import ReadSecrets
from sloth.operations.support.redact import learn_referenced_secrets, redact_spec, redact_text
from sloth.operations.support.write_and_unpack_bundle import write_bundle
from sloth.phases.collect_health_data import HealthProbe, build_health_view
from sloth.phases.discovery import connect_phases
from sloth.phases.find_machines import list_stopped_or_lost_nodes
from sloth.phases.run_command import CommandResult, RunCommand
from sloth.runtime.gather_health_facts import complete_view
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec
from sloth.runtime.run_context import run_context


def create_bundle(options: Options, file: Path | None, lines: int) -> Outcome:
    """Write a support file. A node that does not answer is a line in the file, not a failure. Raises SlothError."""
    loaded = load_selected_spec(options)
    name = loaded.spec.name
    stored = ReadSecrets()
    answers, health, warnings = _collect_node_diagnostics(options, loaded, lines, stored)
    found = [
        *list_local_files(redact_spec(loaded), data_root(options), name),
        *list_node_files(answers),
        *([("health.json", health)] if health else []),
    ]
    learn_referenced_secrets(loaded)
    if answers and not stored.done:
        warnings += ("the cluster's Secrets could not be read, so a log in the file may repeat one",)
        options.user.warn(warnings[-1])
    texts = {file_name: redact_text(text, stored.values) for file_name, text in found}
    path = file or Path(f"{name}-support-{time.strftime('%Y%m%dT%H%M%S', time.gmtime())}.sloth")
    passphrase = secrets.token_urlsafe(18)  # shown once, here
    write_bundle(path, texts, Secret(passphrase, known=False), name)
    sizes = {file_name: len(text) for file_name, text in texts.items()}
    lines_of_text = [
        *(f"{size / 1000:8.1f} kB  {file_name}" for file_name, size in sizes.items()),
        f"\n{path} is encrypted. Send the passphrase another way: {passphrase}",
        f"next: sloth support open {quote(str(path))}",
    ]
    data = {"cluster": name, "file": str(path), "passphrase": passphrase, "contents": sizes}
    return Outcome("SupportFile", data=data, text="\n".join(lines_of_text), warnings=warnings)


def _collect_node_diagnostics(
    options: Options, loaded: Loaded, lines: int, stored: ReadSecrets
) -> tuple[list[CommandResult], str, tuple[str, ...]]:
    """Return the nodes' output, the findings of `sloth health`, and warnings.

    Errors become warnings, because support files are meant for broken clusters.
    """
    phase = RunCommand(lambda cluster: cluster.nodes, "", seconds=120.0)
    health = ""
    try:
        with run_context(options, loaded, Command("support", READING, on_managed=NO_NODE_LOGS), lock=False) as context:
            distribution = context.tools.distribution
            kubectl = distribution.kubectl() if isinstance(distribution, HasKubectl) else ""
            phase.command = build_collection_script(kubectl, lines)
            cluster = context.run(
                [*connect_phases(context.tools), phase, HealthProbe(distribution)], context.cluster(as_recorded=True)
            )
            findings = assess_health(complete_view(context, build_health_view(cluster, distribution, time.time()))).findings
            health = json.dumps([finding.as_dict() for finding in findings], indent=2)
            stored.reached = {said.node for said in phase.said if not said.error}
            with suppress(SlothError, ManyErrors):
                context.attempt([*connect_phases(context.tools), stored], cluster)
    except (SlothError, ManyErrors) as error:
        trouble = f"no node was asked: {error}"
    else:
        unreachable = [said.node for said in phase.said if said.error]
        unreachable += [lease.name for lease in list_stopped_or_lost_nodes(cluster)]
        trouble = f"not reached: {', '.join(unreachable)}" if unreachable else ""
    if trouble:
        options.user.notify(trouble)
    return phase.said, health, (trouble,) if trouble else ()
