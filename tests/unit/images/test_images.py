"""`sloth images`: archives, and what is done with them on nodes."""

import gzip
import io
import json
import tarfile
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.errors import UsageError
from sloth.model.options import Options
from sloth.model.step import Ask, Do, Result, Upload
from sloth.operations.images import command
from sloth.operations.images.archive import Archive, archive, full_name
from sloth.operations.images.phases import List, Load, Remove, ctr_of
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster


def saved(path, **documents):
    with tarfile.open(path, "w") as tar:
        for name, document in documents.items():
            data = json.dumps(document).encode()
            entry = tarfile.TarInfo(f"{name}.json")
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return str(path)


@pytest.mark.parametrize(
    ("name", "full"),
    [
        ("shop", "docker.io/library/shop:latest"),
        ("shop:dev", "docker.io/library/shop:dev"),
        ("anna/shop:dev", "docker.io/anna/shop:dev"),
        ("localhost/shop", "localhost/shop:latest"),
        ("example.com:5000/shop:1", "example.com:5000/shop:1"),
    ],
)
def test_short_names_are_completed_as_docker_does(name, full):
    assert full_name(name) == full


def test_names_are_read_from_archives_of_docker_and_of_oci(tmp_path):
    docker = saved(tmp_path / "a.tar", manifest=[{"RepoTags": ["shop:dev", "shop:1"]}])
    with archive(docker) as found:
        assert found.names == ("docker.io/library/shop:dev", "docker.io/library/shop:1")
    notes = {"io.containerd.image.name": "example.com/shop:2"}
    with archive(saved(tmp_path / "b.tar", index={"manifests": [{"annotations": notes}]})) as found:
        assert found.names == ("example.com/shop:2",)


def test_an_image_of_the_engine_is_saved_first(tmp_path, monkeypatch):
    made = saved(tmp_path / "a.tar", manifest=[{"RepoTags": ["shop:dev"]}])
    program = tmp_path / "docker"
    program.write_text(f'#!/bin/sh\n[ "$4" = shop:dev ] || {{ echo "no such image" >&2; exit 1; }}\n/bin/cp {made} "$3"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with archive("shop:dev") as found:
        assert found.names == ("docker.io/library/shop:dev",)
    assert not found.path.exists()
    with pytest.raises(UsageError) as caught, archive("other"):
        pass
    assert (caught.value.code, caught.value.detail) == ("images/not-found", "no such image")
    program.unlink()
    with pytest.raises(UsageError) as caught, archive("shop:dev"):
        pass
    assert caught.value.code == "images/no-engine"


@pytest.mark.parametrize("content", [b"", b"text", None])
def test_what_is_no_archive_of_images_is_refused(tmp_path, content):
    path = tmp_path / "a.tar"
    saved(path, manifest=[{"RepoTags": None}]) if content is None else path.write_bytes(content)
    with pytest.raises(UsageError) as caught, archive(str(path)):
        pass
    assert caught.value.code == "images/not-an-archive"


def steps(script, *answers):
    """All steps of a script that gets these answers first, then good ones."""
    found, left = [], list(answers)
    try:
        step = next(script)
        while True:
            found.append(step)
            step = script.send(left.pop(0) if left else Result())
    except StopIteration:
        return found


def test_a_node_gets_only_the_archives_that_it_lacks(tmp_path):
    archives = [Archive(path=Path(saved(tmp_path / name, manifest=[name])), names=(name,)) for name in ("a", "b")]
    first, second, (upload, do) = steps(Load(distribution=KUBEADM, archives=archives)._script(), Result(), Result(exit=1))
    assert [type(step) for step in (first, second, upload, do)] == [Ask, Ask, Upload, Do]
    assert upload.source == str(tmp_path / "b")


def test_listing_and_removal():
    listed = List(distribution=KUBEADM)._script()
    next(listed)
    with pytest.raises(StopIteration) as end:
        listed.send(Result(out="x.org/a:1 application/x sha256:0 1MiB linux/amd64 sloth.dev/loaded=cc\n"))
    assert end.value.value == ["x.org/a:1"]
    assert Remove(distribution=KUBEADM, image="x.org/a:1").title


def test_a_distribution_without_containerd_is_told():
    with pytest.raises(UsageError) as caught:
        ctr_of(object.__new__(type("Other", (), {"name": "other"})))
    assert caught.value.code == "usage/not-able"


def test_an_image_that_no_node_has_is_not_removed(monkeypatch, tmp_path):
    monkeypatch.setattr(command, "_loaded", lambda options: ("demo", {"docker.io/library/shop:1": ["work-1"]}))
    with pytest.raises(UsageError) as caught:
        command.remove_image(Options(state_dir=tmp_path), "shop:2", ())
    assert (caught.value.code, caught.value.detail) == ("images/not-loaded", "loaded: docker.io/library/shop:1")


def test_an_image_is_not_sent_to_nodes_that_cannot_run_it(tmp_path):
    path = saved(tmp_path / "a.tar", manifest=[{"RepoTags": ["shop:dev"]}], config={"architecture": "arm64", "rootfs": {}})
    with archive(path) as found:
        load = Load(distribution=KUBEADM, archives=[replace(found, given="a.tar")])
    amd = replace(cluster(workers=1), facts={})
    name = amd.nodes[0].name
    mixed = replace(amd, record=amd.record.with_architectures({name: "arm64"}))
    for nodes, hint in ((amd, "docker build --platform linux/amd64 "), (mixed, f"sloth images load a.tar --node {name}")):
        with pytest.raises(UsageError, match="is for arm64 only") as caught:
            next(load.run(nodes))
        assert caught.value.hint.startswith(hint)
    assert list(next(replace(load, nodes=[name]).run(mixed)).scripts) == [name]


def test_name_without_tag_saves_only_latest(tmp_path, monkeypatch):
    made = saved(tmp_path / "a.tar", manifest=[{"RepoTags": ["localhost:5000/shop:latest"]}])
    (tmp_path / "docker").write_text(f'#!/bin/sh\n[ "$4" = localhost:5000/shop:latest ] && /bin/cp {made} "$3"\n')
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with archive("localhost:5000/shop") as found:
        assert found.names == ("localhost:5000/shop:latest",)


def test_truncated_compressed_archive_is_refused(tmp_path):
    whole = gzip.compress(Path(saved(tmp_path / "a.tar", manifest=[{"RepoTags": [str(n) for n in range(9999)]}])).read_bytes())
    (tmp_path / "a.tgz").write_bytes(whole[: len(whole) // 2])
    with pytest.raises(UsageError, match="not an image archive"), archive(str(tmp_path / "a.tgz")):
        pass
