"""Implements `sloth doctor`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from sloth import registry
from sloth.add_options_to_hints import add_selection_options
from sloth.config.load import Loaded
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.errors import SlothError
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.doctor.checks import Finding, apply_fixes, run_checks
from sloth.runtime.check_local_requirements import FIX_COMMAND
from sloth.runtime.confirmation import ask_yes_no
from sloth.runtime.find_version_lock_file import lock_path
from sloth.runtime.load_spec_and_state import data_root, load


def run_doctor(options: Options, *, fix: bool, yes: bool, providers: Sequence[str] = ()) -> Outcome:
    """Check this machine. Exit 12 if something is still missing. Raises UsageError for unknown providers."""
    root = data_root(options)
    for name in providers:
        registry.provider(name)
    loaded, of_spec = _load_spec(options, must_be_valid=bool(options.files and not providers))
    used = [pool.provider for pool in loaded.spec.pools] if loaded else [DEFAULT_PROVIDER]
    check = partial(run_checks, root, tuple(dict.fromkeys(providers or used)), lock_path(loaded) if loaded else None, loaded)
    if fix:
        findings = apply_fixes(
            check, root, say=options.user.notify, ask=lambda question: yes or ask_yes_no(options.user, question)
        )
    else:
        findings = check()
    same_check = " ".join([add_selection_options(FIX_COMMAND, options), *(f"--provider {name}" for name in providers)])
    findings = [
        replace(finding, hint=same_check) if finding.hint == FIX_COMMAND else finding for finding in (*of_spec, *findings)
    ]
    ok = all(finding.ok or not finding.required for finding in findings)
    data = {"ok": ok, "checks": [finding.as_dict() for finding in findings]}
    return Outcome("Doctor", data=data, show=lambda chosen: _print_findings(data, chosen), exit=0 if ok else 12)


def _load_spec(options: Options, *, must_be_valid: bool) -> tuple[Loaded | None, list[Finding]]:
    """Return the spec if a valid spec exists, and a finding if the spec is invalid."""
    try:
        return load(options, offline=True), []
    except SlothError as error:
        if must_be_valid:
            raise
        if error.code in ("usage/no-spec", "usage/other-cluster"):
            return None, []
        hint = add_selection_options("sloth validate", options)
        return None, [Finding(id="spec", title="the spec is valid", ok=False, required=False, detail=error.summary, hint=hint)]


def _print_findings(data: dict[str, object], options: Options) -> None:
    from sloth.terminal.node_doctor_provider_tables import print_doctor_checks

    print_doctor_checks(data, options)
