"""Simulates the commands `upgrade`, `backup` and `certs rotate` for the demo, as `python -m sloth.demo.runs WORDS…`.

The module prints the events and the result that the real command would print. Drains run sloth's real code on the simulated
cluster, and all other steps only wait.
"""

from __future__ import annotations

import fcntl
import json
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, replace
from datetime import UTC, datetime
from typing import Any

from sloth.demo.shop_manifests import MACHINES, NEXT_VERSION
from sloth.errors import Interrupted, SlothError, StateError, UsageError
from sloth.files.data_and_cache_directories import data_dir
from sloth.kube import Client, Connection
from sloth.kube.wire import Object, Request
from sloth.model.progress_event_types import Event, Kind
from sloth.model.user_interaction import CONFIRMED
from sloth.phases import drain

_STEP_SECONDS = 0.8
_DRAIN_RULES = replace(drain.build_drain_rules(drain.DEFAULT_DRAIN_TIMEOUT), again=2)
_SERVERS = [machine.name for machine in MACHINES if machine.role == "control-plane"]
_WORKERS = [machine.name for machine in MACHINES if machine.role != "control-plane"]
_SNAPSHOT = ("take a snapshot of etcd", "add the cluster's keys", "encrypt the archive", "copy it off the node")


def _emit_event(kind: Kind, **fields: Any) -> None:
    sys.stderr.write(json.dumps(asdict(Event(kind=kind, **fields))) + "\n")


@contextmanager
def _report_phase(title: str) -> Iterator[None]:
    _emit_event("phase-started", title=title)
    yield
    _emit_event("phase-finished", title=title)


@contextmanager
def _simulate_step(node: str, title: str) -> Iterator[None]:
    _emit_event("script-started", node=node)
    _emit_event("step-started", node=node, title=title)
    time.sleep(_STEP_SECONDS)
    yield
    _emit_event("step-finished", node=node, title=title, changed=True)
    _emit_event("script-finished", node=node)


def _simulate_steps(node: str, *titles: str) -> None:
    for title in titles:
        with _simulate_step(node, title):
            pass


def _update_record(client: Client, **fields: Any) -> None:
    client.ask(Request("PATCH", "/demo/record", body=json.dumps(fields).encode()))


def _plan_upgrade(client: Client, record: Object) -> Object:
    findings = []
    for budget in client.list("poddisruptionbudgets", "*"):
        name = "{namespace}/{name}".format(**budget["metadata"])
        allowed = budget.get("status", {}).get("disruptionsAllowed", 0)
        text = f"{name} lets {allowed} of its pods go at a time"
        findings.append({"level": "warns" if allowed else "blocks", "check": "budgets", "text": text, "hint": ""})
    servers, workers = ([name for name in names if not _is_upgraded(client, name)] for names in (_SERVERS, _WORKERS))
    order = [] if record["running"] == NEXT_VERSION else [servers, *([worker] for worker in workers)]
    return {"from": record["running"], "to": NEXT_VERSION, "findings": findings, "order": order, "removed": []}


def _is_upgraded(client: Client, name: str) -> bool:
    node = client.get("nodes", name)
    return node["status"]["nodeInfo"]["kubeletVersion"] == NEXT_VERSION and not node["spec"].get("unschedulable")


def _upgrade_node(client: Client, name: str) -> None:
    if _is_upgraded(client, name):
        return
    if name in _SERVERS:
        _simulate_steps(name, "check the quorum of etcd", "upgrade etcd and the API server")
    else:
        with _simulate_step(name, "drain"):
            client.maintenance.drain_many([name], _DRAIN_RULES, lambda text: _emit_event("note", node=name, title=text))
    with _simulate_step(name, f"start kubelet {NEXT_VERSION}"):
        client.patch("nodes", name, {"status": {"nodeInfo": {"kubeletVersion": NEXT_VERSION}}}, subresource="status")
        client.patch("nodes", name, {"spec": {"unschedulable": None}})
    _simulate_steps(name, "wait until the node and its pods are healthy")


def _apply_upgrade(client: Client, record: Object) -> Object:
    with _report_phase("Check versions and workloads"):
        for name in (*_SERVERS, *_WORKERS):
            _emit_event("script-finished", node=name)
    if not record["under_way"]:
        _create_backup(client, record)
        _update_record(client, under_way=NEXT_VERSION)
    for title, names in (("Upgrade the control plane", _SERVERS), ("Upgrade workers", _WORKERS)):
        with _report_phase(title):
            for name in names:
                _upgrade_node(client, name)
    _update_record(client, running=NEXT_VERSION, under_way="")
    return {"to": NEXT_VERSION}


def _create_backup(client: Client, record: Object) -> Object:
    with _report_phase("Back up the control plane"):
        _simulate_steps(_SERVERS[0], *_SNAPSHOT)
    backup = client.ask(Request("POST", "/demo/backups"))
    return {"name": backup["name"], "archive_size": backup["size"]}


def _verify_backup(client: Client, record: Object) -> Object:
    backups = record["backups"]
    backup = next((backup for backup in backups if backup["name"] in sys.argv), backups[0])
    with _report_phase("Verify the backup"):
        _simulate_steps(_SERVERS[0], "decrypt the archive", "restore it into a scratch etcd", "count its keys")
    backup["verified"] = datetime.now(UTC).isoformat()
    _update_record(client, backups=backups)
    return {"name": backup["name"]}


def _rotate_certificates(client: Client, record: Object) -> Object:
    if not os.environ.get(CONFIRMED):
        question = "Renew the certificates? The API servers restart one at a time."
        raise UsageError("usage/no-terminal", "this needs a confirmation", detail=question, hint="confirm the run")
    with _report_phase("Renew the certificates"):
        for name in _SERVERS:
            _simulate_steps(name, "issue new certificates", "restart the API server")
    _update_record(client, certificate_days=365)
    return {}


_COMMANDS = {
    "upgrade plan": ("UpgradePlan", _plan_upgrade),
    "upgrade apply": ("Upgrade", _apply_upgrade),
    "backup create": ("Backup", _create_backup),
    "backup verify": ("Backup", _verify_backup),
    "certs rotate": ("Certificates", _rotate_certificates),
}


def _run_command() -> Object:
    kind, command = _COMMANDS[" ".join(sys.argv[1:3])]
    with (data_dir() / "demo.json").open() as file, Client(Connection(**json.load(file))) as client:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return {"kind": kind, "data": command(client, client.ask(Request("GET", "/demo/record")))}
        except BlockingIOError:
            raise StateError("state/locked", "another run works on demo", hint="wait until it ends") from None
        except KeyboardInterrupt:
            raise Interrupted("run/interrupted", "stopped", hint="continue the run") from None


if __name__ == "__main__":
    try:
        json.dump({**_run_command(), "ok": True, "errors": []}, sys.stdout)
    except SlothError as error:
        json.dump({"kind": "", "data": None, "ok": False, "errors": [error.as_dict()]}, sys.stdout)
        sys.exit(error.exit)
