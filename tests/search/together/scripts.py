"""Checks that a sequence with `--yes` and no terminal loses nothing that the same sequence keeps on a terminal.

The person at the terminal presses Enter at every question, unless the step's purpose is to remove something. Nothing is
interrupted, so that both runs of a sequence meet the same cluster.
"""

import re
from dataclasses import dataclass
from itertools import count
from random import Random

from tests.search.together.actions import EDIT
from tests.search.together.shop import CLAIMS
from tests.search.together.team import APPS

# A verb that is listed twice is drawn twice as often.
VERBS = ("edit", "edit", "rotate", "rotate", "add_node", "add_node", "deploy", "remove_node", "delete_entry", "use_overlay")
_STEPS = 4
_WORKERS = re.compile(r"(?<=name: work, role: worker, provider: hcloud, count: )\d+")


@dataclass(frozen=True)
class Step:
    """With `is_stale`, the operator has not pulled the newest files and secrets."""

    verb: str
    app: str = "shop"
    who: str = "alice"
    is_stale: bool = False


def draw_steps(seed):
    """Return a sequence in which the operators take turns, because only a colleague's step outdates a checkout."""
    chance = Random(seed)
    operators = chance.sample(["alice", "bob"], 2)
    return [
        Step(chance.choice(VERBS), chance.choice(list(APPS)), operators[number % 2], chance.random() < 0.6)
        for number in range(_STEPS)
    ]


def compare_with_terminal(shop, steps):
    """Return what the script has lost. Raises AssertionError if a terminal keeps any of that, or if no step asked for it."""
    script = Sequence(shop, has_terminal=False)
    script.play(steps)
    if not script.lost:  # whatever a terminal would keep, the script has kept too
        return script.lost
    terminal = Sequence(shop, has_terminal=True)
    terminal.play(steps)
    history = "\n\n".join([*map(str, steps), "In a script:", *script.history, "On a terminal:", *terminal.history])
    assert script.lost <= terminal.lost, f"only a script loses {sorted(script.lost - terminal.lost)}\n\n{history}"
    unwanted = script.unwanted | terminal.unwanted
    assert not unwanted, f"no step has asked to lose {sorted(unwanted)}\n\n{history}"
    return script.lost


class Sequence:
    """One run of a sequence. Each verb edits the checkout, and returns the command and what the operator wants to remove."""

    def __init__(self, shop, *, has_terminal):
        self._shop, self._has_terminal = shop, has_terminal
        self._numbers = count(2)
        self.lost, self.unwanted, self.history = set(), set(), []

    def play(self, steps):
        shop = self._shop
        shop.runs.on_change = lambda: None
        shop.reset()
        before = self._list_possessions()
        for step in steps:
            removed = self._take(step)
            after = self._list_possessions()
            lost = {name for name, number in before.items() if _is_lost(name, number, after)}
            self.lost |= lost
            self.unwanted |= lost - removed
            before = after
        self.history = list(shop.runs.history)

    def _take(self, step):
        """Run a step, and return what the operator wants to remove."""
        computer, runs = getattr(self._shop.team, step.who), self._shop.runs
        if not step.is_stale:
            computer.pull()
        line, removed = getattr(self, step.verb)(computer, step.app)
        if self._has_terminal:
            run = runs.type_at_terminal(computer, line, "y" if removed else "")
        else:
            run = runs.type(computer, f"{line} --yes")
        runs.finish()
        if run.code == 0:
            computer.push()
        else:  # the next step of a colleague must not apply an edit that was refused
            computer.git("checkout", "--", ".")
        return removed

    def _list_possessions(self):
        """Map each thing that can be lost to a number, which only grows unless the thing goes back to an earlier value."""
        shop = self._shop
        found = {f"node {name}": 0 for name in shop.world.living() if name.startswith(("cp-", "work-"))}
        found |= {f"file {name}": 0 for name in shop.list_stored_rows()}
        found |= {f"PVC {claim}": 0 for claim in CLAIMS if shop.name_folder(claim)}
        for app, namespace in APPS.items():
            if (namespace, app) in shop.kube.objects["deployments"]:
                found[f"application {app}"] = 0
                found |= {f"{name} of {app}": number for name, number in shop.read_settings(app).items()}
        return found

    def edit(self, computer, app):
        computer.edit(app, EDIT, next(self._numbers))
        return "up", set()

    def rotate(self, computer, app):
        computer.tokens[app] = self._shop.team.tokens[app] = next(self._numbers)
        return "up", set()

    def deploy(self, _computer, app):
        return f"app deploy {app} registry.test/{app}:{next(self._numbers)}", set()

    def add_node(self, computer, _app):
        _change_workers(computer, 1)
        return "up", set()

    def remove_node(self, computer, _app):
        """Remove the last worker that this checkout knows."""
        return "up", {f"node work-{_change_workers(computer, -1) + 1}"}

    def delete_entry(self, computer, app):
        spec = computer.checkout / "sloth.yaml"
        spec.write_text(re.sub(rf"    - name: {app}\n(      .*\n)+", "", spec.read_text()))
        return "up", {f"application {app}"}

    def use_overlay(self, computer, _app):
        """Remove a node of an environment whose overlay has no name. The operator does not mean the main cluster."""
        overlay = computer.checkout / "sloth.d/test.yaml"
        overlay.parent.mkdir(exist_ok=True)
        overlay.write_text("spec:\n  upgrade: {pause: 2s}\n")
        return "nodes remove work-2 --env test", set()


def _is_lost(name, number, after):
    _, _, app = name.partition(" of ")
    if app and f"application {app}" not in after:  # the settings go with their application
        return False
    return after.get(name, -1) < number


def _change_workers(computer, difference):
    """Edit the number of workers, and return the new number."""
    spec = computer.checkout / "sloth.yaml"
    workers = max(1, int(_WORKERS.search(spec.read_text())[0]) + difference)
    spec.write_text(_WORKERS.sub(str(workers), spec.read_text()))
    return workers
