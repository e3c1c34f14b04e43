"""This checkout takes over a cluster of release 0.2.0 without loss, under realistic conditions. The tests build on each other."""

import json
import re
import shutil

import pytest

from tests.e2e.long.test_upgrade import NEW, OLD
from tests.kube.addons.helm import helm
from tests.realistic_lab.bucket import describe_released_policy
from tests.realistic_lab.files import CLAIM, Files
from tests.realistic_lab.lab import MB, realistic_lab
from tests.realistic_lab.line import MBIT

pytestmark = pytest.mark.timeout(7200)  # the first run builds the older Kubernetes
TWO_MINUTES = 120 * MBIT * MB // 8  # bytes on the operator's line
HOSTS, SPARES = ("a", "b"), ("new-a", "new-b")
CHART = {"name": "shop", "chart": "chart", "namespace": "shop"}
# A chart that is installed anew gets another password.
SECRET = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {password: {{ randAlpha 20 }}}\n"
PASSPHRASE = "SLOTH_EXPORT_PASSPHRASE='kept in the safe'"


def write_spec(lab, hosts, version):
    lab.write_spec(hosts, {}, kubernetes={"version": version}, addons=[CHART])


def read_data(lab):
    """Return what must never change: the volume's files, and the identity and password of the chart's Secret."""
    Files(lab).wait_for_pod()
    return Files(lab).describe(), lab.kubectl("get", "secret", "db", "-n", "shop", "-o", "jsonpath={.metadata.uid} {.data}")


def list_versions(lab):
    return lab.kubectl("get", "nodes", "-o", "jsonpath={..kubeletVersion}").split()


def list_backups_with_volume(lab):
    return set(re.findall(r"<Key>[^<]+/([^</]+)\.volume-", lab.bucket.request("")))


def back_up_by_schedule(lab):
    """Return the new backup's name."""
    lab.inside(lab.members[0], "systemctl is-active sloth-backup.timer")
    before = list_backups_with_volume(lab)
    lab.run_scheduled_backup()
    [name] = list_backups_with_volume(lab) - before
    return name


@pytest.fixture(scope="module")
def lab(bed):
    bed.sloth("mirror", "create", "--version", OLD)
    with realistic_lab(HOSTS + SPARES) as made:
        with made.laptop.line.lift_download_limit():
            made.laptop.type(f"sloth mirror create --version {OLD} && rm -f sloth.lock")
        shutil.copy(f"{helm()}/helm", made.laptop.programs)
        made.laptop.type("mkdir -p chart/templates")
        made.laptop.write("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n")
        made.laptop.write("chart/templates/secret.yaml", SECRET)
        yield made


@pytest.fixture(scope="module")
def data(lab):
    """Let the release create and export the cluster. Return its data."""
    released = lab.laptop.install_release("320f558d")
    assert "sloth 0.2.0" in lab.laptop.type(f"{released} --version")
    write_spec(lab, HOSTS, OLD)
    lab.laptop.type(f"{released} up --yes")
    policy = lab.laptop.type(f"{released} backup schedule --policy 2>/dev/null")
    assert json.loads(policy) == describe_released_policy(lab.name)
    Files(lab).deploy()
    Files(lab).fill(TWO_MINUTES)
    lab.laptop.type(f"{PASSPHRASE} {released} state export old.sloth")
    return read_data(lab)


@pytest.fixture(scope="module", autouse=True)
def old_backup(lab, data):
    return back_up_by_schedule(lab)


def test_up_keeps_volume_chart_and_schedule(lab, data):
    lab.laptop.type("sloth up --yes")
    assert (read_data(lab), list_versions(lab)) == (data, [OLD, OLD])
    lab.laptop.type("sloth plan --exit-code")
    back_up_by_schedule(lab)


def test_old_backup_is_restored_in_place(lab, data, old_backup):
    lab.kubectl("delete", "secret", "db", "-n", "shop")
    lab.laptop.type(f"sloth backup restore {old_backup} --yes")
    assert read_data(lab) == data
    Files(lab).run("rm part-aa")
    # A copy of 0.2.0 passes through the laptop. The last test sends it over the slow line.
    with lab.laptop.line.lift_download_limit(), lab.laptop.line.lift_upload_limit():
        lab.laptop.type(f"sloth volumes restore {CLAIM} --backup {old_backup} --yes")
    lab.laptop.type("sloth up --yes")
    assert read_data(lab) == data


def test_upgrade_keeps_volume_chart_and_schedule(lab, data):
    write_spec(lab, HOSTS, NEW)
    lab.laptop.type("sloth upgrade apply --yes")
    assert (read_data(lab), list_versions(lab)) == (data, [NEW, NEW])
    back_up_by_schedule(lab)


def test_old_export_and_old_backup_outlive_hosts_and_record(lab, data, old_backup):
    lab.destroy_hosts(*HOSTS)
    lab.laptop.type("rm -r .local/share/sloth chart sloth.yaml sloth.lock")
    lab.laptop.type(f"{PASSPHRASE} sloth state import old.sloth")
    assert lab.laptop.type("cat chart/templates/secret.yaml") == SECRET
    write_spec(lab, SPARES, OLD)
    lab.laptop.count_bytes_of(f"sloth backup restore {old_backup} --yes")
    assert read_data(lab) == data
