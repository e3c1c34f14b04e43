"""A dry run asks nothing, names what would go and the refusal that would come, and changes nothing anywhere."""

import copy

import pytest

from tests.answers import answer_questions
from tests.cli.volumes.conftest import run_shell
from tests.unit.commands import restore_flow

COVERS = (
    "sloth/runtime/destructive_command_dry_run.py",
    "sloth/runtime/dry_run_until_first_change.py",
    "sloth/operations/backup/action_prune.py",
    "sloth/operations/backup/action_restore.py",
    "sloth/operations/backup/command_prune.py",
    "sloth/operations/backup/command_restore.py",
    "sloth/operations/volumes",
    "sloth/model/dry_run_report.py",
    "sloth/cluster/predict_volume_loss.py",
)

# The command, and words that its dry run must print.
LISTED = {
    "down": "PVC default/orders on work-1",
    "down --yes --allow-data-loss": "resources of shop will be deleted",
    "nodes remove work-1 --allow-data-loss": "work-1: delete",
    "nodes replace work-1 --allow-data-loss --yes": "work-1: delete",
    "nodes replace work-1 --keep-volumes": "These volumes are copied",
    "up --replace work-1 --allow-data-loss": "PVC default/orders from work-1",
    "nodes add work": "the spec is edited",
    "nodes drain work-1": "drain work-1",
    "nodes reboot work-1": "work-1: reboot",
    "backup restore": "Later changes are lost",
    "volumes restore default/orders": "moved aside",
    "volumes restore default/orders --into copy": "nothing is lost",
    "volumes reset default/orders --allow-data-loss": "PVC default/orders on work-1",
    "certs rotate --mesh-keys": "new WireGuard key",
    "certs rotate --ssh-key --yes": "new SSH key",
    "certs rotate --passphrase": "new passphrase",
    "tenants create team": "Namespace",
    "tenants delete old --yes": "Delete the tenant old",
}
REFUSED = ["nodes remove work-1", "nodes replace work-1 --yes", "up --replace work-1", "volumes reset default/orders"]


def look_everywhere(shop):
    """Return record, machines, the files of nodes, the API's objects, and this machine's files except logs."""
    world, client = shop.world, shop.storage.client
    for name in world.living():  # a toy host notes a node when it is first asked about it
        world.cordoned(world.host("cp-1"), name)
    files = [path for path in shop.folder.rglob("*") if path.is_file() and not {"logs", "disks"} & set(path.parts)]
    return {
        "record": world.state.load(),
        "machines": world.machines.survey(),
        "nodes": {name: copy.deepcopy((host.files, host.facts)) for name, host in world.living().items()},
        "api": {kind: client.list(kind, "*") for kind in ("nodes", "pv", "pvc", "pods", "namespaces")},
        "files": {path: path.read_bytes() for path in files},
    }


@pytest.fixture
def rehearse(shop, sloth, monkeypatch):
    shop.claim("orders")
    own = [(r"(du -sxk|at=.*; df -Pk) .*", run_shell), (r".*; grep -qF .*/authorized_keys", lambda *_: 1)]
    monkeypatch.setattr(restore_flow, "HANDLERS", [*own, *restore_flow.HANDLERS])
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda _options: shop.storage.client.connection)
    assert sloth("tenants", "create", "old").exit_code == 0
    assert sloth("backup", "create", "--volumes").exit_code == 0
    answer_questions(monkeypatch, pytest.fail)

    def run(line):
        before = look_everywhere(shop)
        done = sloth(*line.split(), "--dry-run")
        assert look_everywhere(shop) == before, line
        return done

    return run


def test_dry_runs_list_and_change_nothing(shop, rehearse):
    revision = shop.world.state.load().revision - 1
    for line, words in {**LISTED, f"state rollback {revision}": f"Restore revision {revision}"}.items():
        done = rehearse(line)
        assert (done.exit_code, words in done.stdout) == (0, True), f"{line}: {done.output}"
        assert "was rebooted" not in done.output
        assert done.stdout.endswith(f"nothing was changed\nnext: sloth {line}\n")
    shop.storage.client.cordon("cp-1")  # no node can take the claim
    for line in REFUSED:
        done = rehearse(line)
        assert done.exit_code == 0, done.output
        assert "PVC default/orders on work-1" in done.stdout and "refused (volumes/would-be-lost)" in done.stdout


def test_dry_run_meets_the_refusals_of_the_real_run(shop, rehearse, sloth):
    shop.storage.pod("bare", "orders", "work-1", managed=False)
    assert "pod default/bare on work-1" in rehearse("nodes drain work-1").stdout
    assert "refused (kube/would-be-lost)" in rehearse("nodes reboot work-1").stdout
    assert "error kube/would-be-lost" in rehearse("nodes remove work-1 --allow-data-loss").stderr
    shop.world.spec.write_text(shop.world.spec.read_text().replace("protect: false", "protect: true"))
    for line in ("down", "nodes remove work-1", "backup restore", "nodes reboot cp-1", "nodes drain work-9"):
        dry, real = rehearse(line), sloth(*line.split())
        assert dry.exit_code == real.exit_code != 0, line
    sloth("--version")  # or the fixture would type the last hint


def test_flag_answers_a_question_about_losses_after_printing_it(shop, rehearse, sloth):
    done = sloth("down", "--allow-data-loss")
    assert done.exit_code == 0 and "PVC default/orders on work-1" in done.stderr
    assert not shop.world.machines.survey()
