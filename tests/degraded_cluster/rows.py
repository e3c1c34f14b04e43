"""Every command of sloth: as a row of the table, or with the reason why it has none."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from tests.degraded_cluster import props
from tests.degraded_cluster.toy import NEW, OLD

WORKER_AWAY = ("worker off", "worker hangs", "worker stopped")
SERVER_AWAY = ("control plane off",)
AWAY = (*WORKER_AWAY, *SERVER_AWAY)


@dataclass(frozen=True)
class Row:
    """A command line. Where it names a node, that is one which answers."""

    line: str
    edit: tuple[str, str] = ("", "")  # of the spec, before the command: old and new text
    before: str = ""  # a command that runs while all is well
    refuses: Mapping[str, str] = field(default_factory=dict)  # situation -> code of the error
    then: str = ""  # catches the node up where `up` never does that work
    damage: Callable[[Any], None] = lambda _world: None  # gives the command something to repair
    arrange: Callable[[Any], None] = lambda _world: None  # gives it what it needs beside the cluster
    tidy: Callable[[Any], None] = lambda _world: None  # before the `up` that catches the node up
    ends_with: str = ""  # the error with which it names a node that is away, after its work


def forget_peer(world):
    """Leave work-2 with a mesh that differs from the record, as a new address does."""
    host = world.host("work-2")
    host.files.pop(f"{host.mesh.peers}/cp-3.conf")


def refuse(situations, code):
    return dict.fromkeys(situations, code)


MORE_WORKERS = ("provider: local, count: 2", "provider: local, count: 3")
OTHER_GREETING = ("text: hello", "text: hi")
READING = [
    Row("plan", MORE_WORKERS),
    *map(Row, ("status", "status --drift", "health", "metrics show", "nodes list", "certs check", "volumes list")),
    *map(Row, ("mesh status", "mesh check", "mesh export", "images list", "export ansible")),
    *map(Row, ("addons plan", "addons history hello", "upgrade plan", "recover --dry-run", "nodes update --dry-run")),
    *map(Row, ("scan", "support create", "forecast", "cost", "suggest", "ssh work-2 -- true", "tenants list")),
    Row("kubeconfig"),
    Row("kube get namespaces"),
    Row("tenants show team", before="tenants create team"),
]
CHANGING = [
    Row("up --yes", MORE_WORKERS),
    Row("up --yes --target work-3", MORE_WORKERS),
    Row(
        "reconcile", arrange=lambda world: props.add_repository(world)(*MORE_WORKERS), tidy=lambda world: world.repository.pull()
    ),
    Row("nodes add work --yes"),
    Row("nodes remove work-2 --yes"),
    # Outside the mesh, nothing would lead to it.
    Row("nodes replace work-2 --yes", refuses={"only nodes reach it": "connect/only-through-mesh"}),
    Row("nodes invite pi", arrange=props.add_home_host, tidy=props.remove_home_host),
    Row("nodes cordon work-2"),
    Row("nodes uncordon work-2", before="nodes cordon work-2"),
    Row("nodes drain work-2"),
    Row("nodes reboot work-2"),
    # etcd would lose its quorum while a second control plane restarts.
    Row("nodes reboot cp-2", refuses=refuse(SERVER_AWAY, "etcd/quorum")),
    Row("nodes update --yes", refuses=refuse(SERVER_AWAY, "update/blocked"), then="nodes update --yes"),
    Row("nodes update --yes --role worker", then="nodes update --yes --role worker"),
    Row("upgrade apply --yes", (OLD, NEW), refuses=refuse(SERVER_AWAY, "upgrade/blocked")),
    Row("certs rotate --yes", refuses=refuse(SERVER_AWAY, "certs/servers-absent")),
    Row("certs rotate --yes --mesh-keys", refuses=refuse(SERVER_AWAY, "certs/servers-absent")),
    # An API server without the new key could not read Secrets.
    Row("certs rotate --yes --encryption-key", refuses=refuse(SERVER_AWAY, "encryption/servers-absent")),
    # A node that lacks the new authority is locked out when the old one goes.
    Row(
        "certs rotate --yes --ca", refuses=refuse(WORKER_AWAY, "certs/nodes-absent") | refuse(SERVER_AWAY, "certs/servers-absent")
    ),
    Row("certs rotate --yes --service-account-key", refuses=refuse(SERVER_AWAY, "certs/servers-absent")),
    Row("certs rotate --yes --ssh-key"),
    Row("certs rotate --yes --join-tokens"),
    Row("certs rotate --yes --backup-key"),
    Row("nodes exec hostname"),
    Row("mesh client laptop"),
    Row("addons apply --yes", OTHER_GREETING),
    Row("addons remove hello --yes", ("  addons: [{name: hello, values: {text: hello}}]\n", "")),
    Row("images load new.tar"),
    Row("images remove example.com/old:1"),
    Row("backup create"),
    Row("backup verify"),
    Row("backup schedule", ("  pools:", '  backup: {schedule: "0 3 * * *", to: "file://BACKUPS"}\n  pools:')),
    Row("backup restore --yes"),
    Row("volumes reset default/orders", arrange=props.add_volumes),
    Row("volumes restore default/orders --yes", arrange=props.add_volume_backup),
    Row("volumes restore default/orders --into copy", arrange=props.add_volume_backup),
    Row(f"volumes adopt work-2:{props.STRAY} default/old", arrange=props.add_volumes),
    Row("recover --yes", damage=forget_peer, ends_with="recover/needs-decision"),
    Row("state refresh"),
    Row("stop"),
    Row("start"),
    Row("down --yes"),
    # Like `kube`, they take no lock, and only its holder changes a firewall.
    Row("kubeconfig --user jo", arrange=props.add_signer, refuses={"operator moved": "connect/unreachable"}),
    Row("tenants create team", refuses={"operator moved": "connect/unreachable"}),
    Row("tenants delete team --yes", before="tenants create team", refuses={"operator moved": "connect/unreachable"}),
]
ROWS = [*READING, *CHANGING]

WITHOUT_ROW = {
    "they work on files of this machine, or on the record": """
        init, validate, explain, doctor, unlock, outdated, config show, config schema, config migrate, providers list,
        providers show, state list, state show, state diff, state export, state import, state rollback, mirror create,
        mirror serve, addons list, addons show, addons outdated, audit verify, support open, autoscaler status, tenants storage,
        micro new, micro routes, micro run, micro install, micro token, micro generate service, micro generate handler,
        micro generate client, micro events list, micro events retry, micro events discard, propose, help, list
    """,
    "they ask only the API, as `kube create` does": "micro secret, app grant, app revoke, app restart",
    "they work on the place of backups": "backup list, backup show, backup prune, backup drill",
    "they serve or run the commands of other rows": "ui, ask, approve, mcp, metrics serve",
    "they run the flow of `addons apply`": "addons add, addons upgrade, addons rollback, app deploy, app rollback",
    "it runs `up`, `certs rotate` and `backup create`: test_offboard.py": "offboard",
    "it runs the checks of `status`": "app list",
    "they ask only the API, as `kube logs` and `kube exec` do": "app logs, app run, app exec, app psql",
    "it asks only the API, as `kube apply` does": "micro rollback",
    "they use nodes as `images load`, `images list` and `images remove` do": "micro deploy, micro undeploy, conformance",
    "it tells of silent nodes, and never fails for them: test_maintain.py": "maintain",
    "it has its own tests with silent nodes: tests/unit/autoscaler": "autoscaler serve",
    "it reads this machine's log, or that of the control planes that answer: tests/cli/test_api_log.py": "audit show",
}
