"""One cluster is built for all tests; each works on a copy."""

import shutil
from contextlib import contextmanager
from itertools import count

import pytest

from tests.degraded_cluster.maintenance import Rounds, serve_webhook
from tests.degraded_cluster.world import DegradedCluster, build


@pytest.fixture(scope="session")
def copy_world(tmp_path_factory):
    """`with copy_world() as world`: a healthy cluster that sloth uses."""
    root, numbers = tmp_path_factory.mktemp("degraded"), count()
    (root / "built").mkdir()
    with pytest.MonkeyPatch.context() as patch:
        built = build(root / "built", patch)

    @contextmanager
    def copy():
        directory = shutil.copytree(built, root / str(next(numbers)))
        with pytest.MonkeyPatch.context() as patch:
            world = DegradedCluster(directory).install(patch)
            try:
                yield world
            finally:
                world.api.close()
        shutil.rmtree(directory)

    return copy


@pytest.fixture
def world(copy_world):
    with copy_world() as made:
        yield made


@pytest.fixture
def rounds(world):
    with serve_webhook(world.monkeypatch) as webhook:
        yield Rounds(world, webhook)
