"""Which images lose their pin."""

from dataclasses import replace

import pytest

from sloth.contracts.artifact_install_steps import PINNED, RELEASED
from sloth.model.node_inspection_facts import Facts, Untouched
from sloth.model.saved_cluster_state import NodeRecord
from sloth.phases.hosts.disk_space import estimate_missing_artifact_size
from sloth.phases.hosts.unpin_images import UnpinImages
from tests.unit.distributions.kubeadm.clusters import KUBEADM, VERSION, cluster
from tests.unit.phases.driving import Driver

COVERS = ("sloth/phases/hosts/unpin_images.py", "sloth/phases/hosts/disk_space.py")

OLD, CURRENT = "registry.k8s.io/kube-proxy:v1.35.4", f"registry.k8s.io/kube-proxy:{VERSION}"
TRAEFIK, TWIN = "docker.io/library/traefik:v3.7.1", "docker.io/library/traefik@sha256:1"
ARCHIVE = "/var/lib/rancher/k3s/agent/images/traefik.tar"
NOTED = {"delivered": "/var/lib/sloth/artifacts/traefik.image"}
INSTALLED = {"addons": {"traefik": "v3.7.1"}}


def make(images, facts=None, record=None, kind=Facts):
    made = cluster()
    values = {f"pin.{ref}": f"sha256:1 io.cri-containerd.image=managed,{labels}" for ref, labels in images.items()}
    return replace(made, record=replace(made.record, **record or {}), facts={"control-1": kind(values=values | (facts or {}))})


def list_trips(made):
    driver = Driver(made.record)
    driver.follow(UnpinImages(KUBEADM).run(made))
    return driver.titles("control-1")


@pytest.mark.parametrize(
    ("images", "facts", "record", "steps"),
    [
        ({OLD: PINNED, CURRENT: PINNED}, {}, {}, [f"unpin {OLD}"]),
        ({OLD: RELEASED, CURRENT: PINNED}, {}, {}, []),
        ({CURRENT: RELEASED}, {}, {}, [f"pin {CURRENT}"]),
        ({OLD: f"{PINNED},sloth.dev/loaded=ab"}, {}, {}, []),
        ({OLD: PINNED}, {}, {"loaded_images": (OLD,)}, []),
        ({OLD: PINNED}, {}, {"upgrade": {"to": "v1.37.2"}}, []),
        ({OLD: PINNED}, {}, {"nodes": {"control-1": NodeRecord(missed={"upgrade": ""})}}, []),
        ({"example.com/own:1": PINNED, TRAEFIK: PINNED}, {"delivered": ARCHIVE}, {}, []),
        ({TRAEFIK: PINNED}, NOTED, {}, [f"unpin {TRAEFIK}"]),
        ({TRAEFIK: PINNED}, NOTED, INSTALLED, []),
        ({TRAEFIK: PINNED}, {f"archive.{ARCHIVE}": "stamped"}, INSTALLED, [f"record {ARCHIVE}"]),
        ({TRAEFIK: PINNED}, {f"archive.{ARCHIVE}": "noted"}, INSTALLED, []),
        (
            {TRAEFIK: PINNED, TWIN: PINNED},
            {f"archive.{ARCHIVE}": "noted"},
            {},
            [f"unpin {TWIN}", f"unpin {TRAEFIK}", f"remove {ARCHIVE}"],
        ),
    ],
)
def test_only_own_images_that_nothing_names_are_unpinned(images, facts, record, steps):
    assert list_trips(make(images, facts, record)) == ([steps] if steps else [])


def test_nothing_is_unpinned_outside_the_target_or_without_known_artifacts():
    made = make({OLD: PINNED})
    blank = replace(made.delivery, artifacts=tuple(replace(each, sha256="") for each in made.delivery.artifacts))
    assert list_trips(replace(made, delivery=blank)) == list_trips(make({OLD: PINNED}, kind=Untouched)) == []


@pytest.mark.parametrize(("ref", "arriving"), [(OLD, 1), (CURRENT, 0)])
def test_another_version_of_an_image_needs_room(ref, arriving):
    notes = " ".join(f"{each.name}.image" for each in cluster().delivery.artifacts)
    made = make({ref: PINNED}, {"delivered": notes, "kube.state": "joined"})
    assert estimate_missing_artifact_size(made.nodes[0], made) == arriving
