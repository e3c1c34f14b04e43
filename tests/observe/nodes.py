"""Toy nodes that answer the question for their audit log with a real shell."""

import subprocess
from dataclasses import replace

from sloth.engine import shell
from tests.unit.commands.toy import Toy, ToyHost

PATH = "/var/log/toy/audit.log"


def keep_logs(monkeypatch, logs):
    """`logs`: node -> the file on this machine that is its log."""
    monkeypatch.setattr(Toy, "audit_log", lambda self, cluster: PATH, raising=False)
    run = ToyHost.run

    def answer(host, steps):
        if PATH not in getattr(steps[0], "run", ""):
            return run(host, steps)
        steps = [replace(steps[0], run=steps[0].run.replace(PATH, str(logs[host.name])))]
        return shell.parse_batch_output(
            steps, subprocess.run(["sh"], input=shell.render_batch(steps), capture_output=True, check=True).stdout
        )

    monkeypatch.setattr(ToyHost, "run", answer)
