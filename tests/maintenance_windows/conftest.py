from contextlib import closing, contextmanager
from itertools import count

import pytest

from tests.maintenance_windows.faults import build_world, start_upkeep
from tests.maintenance_windows.stage import Stage, StagedCluster, StagedUpkeep
from tests.mirrored import newest


@pytest.fixture
def open_cluster(tmp_path, shape):
    """`with open_cluster() as rounds`: new toy machines below one real cluster, with an update and an open window."""
    newest("kube-scheduler")
    (tmp_path / "kube").mkdir()
    numbers = count()
    with closing(Stage(tmp_path / "kube", shape)) as stage:

        @contextmanager
        def open_one(updates="os"):
            with pytest.MonkeyPatch.context() as patch:
                world = build_world(tmp_path / str(next(numbers)), patch, shape, type("Day", (StagedCluster,), {"stage": stage}))
                with start_upkeep(world, updates, StagedUpkeep) as rounds:
                    rounds.published += 1
                    rounds.open_window()
                    rounds.steps.clear()
                    stage.evicted.clear()
                    yield rounds

        yield open_one
