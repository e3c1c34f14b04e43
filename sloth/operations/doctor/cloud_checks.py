"""Checks the programs and credentials that the clouds and the spec need."""

from __future__ import annotations

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.operations.doctor.finding_and_context_types import Context, Finding
from sloth.pulumi.install import LOCK
from sloth.runtime.check_local_requirements import FIX_COMMAND, Requirement, check_logins, check_programs, check_spec_requirements
from sloth.runtime.load_spec_and_state import make_default_spec


def check_clouds(context: Context) -> list[Finding]:
    """List the findings for programs, then those for credentials and the rest of the spec."""
    known = registry.names("providers")
    clouds = [plugin for name in context.providers if name in known and isinstance(plugin := registry.provider(name), Cloud)]
    locks = [context.data_dir / LOCK, *([context.lock] if context.lock else [])]
    programs = check_programs(clouds, locks, context.network)
    logins = list(check_logins(clouds, context.loaded or make_default_spec())) if clouds else []
    rest = check_spec_requirements(context.loaded, [*programs, *logins]) if context.loaded else ()
    # Images and CI jobs run `doctor --fix` before they have any secret.
    return [
        *(_as_finding(each, required=True) for each in programs),
        *(_as_finding(each, required=False) for each in (*logins, *rest)),
    ]


def _as_finding(requirement: Requirement, *, required: bool) -> Finding:
    error = requirement.error
    return Finding(
        id=requirement.id,
        title=requirement.title,
        ok=error is None,
        required=required,
        detail=requirement.detail or (error.summary if error else "set, but not tried"),  # as credentials are
        fix=requirement.fix,
        hint=FIX_COMMAND if requirement.fetch else error.hint if error else "",
        work=requirement.fetch,
        work_line=requirement.command,
    )
