"""`sloth doctor`: check whether this machine has everything that `sloth up` needs, and fix what is missing.

`run_checks` only reads; `apply_fixes` shows the commands, asks, and runs them; `stop_engine` stops the Docker engine that a fix
started.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from sloth.config.load import Loaded
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.operations.doctor import cloud_checks, docker_and_go_checks, host_checks, kernel_checks
from sloth.operations.doctor.docker import start_docker, stop_engine
from sloth.operations.doctor.finding_and_context_types import Context, Finding
from sloth.operations.doctor.fixes import Action, apply_fixes, plan_fixes

__all__ = [
    "Action", "Context", "Finding", "apply_fixes", "collect_findings", "plan_fixes", "run_checks", "start_docker", "stop_engine",
]  # fmt: skip

Check = Callable[[Context], Finding]
_ALWAYS: tuple[Check, ...] = (
    host_checks.check_python,
    host_checks.data_dir,
    host_checks.check_disk,
    host_checks.check_memory,
    host_checks.check_clock,
)
_DOCKER: tuple[Check, ...] = (
    docker_and_go_checks.check_docker_cli,
    docker_and_go_checks.check_docker_running,
    docker_and_go_checks.check_docker_socket,
    docker_and_go_checks.check_docker_kind,
)
_LAST: tuple[Check, ...] = (docker_and_go_checks.check_go,)


def collect_findings(context: Context) -> list[Finding]:
    """Run all checks for the context's providers, and return the findings in the order in which to fix them."""
    found = [check(context) for check in _ALWAYS]
    if context.local:
        found += [
            *(check(context) for check in _DOCKER),
            *kernel_checks.check_kernel(context),
            docker_and_go_checks.check_base_image(context),
        ]
    return [*found, *(check(context) for check in _LAST), *cloud_checks.check_clouds(context)]


def run_checks(
    data_dir: Path,
    provider_names: Sequence[str] = (DEFAULT_PROVIDER,),
    lock: Path | None = None,
    loaded: Loaded | None = None,
) -> list[Finding]:
    """Run the checks for these providers on this machine.

    `lock` is the spec's sloth.lock, which pins the versions that fixes install.
    """
    return collect_findings(Context(providers=tuple(provider_names), data_dir=data_dir, lock=lock, loaded=loaded))
