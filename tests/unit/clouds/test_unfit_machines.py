"""Images and sizes that can never join are refused before anything is billed."""

import json
from dataclasses import replace

import pytest

from sloth.clouds.choose_size_location_image import choose_placements, undersized_node_notes
from sloth.config.load import load
from sloth.config.rules.refuse_unsupported_os_images import is_unsupported_image
from sloth.errors import ConfigError
from sloth.model.cloud_plugin_types import Size
from tests.unit.clouds.toy import TOY, catalogue, pool, spec

COVERS = ("sloth/config/rules/refuse_unsupported_os_images.py",)

UNSUPPORTED = [
    "rocky-9", "rockylinux-9-x64", "linode/almalinux9", "centos-stream-10", "Fedora 41 x64", "cos-cloud/cos-stable",
    "137112412989:al2023-ami-*", "RedHat:RHEL:9-lvm", "linode/arch", "opensuse-15", "talos-v1.9", "debian-11", "linode/debian10",
    "ubuntu-20-04-x64", "ubuntu-os-cloud/ubuntu-2004-lts", "Canonical:0001-com-ubuntu-server-focal:20_04-lts",
]  # fmt: skip
POSSIBLE = [
    "debian-12", "linode/debian13", "ubuntu-22.04", "Ubuntu 26.04 LTS x64", "ubuntu-2404-lts", "2625", "ami-0a12023", "debian-2",
    "rocky-road", "alma-42/golden", "ubuntu-20241004", "debian-11-to-debian-12", "multi-arch-1", "oracle-19-on-debian",
]  # fmt: skip


def test_only_a_clear_name_is_refused():
    assert [name for name in UNSUPPORTED + POSSIBLE if is_unsupported_image(name)] == UNSUPPORTED


@pytest.mark.parametrize("on_pool", [True, False])
def test_the_spec_is_refused_once_for_each_field(tmp_path, on_pool):
    provider = {"size": "cx33", "location": "fsn1"}
    pools = [{"name": role, "role": role, "provider": "hcloud", "count": 1} for role in ("control-plane", "worker")]
    (pools[1] if on_pool else provider)["image"] = "rocky-9"
    head = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}}
    (tmp_path / "sloth.yaml").write_text(json.dumps({**head, "spec": {"providers": {"hcloud": provider}, "pools": pools}}))
    with pytest.raises(ConfigError) as caught:
        load([tmp_path / "sloth.yaml"])
    assert [problem.code for problem in caught.value.problems or [caught.value]] == ["config/unsupported-image"]


@pytest.mark.parametrize(
    ("distribution", "role", "sizes", "chosen", "note"),
    [
        ("kubeadm", "control-plane", ["one-cpu"], None, ""),
        ("kubeadm", "worker", ["one-cpu"], "one-cpu", ""),
        ("k3s", "control-plane", ["2gb"], "2gb", ""),
        ("rke2", "control-plane", ["2gb"], None, ""),
        ("rke2", "control-plane", ["2gb", "4gb"], "4gb", ""),
        ("rke2", "worker", ["2gb"], "2gb", "should have"),
        ("rke2", "control-plane", ["untold"], "untold", "only once its machines run"),
    ],
)
def test_a_new_node_gets_no_size_that_is_too_small(distribution, role, sizes, chosen, note):
    amounts = {"one-cpu": (1, 4096), "2gb": (2, 2048), "4gb": (2, 4096), "untold": (0, 0)}
    offer = replace(catalogue(), sizes={name: Size(name=name, cpus=cpus, memory=mib) for name, (cpus, mib) in amounts.items()})
    wanted = spec(replace(pool(count=1, size=sizes, location="north"), role=role))
    wanted = replace(wanted, kubernetes=replace(wanted.kubernetes, distribution=distribution))
    placements, problems = choose_placements(TOY, wanted, offer, ["work-1"], {})
    assert placements.get("work-1", {}).get("size") == chosen
    assert [problem.code for problem in problems] == ([] if chosen else ["cloud/too-small"])
    assert [note in line for line in undersized_node_notes(wanted, offer, placements)] == ([True] if note else [])
    assert choose_placements(TOY, wanted, offer, [], {"work-1": {"size": sizes[0], "location": "north"}}) == ({}, [])
