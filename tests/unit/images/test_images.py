"""`sloth images`: archives, and what is done with them on nodes."""

import bz2
import gzip
import io
import json
import lzma
import subprocess
import tarfile
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.errors import UsageError
from sloth.model.node_step_types import Ask, Do, Result, Upload
from sloth.phases.hosts import copy_images_to_new_nodes
from sloth.runtime.images.load_list_remove_phases import List, Load, Remove, get_ctr_command
from sloth.runtime.images.read_archive import Archive, full_name, open_image_archive
from tests import tools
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
    with open_image_archive(docker) as found:
        assert found.names == ("docker.io/library/shop:dev", "docker.io/library/shop:1")
    notes = {"io.containerd.image.name": "example.com/shop:2"}
    with open_image_archive(saved(tmp_path / "b.tar", index={"manifests": [{"annotations": notes}]})) as found:
        assert found.names == ("example.com/shop:2",)


def test_an_image_of_the_engine_is_saved_first(tmp_path, monkeypatch):
    made = saved(tmp_path / "a.tar", manifest=[{"RepoTags": ["shop:dev"]}])
    program = tmp_path / "docker"
    program.write_text(f'#!/bin/sh\n[ "$4" = shop:dev ] || {{ echo "no such image" >&2; exit 1; }}\n/bin/cp {made} "$3"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with open_image_archive("shop:dev") as found:
        assert found.names == ("docker.io/library/shop:dev",)
    assert not found.path.exists()
    with pytest.raises(UsageError) as caught, open_image_archive("other"):
        pass
    assert (caught.value.code, caught.value.detail) == ("images/not-found", "no such image")
    program.unlink()
    with pytest.raises(UsageError) as caught, open_image_archive("shop:dev"):
        pass
    assert caught.value.code == "images/no-engine"


@pytest.mark.parametrize("content", [b"", b"text", None])
def test_what_is_no_archive_of_images_is_refused(tmp_path, content):
    path = tmp_path / "a.tar"
    saved(path, manifest=[{"RepoTags": None}]) if content is None else path.write_bytes(content)
    with pytest.raises(UsageError) as caught, open_image_archive(str(path)):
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
        get_ctr_command(object.__new__(type("Other", (), {"name": "other"})))
    assert caught.value.code == "usage/not-able"


def test_an_image_is_not_sent_to_nodes_that_cannot_run_it(tmp_path):
    path = saved(tmp_path / "a.tar", manifest=[{"RepoTags": ["shop:dev"]}], config={"architecture": "arm64", "rootfs": {}})
    with open_image_archive(path) as found:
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
    with open_image_archive("localhost:5000/shop") as found:
        assert found.names == ("localhost:5000/shop:latest",)


def test_truncated_compressed_archive_is_refused(tmp_path):
    whole = gzip.compress(Path(saved(tmp_path / "a.tar", manifest=[{"RepoTags": [str(n) for n in range(9999)]}])).read_bytes())
    (tmp_path / "a.tgz").write_bytes(whole[: len(whole) // 2])
    with pytest.raises(UsageError, match="not an image archive"), open_image_archive(str(tmp_path / "a.tgz")):
        pass


def oci_archive(path, name):
    """As podman, buildah and skopeo write it."""
    return saved(path, index={"manifests": [{"annotations": {"org.opencontainers.image.ref.name": name}}]}, blob=[1])


def read_member(found, name):
    with tarfile.open(found.path, "r:") as tar:
        return json.load(tar.extractfile(name))


def test_oci_archive_with_a_full_name_is_sent_as_it_is(tmp_path):
    with open_image_archive(oci_archive(tmp_path / "a.tar", "localhost/shop:dev")) as found:
        assert (found.names, found.path) == (("localhost/shop:dev",), tmp_path / "a.tar")


@pytest.mark.parametrize("name", ["shop:dev", "docker.io/shop:dev", "index.docker.io/library/shop:dev"])
def test_short_name_in_an_oci_archive_is_completed_for_the_kubelet(tmp_path, name):
    with open_image_archive(oci_archive(tmp_path / "a.tar", name)) as found:
        [image] = read_member(found, "index.json")["manifests"]
        assert found.names == (image["annotations"]["io.containerd.image.name"],) == ("docker.io/library/shop:dev",)
        assert read_member(found, "blob.json") == [1]


def test_tag_alone_is_no_name(tmp_path):
    with pytest.raises(UsageError, match="no image with a name"), open_image_archive(oci_archive(tmp_path / "a.tar", "latest")):
        pass


def test_oci_layout_folder(tmp_path):
    with tarfile.open(oci_archive(tmp_path / "a.tar", "localhost/shop:dev")) as tar:
        (tmp_path / "index.json").write_bytes(tar.extractfile("index.json").read())
    (tmp_path / "oci-layout").write_text("{}")
    (tmp_path / "blobs").mkdir()
    with open_image_archive(str(tmp_path)) as found:
        assert found.names == ("localhost/shop:dev",) and read_member(found, "oci-layout") == {}


def compress_zstd(data):
    program = tools.conda("zstd", "1.5.7") / "zstd"
    return subprocess.run([program], input=data, capture_output=True, check=True).stdout


@pytest.mark.parametrize("compress", [lzma.compress, bz2.compress, compress_zstd])
def test_compressed_archive_goes_to_nodes_as_a_plain_one(tmp_path, compress, monkeypatch):
    monkeypatch.setenv("PATH", str(tools.conda("zstd", "1.5.7")))
    plain = Path(oci_archive(tmp_path / "a.tar", "localhost/shop:dev")).read_bytes()
    (tmp_path / "packed").write_bytes(compress(plain))
    with open_image_archive(str(tmp_path / "packed")) as found:
        assert found.path.read_bytes() == plain
    (tmp_path / "packed").write_bytes(compress(plain)[:-20])
    with pytest.raises(UsageError, match="not an image archive"), open_image_archive(str(tmp_path / "packed")):
        pass


def test_failed_import_leaves_no_archive_on_the_node(tmp_path, monkeypatch):
    monkeypatch.setattr(copy_images_to_new_nodes, "_FOLDER", str(tmp_path))
    upload, step = copy_images_to_new_nodes.build_image_import_steps("false", "a.tar", "0" * 64, ["shop"])
    Path(upload.path).touch()
    assert subprocess.run(["sh", "-ec", step.run], check=False).returncode == 1
    assert not Path(upload.path).exists()
