"""Checks what this computer needs for a spec: Pulumi, SDKs, plugins, credentials and secrets. Used by `up` and `doctor`."""

from __future__ import annotations

import importlib
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Emit
from sloth.contracts.resolve_secret_references import next_to_spec, require_present
from sloth.errors import ConfigError, MachinesError, SlothError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.install_hints import find_install_command, list_absent_libraries, suggest_extra_install
from sloth.model.progress_event_types import Event
from sloth.model.redaction import redact
from sloth.model.spec import NetworkSpec
from sloth.pulumi import cli_binary, plugins
from sloth.pulumi.install import get_pulumi_home, install_plugin, install_pulumi_cli
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.list_file_and_env_references import list_references
from sloth.runtime.resolve_spec_secrets import NON_INTERACTIVE_KINDS

if TYPE_CHECKING:
    from sloth.config.load import Loaded

Say = Callable[[str], None]
FIX_COMMAND = "sloth doctor --fix"
_PROGRESS_INTERVAL = 10.0  # seconds between two lines about one download


@dataclass(frozen=True, kw_only=True)
class Requirement:
    """Something that this computer needs for a spec. The requirement is met if there is no `error`."""

    id: str
    title: str
    error: SlothError | None
    detail: str = ""
    names: Sequence[str] = ()  # the variables, files or libraries that it stands for
    fix: str = ""  # what `fetch` does
    command: str = ""  # that `fetch` runs, if any
    fetch: Callable[[Say], object] | None = None  # raises SlothError


def check_programs(clouds: Sequence[Cloud], locks: Sequence[Path], network: NetworkSpec) -> list[Requirement]:
    """Check Pulumi, and each cloud's SDK and plugin, in the order in which to fetch them. Plugins are pinned in `locks`."""
    found = [_check_pulumi(network)] if clouds else []
    for cloud in clouds:
        sdk = _check_sdk(cloud)
        found += [sdk, _check_plugin(cloud, sdk, locks, network)]
    return found


def check_logins(clouds: Iterable[Cloud], loaded: Loaded) -> Iterator[Requirement]:
    """Check that each cloud's credentials are set, if that is possible without a prompt, a program or a server."""
    asking = {each.path[:3] for each in list_references(loaded.raw) if each.kind not in NON_INTERACTIVE_KINDS}
    for cloud in clouds:
        if not cloud.finds_login and ("spec", "providers", cloud.name) not in asking:
            error = _capture_error(cloud.environment, loaded.spec)
            options = cloud.options(loaded.spec)
            names = [each.variable for each in cloud.credentials if not options.get(each.option)]
            names += [each.target for each in list_references(options, ("spec", "providers", cloud.name))]
            yield Requirement(id=f"credentials-{cloud.name}", title=f"credentials of {cloud.name}", error=error, names=names)


def check_spec_requirements(loaded: Loaded, of_clouds: Sequence[Requirement]) -> list[Requirement]:
    """List the libraries, variables and files that the rest of the spec needs and lacks.

    Omit what `of_clouds` already reports.
    """
    named = {name for each in of_clouds if each.error for name in each.names}
    return [each for each in (*_check_extras(loaded), *_check_references(loaded)) if not named.issuperset(each.names)]


def _capture_error(check: Callable[..., object], *arguments: object) -> SlothError | None:
    try:
        check(*arguments)
    except SlothError as error:
        return error
    return None


def _check_pulumi(network: NetworkSpec) -> Requirement:
    try:
        path, version = cli_binary.find_cli(cache_dir())
    except SlothError as error:
        return Requirement(
            id="engine",
            title=f"Pulumi engine {cli_binary.VERSION}",
            error=error,
            fix=f"download the Pulumi engine {cli_binary.VERSION}, or build it from its Go module (minutes, once)",
            fetch=lambda say: install_pulumi_cli(_make_progress_reporter(say), authorities=network.authorities_pem()),
        )
    return Requirement(id="engine", title="Pulumi engine", error=None, detail=f"{version}, {path}")


def _check_sdk(cloud: Cloud) -> Requirement:
    name, title = f"sdk-{cloud.name}", f"SDK of {cloud.name}"
    if error := _capture_error(plugins.version, cloud.sdk):
        return _missing_extra_requirement(name, title, cloud.sdk.extra, error)
    return Requirement(id=name, title=title, error=None, detail=cloud.sdk.module)


def _check_plugin(cloud: Cloud, sdk: Requirement, locks: Sequence[Path], network: NetworkSpec) -> Requirement:
    def fetch(say: Say) -> None:
        if not plugins.is_plugin_available(get_pulumi_home(), cloud.sdk):  # it may have outlived its SDK
            install_plugin(cloud.sdk, _make_progress_reporter(say), locks=locks, authorities=network.authorities_pem())

    name, title = f"plugin-{cloud.name}", f"engine's plugin for {cloud.name}"
    program = f"pulumi-resource-{cloud.sdk.plugin}"
    fix = f"download {program}"
    if not sdk.error:
        error = _capture_error(plugins.require_plugin, get_pulumi_home(), cloud.sdk)
        return Requirement(
            id=name, title=title, error=error, detail=f"{program} v{plugins.version(cloud.sdk)}", fix=fix, fetch=fetch
        )
    error = MachinesError("engine/no-plugin", f"the {title} is needed in the version of the SDK", hint=FIX_COMMAND)
    if sdk.fetch:
        return Requirement(id=name, title=title, error=error, fix=fix, fetch=fetch)
    return Requirement(id=name, title=title, error=error)


def _check_extras(loaded: Loaded) -> Iterator[Requirement]:
    spec = loaded.spec
    # A managed service and a DNS service have an extra of their own name.
    extras = [spec.kubernetes.distribution, spec.network.dns.provider]
    if spec.backup.to.startswith(("s3://", "gs://", "azblob://")):
        extras.append("state")
    for extra in filter(None, extras):
        if absent := list_absent_libraries(extra):
            error = ConfigError(
                "cloud/no-sdk", f"the extra `{extra}` lacks {', '.join(absent)}", hint=suggest_extra_install(extra)
            )
            yield _missing_extra_requirement(f"extra-{extra}", f"extra `{extra}`", extra, error)


def _missing_extra_requirement(name: str, title: str, extra: str, error: SlothError) -> Requirement:
    missing = Requirement(id=name, title=title, error=error, names=list_absent_libraries(extra))
    if command := find_install_command(extra):
        return replace(missing, fix=f"install the {title}", command=command, fetch=lambda _: _run_installer(command))
    return missing


def _run_installer(command: str) -> None:
    try:
        # Not in the user's folder, whose `pip.py` or `uv.toml` would decide what is installed.
        subprocess.run(shlex.split(command), cwd=sys.prefix, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        output = str(error) if isinstance(error, OSError) else (error.stdout + error.stderr).decode(errors="replace")
        detail = redact(output)[-2000:].strip()
        raise MachinesError("doctor/fix-failed", "cannot install the libraries", detail=detail, hint=command) from None
    importlib.invalidate_caches()


def _check_references(loaded: Loaded) -> Iterator[Requirement]:
    folder = spec_folder(loaded)
    # `up` reads nothing of `assistant`; `check_logins` covers the providers.
    parts = {name: part for name, part in loaded.raw["spec"].items() if name not in ("assistant", "providers")}
    parts["addons"] = [each for each in parts.get("addons", ()) if not isinstance(each, str) and each.get("enabled", True)]
    references = [each for each in list_references({"spec": parts}) if each.kind in NON_INTERACTIVE_KINDS]
    for kind, target in dict.fromkeys((each.kind, each.target) for each in references):
        source = next_to_spec({kind: target}, folder, lambda _: None) if folder else {kind: target}
        if error := _capture_error(require_present, source):
            yield Requirement(id=f"{kind}-{target}", title="secret of the spec", error=error, names=[target])


def _make_progress_reporter(say: Say) -> Emit:
    """Return a callback that passes the events of a download or build to `say`, with progress limited to occasional lines."""
    last = 0.0

    def report(event: Event) -> None:
        nonlocal last
        if event.kind in ("note", "warning") or time.monotonic() - last > _PROGRESS_INTERVAL:
            last = time.monotonic()
            share = f" {100 * event.done / event.total:.0f}%" if event.total else ""
            say(f"  {event.title}{share} {event.detail}".rstrip())

    return report
