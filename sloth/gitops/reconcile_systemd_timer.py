"""The systemd units that run `sloth reconcile` (systemd.service(5), systemd.timer(5), systemd.syntax(7))."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from sloth.errors import UsageError
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.load_spec_and_state import data_root, find_state_option
from sloth.runtime.locate_spec_in_git import fetch_git_source
from sloth.runtime.refuse_wrong_spec import remember_unapplied_spec

_HEADER = "# Written by `sloth reconcile --timer`."


def set_up_timer(options: Options, seconds: float, *, install: bool, prune: bool = False) -> Outcome:
    """Print or install the systemd units: system units for root, and user units for other users. Raises SlothError."""
    source = fetch_git_source(options)
    name, system = f"sloth-reconcile-{source.cluster}", os.geteuid() == 0
    if not options.cluster:  # the units name only the cluster, so an edit of the checkout cannot break them
        remember_unapplied_spec(options, source.known)
    units = {
        f"{name}.service": _render_service_unit(options, source.cluster, source.home, system, prune=prune),
        f"{name}.timer": _render_timer_unit(seconds),
    }
    if not install:
        return Outcome("Timer", data={"units": units}, text="\n".join(f"# {file}\n{text}" for file, text in units.items()))
    folder = find_unit_folder(system)
    with explain_write_errors(folder):
        for path in (folder / file for file in units):
            if path.exists() and not path.read_bytes().startswith(_HEADER.encode()):
                raise UsageError("git/unit-exists", f"{path} exists, and sloth did not write it", hint="move it away first")
        folder.mkdir(parents=True, exist_ok=True)
        for file, text in units.items():
            replace_file(folder / file, text.encode())
            (folder / file).chmod(0o644)
    systemctl = "systemctl" if system else "systemctl --user"
    lines = [
        *(f"wrote {folder / file}" for file in units),
        f"next: {systemctl} daemon-reload && {systemctl} enable --now {name}.timer",
    ]
    return Outcome("Timer", data={"units": units, "folder": str(folder)}, text="\n".join(lines))


def find_unit_folder(system: bool) -> Path:
    config = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    return Path("/etc/systemd/system") if system else config / "systemd/user"


def _render_service_unit(options: Options, cluster: str, home: Path, system: bool, *, prune: bool = False) -> str:
    words = [sys.executable, "-P", "-m", "sloth", "reconcile", f"--cluster={cluster}", f"--state-dir={data_root(options)}"]
    words += [f"--state={state}"] if (state := find_state_option(options, cluster)) else []
    words += [f"--timeout-factor={options.timeout_factor}"] if options.timeout_factor else []
    words += ["--prune-backups"] if prune else []
    words += ["--repeated"]
    program, *arguments = map(_quote_for_systemd, words)
    lines = [
        _HEADER,
        "[Unit]",
        f"Description=Make the cluster {cluster} what Git says",
        *(["Wants=network-online.target", "After=network-online.target"] if system else []),
        "",
        "[Service]",
        "Type=oneshot",
        *(["User=root"] if system else []),  # sets HOME
        *([f"WorkingDirectory=-{str(home).replace('%', '%%')}"] if str(home).isprintable() else []),
        f"Environment={_quote_for_systemd('PATH=' + os.environ.get('PATH', os.defpath))}",
        f"EnvironmentFile=-%E/sloth/{cluster}.env",
        f"ExecStart={' '.join([program, *(word.replace('$', '$$') for word in arguments)])}",
        "# 3: a plan waits for approval. SIGINT lets the steps that have begun finish.",
        "SuccessExitStatus=3",
        "KillSignal=SIGINT",
        "KillMode=mixed",
    ]
    return "\n".join(lines) + "\n"


def _render_timer_unit(seconds: float) -> str:
    timer = f"[Timer]\nOnActiveSec=10s\nOnUnitInactiveSec={round(seconds)}s\nAccuracySec=5s"
    return f"{_HEADER}\n[Unit]\nDescription=Repeat sloth reconcile\n\n{timer}\n\n[Install]\nWantedBy=timers.target\n"


def _quote_for_systemd(word: str) -> str:
    return '"' + word.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("%", "%%") + '"'
