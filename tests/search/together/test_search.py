"""Features that are used together lose nothing, tell the truth, and can always be brought back to health."""

import os
from functools import partial

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.mirrored import newest
from tests.search.together.actions import Action
from tests.search.together.machine import Together
from tests.search.together.scripts import Step, compare_with_terminal, draw_steps
from tests.search.together.shop import Shop

pytestmark = [pytest.mark.kube, pytest.mark.needs("openssl", "git")]


def do(verb, **more):
    return ("perform", Action(verb, **more))


# A state machine has no `@example`. A moment is a number of changes, or a part of the title that a failure prints.
PATHS = {
    "window beside a full pool and a full disk": [do("resize"), ("fill_disk", "work-1"), do("run_window")],
    "deploy during a review": [do("review"), do("deploy_from_pipeline"), do("merge")],
    "outdated secret": [do("rotate", who="bob"), do("deploy", is_stale=True), do("rotate", app="blog", is_stale=True)],
}


@pytest.fixture(scope="module")
def shop():
    newest("kube-scheduler")
    with Shop() as made:
        made.build()
        yield made


@pytest.mark.parametrize("name", PATHS)
def test_known_path(shop, name):
    machine = Together(shop)
    try:
        machine.begin(name)
        for step, *arguments in PATHS[name]:
            getattr(machine, step)(*arguments)
    finally:
        machine.teardown()


@pytest.mark.hypothesis
@pytest.mark.timeout(4 * 3600)
def test_random_sequences(shop):
    explore = bool(os.environ.get("SLOTH_EXPLORE"))
    limits = settings(
        max_examples=50 if explore else 2,
        stateful_step_count=7 if explore else 5,
        phases=[Phase.generate],  # a sequence takes a minute, and is short enough to read
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(partial(Together, shop), settings=limits)


# Seed 9 has an outdated secret, an outdated checkout and an overlay without a name.
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("seed", range(12) if os.environ.get("SLOTH_EXPLORE") else [9])
def test_random_sequences_lose_no_more_in_a_script(shop, seed):
    compare_with_terminal(shop, draw_steps(seed))


def test_script_and_terminal_both_remove_what_the_operator_removes(shop):
    lost = compare_with_terminal(shop, [Step("delete_entry", "blog"), Step("remove_node", who="bob")])
    assert lost == {"application blog", "node work-2"}
