"""After a refusal, only what the failed operation created for nodes without a server is deleted."""

from types import SimpleNamespace

import pytest

from sloth.clouds.capacity_refusals import Choice, with_refused_choices
from sloth.clouds.choose_node_image import Images
from sloth.errors import ConfigError, MachinesError
from sloth.model.cloud_plugin_types import Found, PriceList
from sloth.model.managed_cluster_types import Seen, SeenCluster, SeenPool
from sloth.model.saved_cluster_state import Record
from sloth.pulumi import assign_servers_to_stacks, manage_cloud_machines
from sloth.pulumi.clean_up_after_no_capacity import clean_up_refused_servers
from sloth.pulumi.managed_cluster import PulumiManagedService
from sloth.pulumi.node_placement import place_nodes
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.translate_progress_events import Change, Report
from tests.unit.clouds.toy import TOY, catalogue, pool, spec
from tests.unit.pulumi.test_machines import Run

COVERS = ("sloth/clouds/availability_errors.py", "sloth/clouds/choose_node_image.py")

FULL = MachinesError("cloud/capacity", "no capacity available", hint="sloth up")
VOLUMES = [{"name": "data", "size": "10Gi"}]
PLACEMENT = {"pool": "w", "role": "worker", "size": "small", "location": "north", "image": "img-7", "volumes": VOLUMES}


def clear(created, state, *, failed=None, existing=(), dependencies=()):
    """Return the error and what is deleted, after `w-1` was refused."""
    deleted = []
    resources = [*({"urn": name} for name in state), {"urn": "other", "dependencies": dependencies}]
    stack = SimpleNamespace(
        state=lambda: {"resources": resources}, destroy=deleted.extend, engine=SimpleNamespace(cloud="toy", faults=(), emit=repr)
    )
    plan = SimpleNamespace(servers=[assign_servers_to_stacks.build_server_plan(name, PLACEMENT, None) for name in ("w-1", "w-2")])
    found = [Found(kind="server", id=name, name=name, node=name) for name in existing]
    changes = {name: Change(token="toy", name=name, action="create", urn=name) for name in created}
    report = Report(changes=changes, failed={"w-1": "no capacity", **(failed or {})})
    task = SimpleNamespace(cloud=TOY, stack=stack, plan=plan, found=found)
    return clean_up_refused_servers(task, report, FULL, lambda: found), deleted


def test_new_volumes_of_nodes_without_a_server_go():
    error, deleted = clear(["w-1", "w-1-data", "w-2-data"], ["w-1-data", "w-2-data"])
    assert (error.refused, error.waiting, deleted) == (["w-1"], ["w-1", "w-2"], ["w-1-data", "w-2-data"])


def test_a_volume_of_an_earlier_run_stays():
    assert clear(["w-1"], ["w-1-data", "w-2-data"])[1] == []


def test_a_server_whose_answer_was_lost_keeps_its_place_and_volume():
    error, deleted = clear(["w-1", "w-2", "w-2-data"], ["w-2-data"], failed={"w-2": "unexpected EOF"})
    assert (error.waiting, deleted) == (["w-1"], [])


@pytest.mark.parametrize(("created", "existing"), [([], []), (["w-1"], ["w-1"])])
def test_a_server_that_was_there_before_is_never_deleted(created, existing):
    assert clear(created, ["w-1", "w-1-data"], existing=existing) == (FULL, [])


def test_nothing_goes_that_would_take_something_else_along():
    with pytest.raises(MachinesError) as caught:
        clear(["w-1"], ["w-1"], dependencies=["w-1"])
    assert "other depends on w-1" in caught.value.detail


@pytest.mark.parametrize(("state", "choice"), [([], ("small", "south")), ([{"urn": "w-1-data"}], ("big", "north"))])
def test_a_node_stays_in_its_stack_and_with_its_volume(state, choice, monkeypatch):
    monkeypatch.setattr(PulumiStack, "state", lambda stack: {"resources": state} if stack.name == "toy-2" else {})
    record = Record(cluster="demo").with_placements("toy", {"w-1": {**PLACEMENT, "stack": 2}})
    record = with_refused_choices(record, "toy", [Choice.of(PLACEMENT)])
    images = Images(TOY, spec(pool("w", volumes=VOLUMES), size=["small", "big"], location=["north", "south"]), {})
    placed = place_nodes(
        ["w-1"],
        {},
        {},
        images=images,
        catalogue=catalogue(),
        record=record,
        engine=SimpleNamespace(cloud="toy", find_prices=lambda wanted: PriceList()),
    )
    assert (placed["w-1"]["size"], placed["w-1"]["location"], placed["w-1"]["stack"]) == (*choice, 2)


def test_no_node_is_placed_at_a_cloud_with_an_obstacle(tmp_path, monkeypatch):
    monkeypatch.setattr(manage_cloud_machines, "query_cloud", lambda engine, question: question())
    run = Run(tmp_path)
    run.cloud.obstacle = lambda: "its API is gone"
    with pytest.raises(ConfigError) as caught:
        run.place("work-1")
    assert caught.value.code == "cloud/unusable"


@pytest.mark.parametrize(
    ("token", "name", "action"), [("Pool", "work1", "create"), ("Pool", "work2", "update"), ("Cluster", "c", "create")]
)
def test_a_managed_pool_or_cluster_that_existed_is_never_cleared(token, name, action):
    kinds = SimpleNamespace(pool_type="Pool", cluster_type="Cluster", inner_pool="system")
    service = SimpleNamespace(service=kinds, engine=lambda: SimpleNamespace(faults=()))
    report = Report(changes={name: Change(token=token, name=name, action=action)}, failed={name: "no capacity"})
    before = Seen(cluster=SeenCluster(version="1.35", pools=(SeenPool(name="work1"),)))
    assert PulumiManagedService._clean_up_refused_pools(service, report, before, FULL) is FULL
