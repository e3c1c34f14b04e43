"""A real node gets another backup key. openssl judges what each key opens. The tests build on each other, in order."""

import base64
import json
import time
from types import SimpleNamespace

import pytest

from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.state_entries import get_current_keys
from sloth.state.backends import open_state_store
from tests.e2e.cluster import eventually
from tests.e2e.two_nodes.test_volumes import STORE
from tests.unit.backup.material import forge_backup, list_opened

pytestmark = pytest.mark.timeout(1500)
NODE = "control-1"
ROTATE = ("certs", "rotate", "--backup-key", "--yes")
PASSPHRASE = {"SLOTH_EXPORT_PASSPHRASE": "a passphrase for the export"}


def read_keys(bed):
    return get_current_keys(open_state_store("", bed.folder / "data", bed.name).load())


def write_rows(bed, text):
    bed.inside(NODE, f"echo {text} >{find_folder(bed)}/rows")
    bed.kubectl("create", "secret", "generic", text, "--from-literal", "password=secret")


def find_folder(bed):
    return bed.kubectl("get", "pv", "-o", "jsonpath={.items[0].spec.hostPath.path}{.items[0].spec.local.path}")


def fire_timer(bed, place):
    """A bind mount on the node stands for the disk of another machine."""
    bed.inside(NODE, "systemctl start sloth-backup.service")
    name = bed.inside(NODE, "cat /var/lib/sloth/backup/sent").split()[1]
    for file in bed.inside(NODE, f"cd {place} && ls {name}.*").split():
        (place / file).write_bytes(base64.b64decode(bed.inside(NODE, f"base64 {place}/{file}")))
    return name


@pytest.fixture(scope="module")
def shop(bed):
    place = bed.folder / "place"
    backup = {"to": f"file://{place}", "schedule": "0 0 29 2 *", "volumes": {}}
    bed.write(workers=0, extra=f"  artifacts: {{source: build}}\n  backup: {json.dumps(backup)}\n")
    bed.up()
    bed.inside(NODE, f"mkdir -p {place} && mount --bind {place} {place}")
    pause = bed.inside(NODE, "ctr -n k8s.io images ls -q | grep /pause:").splitlines()[0]
    bed.kubectl("apply", "-f", "-", stdin=STORE.replace("IMAGE", pause))
    bed.kubectl("rollout", "status", "deployment/orders", "--timeout=300s", timeout=310)
    write_rows(bed, "old")
    bed.inside(NODE, f"cp -a {OWN} /root/before")
    return SimpleNamespace(place=place, old=bed.json("backup", "create")["data"]["name"], leaked=read_keys(bed))


def test_old_key_opens_nothing_after_a_kill_and_a_rotation_amid_a_backup(bed, shop):
    bed.inside(NODE, "sed -i '1a sleep 600' /etc/sloth/backup/pack")  # a large volume
    bed.inside(NODE, "systemctl start --no-block sloth-backup.service")

    def is_copying():
        assert bed.inside(NODE, "ls /var/lib/sloth/backup/scheduled/work/volumes/members || true")

    eventually(is_copying)
    assert bed.killed_at("read the public backup key", *ROTATE).returncode == -9
    bed.sloth("unlock", code=None)
    assert "its backup timer encrypts with another key" in json.dumps(bed.json("health", code=None))
    done = bed.sloth(*ROTATE)
    print(done.stderr, done.stdout)
    assert bed.inside(NODE, "systemctl show --value -p MainPID sloth-backup.service") == "0"
    assert bed.inside(NODE, f"find {shop.place} -name '*.json'") == ""
    write_rows(bed, "new")
    shop.new = fire_timer(bed, shop.place)
    manual = bed.json("backup", "create")["data"]["name"]
    assert list_opened(shop.place, shop.leaked) == [shop.old] * 2
    assert list_opened(shop.place, read_keys(bed)) == [shop.new] * 2 + [manual] * 2
    assert "backup-not-scheduled" not in json.dumps(bed.json("health", code=None))
    assert bed.up()["changed"] == []


def check_old_key_is_refused(bed):
    """Give the node the files that it would have if it had been off during the rotation."""
    bed.inside(NODE, f"mv {OWN} /root/after && cp -a /root/before {OWN}")
    sent = bed.inside(NODE, "cat /var/lib/sloth/backup/sent")
    assert bed.inside(NODE, "systemctl start sloth-backup.service 2>/dev/null || echo failed") == "failed"
    assert "key of this node was replaced" in bed.inside(NODE, "journalctl --sync; journalctl -u sloth-backup -n 8")
    assert bed.inside(NODE, "cat /var/lib/sloth/backup/sent") == sent
    assert "backup-failed" in json.dumps(bed.json("health", code=None))
    bed.inside(NODE, f"rm -r {OWN} && mv /root/after {OWN}")


def test_old_key_makes_no_backup_on_the_node_and_none_that_counts_elsewhere(bed, shop):
    check_old_key_is_refused(bed)
    false = forge_backup(shop.place, shop.old, shop.leaked, int(time.time()))
    assert bed.json("backup", "verify")["data"]["name"] != false
    assert bed.json("backup", "restore", false, "--yes", code=15)["errors"][0]["code"] == "backup/untrusted"
    (shop.place / f"{false}.tar.gz.cms").unlink()


def test_old_and_new_backups_come_back_and_the_new_key_stays(bed, shop):
    current = read_keys(bed)
    for name, secrets in ((shop.old, ["old"]), (shop.new, ["new", "old"])):
        bed.sloth("backup", "verify", name)
        bed.sloth("backup", "restore", name, "--yes", "--allow-data-loss")
        bed.sloth("volumes", "restore", "default/orders", "--backup", name, "--yes", "--allow-data-loss")
        assert bed.kubectl("get", "secrets", "-o", "jsonpath={.items[*].metadata.name}").split() == secrets
        assert bed.inside(NODE, f"cat {find_folder(bed)}/rows") == secrets[0]
        check_old_key_is_refused(bed)
        assert fire_timer(bed, shop.place) in list_opened(shop.place, current)
    assert list_opened(shop.place, shop.leaked) == [shop.old] * 2


def test_new_export_drills_the_old_backup(bed, shop):
    elsewhere = {**PASSPHRASE, "SLOTH_DATA_DIR": str(bed.folder / "elsewhere")}
    bed.sloth("state", "export", "new.sloth", **PASSPHRASE)
    bed.sloth("stop")
    bed.sloth("state", "import", "new.sloth", **elsewhere)
    drilled = bed.json("backup", "drill", shop.old, **elsewhere)["data"]
    assert [(each["name"], each["state"]) for each in drilled["volumes"]] == [("default/orders", "passed")]
