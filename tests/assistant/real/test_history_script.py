"""The script that nodes run, and the one that reads its files, in a real shell with each awk that nodes have."""

import base64
import json
from pathlib import Path

import pytest

from sloth.analytics.parse_usage_history import DAY, ContainerDay
from sloth.node_setup.install_metrics_recorder import SCRIPT
from sloth.web.graphs import history_charts
from sloth.web.graphs.model import NoHistory
from tests import tools
from tests.assistant.node import MIB, START, Node

WEB = "web-5d8f7c9b6-x2x4z_shop_main-app"
COMPAT = Path(__file__).parents[2] / "compat"


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path)


def values(node, key, **more):
    return [value for _, value in node.read(**more).nodes["node"].series[key].points]


@pytest.mark.parametrize(("version", "awk"), [(2, "mawk"), (1, "mawk"), (2, "original-awk"), (1, "busybox-static")])
def test_samples_have_the_node_and_its_containers(tmp_path, version, awk):
    node = Node(tmp_path, version)
    (node.bin / "awk").symlink_to(next(tools.debian(awk).glob(f"**/bin/{awk.removesuffix('-static')}")))
    node.write("var/lib/rancher/k3s/server/db/etcd/member/snap/db", "x" * (MIB - 1))
    node.run_container(WEB, used=5000, peak=6000, cores=0.25)
    node.run_container("web-5d8f7c9b6-x2x4z_shop_proxy")
    node.write(f"var/log/containers/old_shop_ended-{'0' * 64}.log", "")
    for _ in range(3):
        done = node.sample()
        assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    history = node.read()
    series = history.nodes["node"].series
    assert {key: (each.points[-1][1], each.total) for key, each in series.items() if not key.startswith(("disk", "inodes"))} == {
        "cpu": (1, 2), "memory": (3_000_000 * 1024, 8_000_000 * 1024), "pressure:cpu": (1.5, 0), "pods": (1, 0), "etcd": (MIB, 0),
    }  # fmt: skip
    disk = series[f"disk:{history.nodes['node'].nodefs}"]
    assert len(disk.points) == 3 and 0 < disk.points[-1][1] <= disk.total
    assert sorted(history.containers)[0] == ContainerDay(20_000, "shop", WEB[:19], "main-app", 6000 * MIB, 4980 * MIB, 0.25, 0.25)
    assert len(history.containers) == 2


@pytest.mark.parametrize("awk", ["mawk", "original-awk", "busybox-static"])
def test_each_mounted_volume_of_a_claim_is_noted_once(tmp_path, awk):
    node = Node(tmp_path, shell=("unshare", "--map-root-user", "--mount", "sh"))
    (node.bin / "awk").symlink_to(next(tools.debian(awk).glob(f"**/bin/{awk.removesuffix('-static')}")))
    places = ("csi/pvc-1/mount", "csi/pvc-1/mount", "local-volume/ssd", "secret/token", "csi/unmounted/mount")
    paths = [f"var/lib/kubelet/pods/{uid}/volumes/kubernetes.io~{place}" for uid, place in enumerate(places)]
    for path in paths:
        (node.root / path).mkdir(parents=True)
    node.write("proc/mounts", "\n".join(f"/dev/sdb /{path} ext4 rw,relatime 0 0" for path in paths))
    mounted = [node.root / path for path in paths[:-1]]
    mount = "\n".join(f"mount -t tmpfs -o size=4m none '{path}'; head -c {MIB} /dev/zero >'{path}/data'" for path in mounted)
    for _ in range(2):
        assert node.sample(before=mount).stderr == ""
    volumes = {key: series.total for key, series in node.read().nodes["node"].series.items() if key.startswith("volume:")}
    assert volumes == {"volume:pvc-1": 4 * MIB, "volume:ssd": 4 * MIB}
    assert values(node, "volume:pvc-1") == [MIB, MIB] and len(values(node, "memory")) == 2
    used, capacity = history_charts.draw_volume("hour", node.read_samples("volumes"), "pvc-1", 0).charts[0].lines
    assert (used.values[-3:], capacity.values[-1]) == ([None, MIB, MIB], 4 * MIB)


def test_a_day_keeps_peaks_and_the_95th_percentile_of_a_container_that_has_ended(node):
    for cores in (0, 2.0, 0.9, *[0.1] * 18):
        node.run_container(WEB, peak=400 if cores == 2 else 150, cores=cores)
        node.sample()
    node.end_container(WEB)
    for seconds in (300, DAY, 300):
        node.sample(seconds)
    assert node.read().containers == [ContainerDay(20_000, "shop", WEB[:19], "main-app", 400 * MIB, 80 * MIB, 0.9, 0.235)]
    assert values(node, "pods")[-1] == 0


def test_counters_are_not_compared_across_a_reboot(node):
    node.sample()
    node.sample()
    node.boot, node.uptime, node.busy = "second", 5000, 500_000
    node.sample()
    node.sample(cores=2)
    assert values(node, "cpu") == [1, 2]


def test_clock_jumps_lose_nothing_and_bend_no_rate(node):
    node.sample()
    for jump in (-START, START + 3650 * DAY, -3650 * DAY):
        node.now += jump
        node.sample()
    node.sample()
    assert [at - START for at, _ in node.read().nodes["node"].series["memory"].points] == [300, 1200, 1500]
    assert values(node, "cpu") == [1, 1]
    assert node.read(now=node.now + DAY).nodes["node"].series["cpu"].points[-1][0] == node.now + DAY, "by our clock"


@pytest.mark.parametrize("torn", [b"\n1728003900 memory=9", b"\0" * 290, b"\n\xff\xfe = ;", b"\n1728003950 memory=nan/x pods= ;"])
def test_a_torn_line_spoils_no_other(node, torn):
    node.sample()
    for name in ("nodes", "today"):
        with (node.folder / name).open("ab") as file:
            file.write(torn)
    node.sample()
    node.sample()
    assert set(values(node, "memory")) == {3_000_000 * 1024}
    assert len(values(node, "memory")) >= 2
    assert set(history_charts.draw_node("hour", node.read_samples("nodes"), "node").charts[1].lines[0].values) == {
        None,
        3_000_000 * 1024,
    }


def test_a_full_disk_leaves_the_history_as_it_was(node):
    node.run_container(WEB, peak=400)
    node.sample()
    before = node.read()
    assert node.sample(before="trap '' XFSZ; ulimit -f 0").returncode != 0
    assert node.read() == before
    node.run_container(WEB, peak=100)
    assert node.sample().returncode == 0
    assert (len(values(node, "memory")), node.read().containers[0].peak) == (2, 400 * MIB)


def test_files_are_bounded_and_old_samples_are_read_as_hourly_peaks(node):
    node.sample()
    line = "\n{} memory={}/9 " + "pad=1 " * 28 + ";"
    samples = "".join(line.format(START - 300 * ago, 7 if ago == 1000 else 1) for ago in range(10_300, 0, -1))
    (node.folder / "nodes").write_text(samples.rjust(2 * MIB - 10))
    (node.folder / "nodes.old").write_text("x" * 2 * MIB)
    node.sample()
    assert (node.folder / "nodes.old").stat().st_size == 2 * MIB - 10
    assert (node.folder / "nodes").stat().st_size < 1000
    kept = values(node, "memory")
    assert 1100 < len(kept) < 1150 and kept.count(7 * 1024) == 1
    assert len(values(node, "memory", seconds=1800)) == 4


@pytest.mark.parametrize(("version", "awk"), [(2, "mawk"), (1, "original-awk"), (2, "busybox-static")])
def test_pods_and_their_new_restarts_are_sampled(tmp_path, version, awk):
    """Names of logs: kubernetes, pkg/kubelet/kuberuntime/helpers.go."""
    node = Node(tmp_path, version)
    (node.bin / "awk").symlink_to(next(tools.debian(awk).glob(f"**/bin/{awk.removesuffix('-static')}")))
    for name in (WEB, f"{WEB}-proxy", "other_shop-2_app"):
        node.run_container(name, used=5020, cores=0.25)
    for attempt in (9, 11, 11):
        node.write(f"var/log/pods/shop_crasher_uid/app/{attempt}.log", "")
        assert node.sample(301).stderr == ""
    running = {WEB[:19]: (500, 10_000 * 1024, 1)}
    assert list(node.read_samples("pods", "shop").align("node"))[-4:] == [
        None,
        {WEB[:19]: (None, 10_000 * 1024, 1)},
        running,
        running,
    ]
    assert list(node.read_samples("pods", "shop", DAY, 3600).align("node"))[-2:] == [None, running]
    for samples in (node.read_samples("pods", "shop"), node.read_samples("nodes")):
        assert list(samples.list_restarts()) == [(node.now - 301, "node", "shop", "crasher", 2)]
    assert not list(node.read_samples("pods", "shop-2").list_restarts())


@pytest.mark.parametrize("release", ["cefce0f8", "c0d45f4c"])
def test_history_of_a_released_recorder_is_drawn_and_continued(node, tmp_path, release):
    disk = json.loads((COMPAT / release / "stored/disks/cp-1-fake-1/disk.json").read_text())
    script = tmp_path / "history"
    present = script.read_bytes()
    script.write_bytes(base64.b64decode(disk["files"][SCRIPT][0]))
    node.run_container(WEB, cores=0.25)
    for _ in range(3):
        node.sample()
    assert history_charts.draw_cluster("hour", node.read_samples("nodes"), 0).charts[0].lines[0].values[-3:] == [None, 1, 1]
    with pytest.raises(NoHistory, match="sloth up"):
        history_charts.draw_pods("hour", node.read_samples("pods", "shop"), bool, 0, named=True)
    script.write_bytes(present)
    node.sample()
    graphs = history_charts.draw_pods("hour", node.read_samples("pods", "shop"), bool, 0, named=True)
    assert graphs.charts[0].lines[0].values[-2:] == [None, 0.25]
