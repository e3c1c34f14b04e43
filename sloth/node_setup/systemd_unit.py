"""systemd units that record their active configuration, so that a run killed before the restart is repaired by the next."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from shlex import quote

from sloth.model.node_step_types import Do, Put, Step
from sloth.node_setup.file_templates import HOSTING, Texts


@dataclass(frozen=True, kw_only=True)
class Unit:
    """A systemd service: its template in `texts`, the files that it reads, and the binary whose replacement needs a restart."""

    name: str
    reads: Sequence[str]  # paths; a change of any of them takes effect by restart or reload
    binary: str
    reload: bool = False  # the service takes new configuration without dropping what it serves
    when: str = ""  # shell condition under which it must run at all; otherwise being enabled is enough
    restart: str = ""  # shell text that restarts it; "" = `systemctl restart NAME`
    timeout: float = 300.0  # seconds for a start or restart
    texts: Texts = HOSTING
    mode: int = 0o644  # of the unit file
    template: str = ""  # name of its text; "" = NAME.service

    @property
    def path(self) -> str:
        return f"/etc/systemd/system/{self.name}.service"

    @property
    def loaded(self) -> str:
        """The path of the checksums of the files that the running service has read. Without it, the service is restarted."""
        return f"/run/sloth/{self.name}.loaded"

    def steps(self, **values: str) -> list[Step]:
        """Write the unit file and ensure that the service runs with the current files."""
        files = " ".join([self.path, *self.reads])
        note = f"/bin/sh -c 'mkdir -p /run/sloth && sha256sum {files} >{self.loaded}'"
        lines = [f"ExecStartPost={note}"] + ([f"ExecReload={note}"] if self.reload else [])
        content = self.texts.text(self.template or f"{self.name}.service", LOADED="\n".join(lines), **values)
        return [Put(path=self.path, content=content, mode=self.mode), self._run()]

    def current(self) -> str:
        """Return a shell condition that the service is running with the current files and binary."""
        return (
            f"systemctl is-active -q {self.name} && sha256sum -c --status {self.loaded} 2>/dev/null"
            f" && ! [ {self.binary} -nt {self.loaded} ]"
        )

    def _run(self) -> Do:
        """Start, restart or reload the service as needed; prints its last log lines if it fails."""
        start = self.restart or f"systemctl restart {self.name}"
        if self.reload:
            same_unit = f"grep -F {quote(self.path)} {self.loaded} 2>/dev/null | sha256sum -c --status"
            start = f"if systemctl is-active -q {self.name} && {same_unit}; then systemctl reload {self.name}; else {start}; fi"
        if self.when:
            start = f"if {self.when}; then {start}; fi"
        enabled = f"systemctl is-enabled -q {self.name} 2>/dev/null"
        current = f"{{ ! {{ {self.when}; }} || {{ {self.current()}; }}; }}" if self.when else self.current()
        why = f"journalctl -u {self.name} -n 15 --no-pager -o cat >&2"
        return Do(
            title=f"start {self.name}",
            unless=f"{enabled} && {current}",
            run=f"{build_enable_command(self.name)} && {{ {start}; }} || {{ {why}; false; }}",
            timeout=self.timeout,
            hint=f"journalctl -u {self.name} -n 50",
        )


def list_restarted_units(steps: Sequence[Step], changing: Collection[str]) -> list[str]:
    """Name the services among `steps` that restart if the steps with the titles in `changing` run.

    A dry run cannot detect these restarts, because a dry run writes no file, so each service still looks up to date.
    """
    names = []
    for step in steps:
        if not isinstance(step, Put) or not isinstance(step.content, str):
            continue
        for note, files, name in re.findall(r"^ExecStartPost=(.* sha256sum (.+) >/run/sloth/(.+)\.loaded')$", step.content, re.M):
            reloads = f"ExecReload={note}" in step.content
            causes = [step.title] if reloads else [f"start {name}", *(f"write {path}" for path in files.split())]
            if any(title in changing for title in causes):
                names.append(name)
    return names


def build_enable_command(name: str) -> str:
    """Shell command that enables a unit. It runs `daemon-reload`, a quarter of a second, only if systemd's copy is stale."""
    known = f"systemctl show -p NeedDaemonReload,LoadState {name} | sort | tr '\\n' ' '"
    reload = f'[ "$({known})" = "LoadState=loaded NeedDaemonReload=no " ] || systemctl daemon-reload'
    return f"{reload}; systemctl enable -q --no-reload {name}"
