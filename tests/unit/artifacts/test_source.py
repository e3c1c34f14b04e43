import json
import os
import signal
import subprocess
import sys
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.artifacts import write_oci_archive
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source import debian_layer, go_builder
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.artifacts.build_progress import BuildProgress
from sloth.artifacts.disk_full import explain_full_disk
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Need
from tests.tools import require

ROOT = Path(__file__).resolve().parents[3]
A = Need(
    name="a", version="v1", kind="binary", path="/usr/local/bin/a", source="one", package="x.io/one/cmd/a", ldflags="-s -w -X v=1"
)
B = replace(A, name="b", path="/usr/local/bin/b", package="x.io/one/cmd/b")
SERVER = Need(
    name="etcd",
    version="3.6",
    source_version="v3.7",
    kind="image",
    path="/usr/local/bin/etcd",
    ref="r.io/etcd:{version}",
    source="two",
    package="x.io/two/server/v3",
    tags="no_btrfs",
)


@pytest.fixture
def builder(store, sources, events):
    return GoBuilder(store, sources, events.append)


def test_one_build_for_each_module_and_set_of_flags(builder, go):
    found = builder.build([A, SERVER, B])
    assert [artifact.name for artifact, _ in found] == ["a", "etcd", "b"]
    first, second = go.calls("build")
    assert first[0][-2:] == ["x.io/one/cmd/a", "x.io/one/cmd/b"]
    assert "-ldflags=-s -w -X v=1" in first[0]
    assert "-trimpath" in first[0]
    assert first[1].endswith("/source/one")
    assert "-tags=no_btrfs" in second[0]
    assert found[0][1].path.read_text() == "program x.io/one/cmd/a go1.26.8"
    assert found[0][0].origin == "source"


def test_a_second_run_builds_nothing(builder, go):
    first = builder.build([A, B, SERVER])
    before = len(go.calls("build"))
    assert builder.build([A, B, SERVER]) == first
    assert len(go.calls("build")) == before
    assert len(go.calls("list")) == before


def test_only_what_is_missing_is_built(builder, go):
    builder.build([A])
    builder.build([A, B])
    assert [call[0][-1] for call in go.calls("build")] == ["x.io/one/cmd/a", "x.io/one/cmd/b"]
    assert "x.io/one/cmd/a" not in go.calls("build")[1][0]


@pytest.mark.parametrize(
    "change",
    [
        lambda go, sources: go.set(version="go1.27.0"),
        lambda go, sources: (sources / "one/go.sum").write_text("other"),
        lambda go, sources: (sources / "one/main.go").write_text("package main"),
    ],
)
def test_every_part_of_the_recipe_counts(builder, go, sources, change):
    builder.build([A])
    change(go, sources)
    builder.build([A])
    assert len(go.calls("build")) == 2


def test_flags_and_tags_are_of_the_recipe_too(builder):
    recipes = {builder.recipe(need) for need in (A, B, replace(A, tags="x"), replace(A, ldflags="-s"), replace(A, path="/x"))}
    assert len(recipes) == 5


def test_the_build_keeps_go_honest(builder, go, monkeypatch):
    monkeypatch.setenv("GOFLAGS", "-mod=mod -insecure")
    monkeypatch.setenv("GOSUMDB", "off")
    monkeypatch.setenv("GOINSECURE", "*")
    builder.build([A])
    env = go.calls("build")[0][2]
    assert env == {
        "CGO_ENABLED": "0", "GOTOOLCHAIN": "local", "GOFLAGS": "-mod=readonly -buildvcs=false", "GOOS": "linux",
        "GOARCH": "amd64", "GOSUMDB": "sum.golang.org", "GOINSECURE": None,
    }  # fmt: skip


def test_an_image_carries_the_version_it_was_built_from(builder, go):
    ((artifact, blob),) = builder.build([SERVER])
    assert artifact.ref == "r.io/etcd:v3.7"
    assert artifact.file == "etcd/v3.7/linux-amd64/etcd.tar"
    with tarfile.open(blob.path) as tar:
        assert "oci-layout" in tar.getnames()


def test_an_image_can_consist_of_packages_alone(builder, monkeypatch):
    monkeypatch.setattr(
        debian_layer,
        "write_layer",
        lambda target, packages, *, arch: write_oci_archive.write_layer(target, {"sh": Path(__file__)}),
    )
    need = Need(name="busybox", version="1.37.0", kind="image", ref="x.org/busybox:{version}", packages=("busybox-static",))
    [(artifact, blob)] = builder.build([need])
    assert artifact.ref == "x.org/busybox:1.37.0"
    with tarfile.open(blob.path) as archive:
        [manifest] = json.load(archive.extractfile("manifest.json"))
    assert manifest["RepoTags"] == ["x.org/busybox:1.37.0"]


def test_an_image_over_packages_of_debian_is_made_of_them_once(builder, go, events, monkeypatch, store):
    made = []

    def write_layer(target, packages, *, arch):
        made.append((list(packages), arch))
        write_oci_archive.write_layer(target, {"usr/sbin/nft": Path(__file__)})

    monkeypatch.setattr(debian_layer, "write_layer", write_layer)
    need = replace(SERVER, packages=("nftables",))
    ((_, blob),) = builder.build([need])
    assert builder.build([need])[0][1] == blob
    assert made == [(["nftables"], "amd64")]
    assert [event.title for event in events if event.kind == "machine"] == ["unpack Debian's nftables", "pack r.io/etcd:v3.7"]
    go.set(version="go1.27.0")
    assert builder.build([need])[0][1] != blob  # another program over the same layer
    assert len(made) == 1
    with tarfile.open(blob.path) as tar:
        assert len([name for name in tar.getnames() if name.startswith("blobs/")]) == 4


def test_without_go(builder, no_go):
    with pytest.raises(MachinesError) as caught:
        builder.build([A, SERVER])
    assert caught.value.code == "artifacts/go-missing"
    assert "Go 1.26.0 or newer" in caught.value.summary


def test_with_an_old_go(builder, go):
    go.set(version="go1.25.9")
    with pytest.raises(MachinesError) as caught:
        builder.build([A])
    assert caught.value.code == "artifacts/go-too-old"
    assert "is go1.25.9" in caught.value.summary


def test_with_a_broken_go(builder, go):
    go.set(env=2)
    with pytest.raises(MachinesError) as caught:
        builder.build([A])
    assert caught.value.code == "artifacts/go-broken"


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("x.go:3: undefined: y", "--debug"),
        ("dial tcp: lookup proxy", "GOPROXY"),
        ("compile: signal: killed", "GOMAXPROCS=1"),
    ],
)
def test_a_failed_build_shows_what_go_said_and_leaves_nothing(builder, go, tmp_path, text, hint):
    go.set(fail=text)
    with pytest.raises(MachinesError) as caught:
        builder.build([A])
    assert caught.value.code == "artifacts/build-failed"
    assert "cannot build one v1" in caught.value.summary
    assert caught.value.detail == text  # not the names of what was compiled
    assert hint in caught.value.hint
    assert not [path for path in (tmp_path / "cache/blobs").rglob("*") if path.is_file()]
    assert list((tmp_path / "cache/tmp").iterdir()) == []


def test_a_full_disk_is_called_so_whoever_meets_it(builder, go, monkeypatch, tmp_path):
    go.set(fail="link: write /tmp/a.out: no space left on device")
    with pytest.raises(MachinesError) as caught:
        builder.build([A])
    assert (caught.value.code, "df -h" in caught.value.hint) == ("artifacts/disk-full", True)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    (tmp_path / "bin").mkdir()
    apt = tmp_path / "bin/apt-get"
    apt.write_text('#!/bin/sh\necho "E: You don\'t have enough free space in /x/archives/." >&2; exit 100\n')
    apt.chmod(0o755)
    with pytest.raises(MachinesError) as caught:
        debian_layer.write_layer(tmp_path / "layer", ["nftables"])
    assert caught.value.code == "artifacts/disk-full"
    with pytest.raises(MachinesError) as caught, explain_full_disk(), open("/dev/full", "w") as stream:
        stream.write("x")
    assert caught.value.code == "artifacts/disk-full"


def test_a_failed_look_at_the_packages(builder, go):
    go.set(list=1)
    with pytest.raises(MachinesError) as caught:
        builder.build([A])
    assert caught.value.code == "artifacts/build-failed"
    assert go.calls("build") == []


@pytest.mark.parametrize("need", [replace(A, source=""), replace(A, source="absent")])
def test_no_recipe(builder, go, need):
    with pytest.raises(MachinesError) as caught:
        builder.build([need])
    assert caught.value.code == "artifacts/no-recipe"


def test_a_killed_build_is_restarted_and_leaves_no_half_file(sources, go, tmp_path):
    go.set(sleep=60)
    code = (
        "import sys; from pathlib import Path; sys.path.insert(0, sys.argv[1])\n"
        "from sloth.artifacts.build_from_source.go_builder import GoBuilder; from sloth.artifacts.blob_store import Store\n"
        "from tests.unit.artifacts.test_source import A\n"
        "GoBuilder(Store(Path(sys.argv[2])), Path(sys.argv[3]), lambda event: None).build([A])"
    )
    child = subprocess.Popen([sys.executable, "-c", code, str(ROOT), str(tmp_path / "cache"), str(sources)])
    deadline = time.monotonic() + 60
    while not list((tmp_path / "cache").glob("tmp/*/a")) and time.monotonic() < deadline:
        time.sleep(0.05)
    child.send_signal(signal.SIGKILL)
    child.wait()
    assert not [path for path in (tmp_path / "cache/blobs").rglob("*") if path.is_file()]
    go.set()
    ((_, blob),) = GoBuilder(Store(tmp_path / "cache"), sources, lambda event: None).build([A])
    assert blob.path.read_text().startswith("program")
    assert list((tmp_path / "cache/tmp").iterdir()) == []


def test_an_interrupted_build_ends_go(store, sources, go, monkeypatch):
    monkeypatch.setattr("sloth.artifacts.build_progress._REPORT_INTERVAL", 0)
    go.set(sleep=60)

    def interrupt(event):
        if event.kind == "progress" and ": os" in event.detail:
            raise KeyboardInterrupt

    began = time.monotonic()
    with pytest.raises(KeyboardInterrupt):
        GoBuilder(store, sources, interrupt).build([A])
    assert time.monotonic() - began < 30


def test_one_bar_shows_all_builds_and_ends_full(builder, go, events):
    builder.build([A, SERVER])
    bars = [event for event in events if event.kind == "progress"]
    assert {event.title for event in bars} == {"build from source"}
    assert [event.done for event in bars] == sorted(event.done for event in bars)
    assert bars[-1].done == bars[-1].total > 0
    assert bars[0].done == 0


@pytest.mark.parametrize("absent", [True, False])
def test_the_first_word_is_how_long_it_takes_and_why(builder, go, events, sources, absent, monkeypatch):
    """Whether modules are here (what is in Go's cache is known then) or not (then by what was measured)."""
    monkeypatch.setattr("sloth.artifacts.build_progress.count_cpu_cores", lambda: 2)
    (sources / "costs.json").write_text('{"one": 960}')
    go.set(absent=absent)
    builder.build([A], "it is cold outside: ")
    first = events[0]
    assert first.kind == "note"
    assert first.title.startswith("it is cold outside: building from source with go1.26.8 takes about ")
    assert ("about 10 minutes on" in first.title) is absent


def test_what_go_has_compiled_before_a_kill_is_not_expected_again(builder, go, events, monkeypatch):
    monkeypatch.setattr("sloth.artifacts.build_from_source.run_one_go_build._SECONDS_PER_BYTE", 1.0)
    totals = []
    for stale in (["fmt", "os", A.package], [A.package]):
        go.set(stale=stale)
        events.clear()
        with pytest.raises(MachinesError):
            builder.build([A, replace(A, package="x.io/one/cmd/c", source="absent")])
        builder.build([replace(A, ldflags=str(stale))])
        totals.append([event.total for event in events if event.kind == "progress"][-1])
    assert totals[0] > 2 * totals[1]


def test_a_second_run_waits_for_the_first_says_so_and_builds_nothing(store, sources, go, events):
    other = GoBuilder(store, sources, events.append)
    with ThreadPoolExecutor() as pool:
        with store.alone("build"):
            waiting = pool.submit(other.build, [A])
            while not events:
                time.sleep(0.01)
            key = go_builder._hash_cache_key(other.recipe(go_builder._as_binary_need(A)), "go1.26.8")
            store.remember(key, store.put([b"built by the first"]))
        ((_, blob),) = waiting.result()
    assert "waiting" in events[0].title
    assert blob.path.read_text() == "built by the first"
    assert go.calls("build") == []


def test_work_beside_the_compiler_is_done_and_its_failure_ends_the_build(store, sources, go):
    done = []
    GoBuilder(store, sources, lambda event: None, meanwhile=[lambda: done.append(1)]).build([A])
    assert done == [1]
    go.set(sleep=60)
    began = time.monotonic()
    with pytest.raises(ZeroDivisionError):
        GoBuilder(store, sources, lambda event: None, meanwhile=[lambda: 1 / 0]).build([B])
    assert time.monotonic() - began < 30


def at(bar, passed, monkeypatch):
    monkeypatch.setattr(time, "monotonic", lambda: 1000.0 + passed)
    return bar


def test_estimates_come_from_what_was_measured_then_from_the_pace(monkeypatch):
    said = []
    monkeypatch.setattr("sloth.artifacts.build_progress.count_cpu_cores", lambda: 2)
    monkeypatch.setattr(time, "monotonic", lambda: 1000.0)
    bar = BuildProgress(said.append, 960, 1.0)
    bar.report("x")
    assert said[-1].detail == "x, about 10 minutes left"
    at(bar, 240, monkeypatch).add(192, "y")  # half as quick as expected
    assert said[-1].detail == "y, about 16 minutes left"
    at(bar, 240.1, monkeypatch).add(1, "z")  # not twice within half a second
    assert len(said) == 2


def test_a_real_build_of_pause(store, tmp_path):
    """The module folder of the product itself, by the real toolchain: a static program that ends on SIGTERM."""
    require("go")
    sources = ROOT / "distributions/kubeadm/source"
    need = Need(name="pause", version="3", kind="binary", source="pause", package="sloth.dev/source/pause")
    ((_, blob),) = GoBuilder(store, sources, lambda event: None).build([need])
    assert b"interpreter" not in subprocess.run(["file", str(blob.path)], capture_output=True, check=False).stdout
    running = subprocess.Popen([str(blob.path)])
    time.sleep(0.3)
    os.kill(running.pid, signal.SIGTERM)
    assert running.wait(10) == 0
