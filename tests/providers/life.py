"""The life of a cluster, which is the same at every cloud and service. Its tests build on each other, in order."""

from collections.abc import Callable
from copy import deepcopy

import pytest

from tests.clouds import fakes
from tests.clouds.test_rights import policy
from tests.providers.bed import Bed, open_bed
from tests.providers.replacements import find_disagreements
from tests.providers.stand_in import StandIn

HERE = ["198.51.100.7/32"]


class Life:
    """Subclass it as `TestLife`. Tests of the subclass run before those whose names begin with `test_finally`."""

    name: str  # of the cloud or service, its fake and its page
    stand_in: type[StandIn]
    spec: dict  # has a pool `work`
    growth = 1  # nodes that are added to that pool
    lost: tuple[str, ...]  # logical names of resources that are imported
    changes: dict[str, Callable[[Bed], object]] = {
        "labels": lambda bed: bed.metadata.update(labels={"example.com/owner": "Ops"}),
        "access": lambda bed: bed.spec["access"].update(api=["198.51.100.0/24"]),
    }
    other_values: dict = {}  # see find_disagreements
    # Exceptions. Each needs its reason in a comment.
    disagreements: dict[str, str] = {}
    optional_rights: set[str] = set()  # that the provider tries, and does without
    unknown_inputs: set[str] = set()
    warnings: tuple[str, ...] = ()  # a part of each

    @classmethod
    def documented_rights(cls) -> Callable[[str], bool]:
        return policy(cls.name)

    @pytest.fixture(scope="class")
    @classmethod
    def bed(cls, tmp_path_factory):
        with open_bed(tmp_path_factory.mktemp(cls.name), cls.stand_in, cls.documented_rights()) as bed:
            bed.spec = deepcopy(cls.spec)
            yield bed

    def test_plan_creates_nothing(self, bed):
        done = bed.sloth("plan", code=None)
        assert not done.answer.get("errors"), done.text
        assert bed.api.inventory() == bed.initial_inventory

    def test_up_creates_the_cluster(self, bed):
        """It has no id yet, which saves the next test a cluster of its own."""
        bed.up_before_ids()
        assert bed.api.count_nodes() == count_nodes(bed)

    def test_a_cluster_from_before_ids_gets_one_without_a_replacement(self, bed):
        before = bed.api.inventory()
        assert not bed.cluster_id()
        bed.up()
        assert [difference for difference in bed.adapter.differences if difference.replaces] == []
        assert {operation for operation, _ in bed.adapter.changes} == {"update"}
        assert set(bed.api.inventory()) == set(before)
        assert bed.cluster_id() not in str(before)
        assert bed.cluster_id() in str(bed.api.inventory())

    def test_a_second_run_finds_no_difference(self, bed):
        bed.forget_notes()
        bed.up()
        assert bed.adapter.differences == []
        assert bed.adapter.changes == []

    def test_the_fake_replaces_what_the_provider_replaces(self, bed):
        resources = [resource for _, resource in sorted(bed.adapter.resources.items())]
        assert find_disagreements(bed.adapter, fakes.find(self.name)(), resources, self.other_values) == self.disagreements

    def test_a_pool_grows_and_shrinks(self, bed):
        bed.pool("work")["count"] += self.growth
        bed.up()
        assert bed.api.count_nodes() == count_nodes(bed)
        assert not bed.applied("delete")
        added = bed.applied("create")

        bed.pool("work")["count"] -= self.growth
        bed.up()
        assert bed.api.count_nodes() == count_nodes(bed)
        assert bed.applied("delete") == added

    def test_a_change_replaces_nothing(self, bed, change):
        before = bed.api.inventory()
        self.changes[change](bed)
        bed.up()
        assert bed.api.inventory() != before
        assert [difference for difference in bed.adapter.differences if difference.replaces] == []
        assert not bed.applied("delete") & bed.applied("create")

    def test_resources_that_the_state_lost_are_imported(self, bed):
        before = set(bed.api.inventory())
        bed.lose_state(*self.lost)
        bed.up()
        assert not bed.applied("create") & set(self.lost)
        assert not bed.applied("delete")
        assert set(bed.api.inventory()) == before

    def test_finally_down_leaves_the_account_as_it_was(self, bed):
        bed.sloth("down", "--yes")
        assert bed.applied("delete")
        assert bed.api.inventory() == bed.initial_inventory

    def test_finally_the_documented_rights_sufficed(self, bed):
        assert bed.api.refused <= self.optional_rights

    def test_finally_the_provider_took_every_input_without_a_warning(self, bed):
        assert bed.adapter.unknown_inputs <= self.unknown_inputs
        assert [text for text in bed.adapter.provider.warnings if not any(part in text for part in self.warnings)] == []


def count_nodes(bed: Bed) -> int:
    return sum(pool["count"] for pool in bed.spec["pools"])
