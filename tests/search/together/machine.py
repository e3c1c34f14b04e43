"""Combines the actions with interruptions, second actions and faults, and checks the invariants after each step."""

import re
import signal
import sys
from dataclasses import replace
from random import Random

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from tests.search.together.actions import VERBS, Action, Actions
from tests.search.together.hints import follow_hints
from tests.search.together.kube import BROKEN
from tests.search.together.shop import CLAIMS
from tests.search.together.team import APPS

OPERATORS = ("alice", "bob")
NEEDS_BACKUP_KEY = ("restore_database", "restore_cluster", "prune")  # which only Alice has
SIGNALS = {"kill": signal.SIGKILL, "ctrl-c": signal.SIGINT}
NODES = ("work-1", "work-2", "cp-1", "cp-2", "burst-1")


class Together(RuleBasedStateMachine):
    def __init__(self, shop):
        super().__init__()
        self.shop, self.runs, self.actions = shop, shop.runs, Actions(shop)
        self.chance = None
        self.owed = {}  # acknowledged file -> its PVC
        self.displaced = set()  # files that a restore may have moved aside
        self.floors = {}  # application and setting -> the acknowledged value
        self.half_switched = set()  # applications whose deploy was killed, or could not go back
        self.is_disturbed = False  # a node is lost, or an operation may be unfinished

    # Hypothesis would try many nearly equal sequences. A sequence takes a minute, so Hypothesis only draws its seed.
    @initialize(seed=st.integers(0, 2**32))
    def begin(self, seed):
        # Hypothesis also repeats seeds. The count changes only after a success, so a failure is replayed as it was.
        self.chance = Random(f"{seed} {self.shop.passed_sequences}")
        self.shop.reset()
        self.owed = {row: claim for claim in CLAIMS for row in self.shop.read_rows(claim)}
        self.floors = {(app, name): value for app in APPS for name, value in self.shop.read_settings(app).items()}
        self.runs.on_change = self.write_rows

    def teardown(self):
        try:
            if self.chance and sys.exc_info()[0] is None:
                self.check_recovery()
                self.shop.passed_sequences += 1
        finally:
            if self.chance and isinstance(sys.exc_info()[1], Exception):
                print(*self.runs.history, sep="\n\n")
            self.runs.stop()

    def write_rows(self):
        # A real database is copied through its own protocol, so its files never change under the reader.
        if not self.shop.job.is_running:
            self.owed |= self.shop.write_rows()

    @rule()
    def take_step(self):
        chance = self.chance
        action, other = (
            Action(chance.choice(VERBS), chance.choice(list(APPS)), chance.choice(OPERATORS), chance.random() < 0.4)
            for _ in range(2)
        )
        if (fault := chance.random()) < 0.15:
            (self.lose_node if fault < 0.08 else self.fill_disk)(chance.choice(NODES))
        moment = int(chance.random() * self.shop.change_counts.get(action.verb, 10))
        how = chance.choice(["alone", "alone", "overlap", "overlap", *SIGNALS])
        if how in SIGNALS:
            self.interrupt(action, how, moment)
        elif how == "overlap":
            self.overlap(action, other, moment)
        else:
            self.perform(action)

    def interrupt(self, action, how, moment):
        self.perform(action, moment, lambda run, _: self.runs.interrupt(run, SIGNALS[how]))

    def overlap(self, action, other, moment):
        action = _assign(action)
        other = replace(other, who=OPERATORS[action.who == "alice"])
        if other.verb in NEEDS_BACKUP_KEY and action.verb not in NEEDS_BACKUP_KEY:
            action, other = replace(action, who="bob"), replace(other, who="alice")

        def start_other(started):
            if second := self.actions.start(other):
                started.append(second)
            return second and second.run

        self.perform(action, moment, lambda run, started: self.runs.pause_for(run, lambda: start_other(started)))

    def fill_disk(self, node):
        if node in self.shop.world.living():
            self.runs.history.append(f"The disk of {node} is nearly full.")
            self.shop.full.add(self.shop.disk(node))

    def lose_node(self, node):
        machines = self.shop.world
        if node not in machines.living() or not all(map(machines.is_on, machines.living())):
            return  # two lost control-plane nodes need a restore by hand
        self.runs.history.append(f"{node} is lost.")
        with machines.lock:
            machines.dead.add(next(each.id for each in machines.machines.survey() if each.name == node))
            machines.tick("lost")
        stored = self.shop.list_stored_rows()
        self.owed = {row: claim for row, claim in self.owed.items() if row in stored}
        self.shop.kube.evict_from_dead_nodes()
        self.is_disturbed = True
        self.runs.finish()

    def perform(self, action, moment=None, disturb=None):
        """Run an action. `disturb(run, started)` is called before the change whose number or title is `moment`."""
        started, moments = [], [moment]

        def at_change(run, title):
            number = next(run.changes)
            if moments and (moment in title if isinstance(moment, str) else moment == number):
                moments.clear()
                self.runs.history.append(f"`{run.title}` is disturbed before: {title[:150]}")
                disturb(run, started)

        self.write_rows()
        if first := self.actions.start(_assign(action), at_change):
            started.insert(0, first)
            self.runs.finish()
            if first.run.code == 0:
                self.shop.change_counts[action.verb] = next(first.run.changes)
            self.let_minutes_pass()
            self.account(started)
            self.check_all()

    def let_minutes_pass(self):
        """Locks expire, and a node that has ordered its own reboot comes back for the next maintenance run."""
        self.shop.pass_minute()
        if node := self.shop.upkeep.own_reboot:
            self.shop.upkeep.own_reboot = ""
            self.shop.upkeep.boot(self.shop.world.host(node))
            self.run_maintenance()

    def run_maintenance(self):
        self.shop.age_maintenance()
        self.runs.start_on_server("maintain")
        self.runs.finish()

    def account(self, started):
        """Note what the actions have acknowledged or given up."""
        acknowledged = {}
        for each in started:
            run = each.run
            each.then()
            assert run.starved_seconds < 60, f"`{run.title}` waits for a node that its own lock keeps away"
            if each.must_succeed and len(started) == 1 and not (run.signal or self.is_disturbed):
                assert run.code == 0 and each.has_worked(), f"`{run.title}` has failed without a cause"
            for key, value in each.sets.items() if run.code == 0 else ():
                if key[1] == "token" and f"--put-back {key[0]}/TOKEN" in run.output:
                    continue  # the cluster has kept its newer value
                assert len(started) > 1 or self.shop.read_settings(key[0])[key[1]] == value, f"`{run.title}` has not set {key}"
                acknowledged[key] = min(value, acknowledged.get(key, value))
            if run.code == 0:
                self.half_switched -= set(each.switches)
        self.floors |= {key: max(value, self.floors[key]) for key, value in acknowledged.items()}
        for each in started:
            if each.run.signal == signal.SIGKILL or (each.run.code and self.is_disturbed):
                self.half_switched |= set(each.switches)
            self.floors |= dict.fromkeys(each.gives_up, 0)
            self.displaced |= {row for row, claim in self.owed.items() if {claim, "*"} & set(each.displaces)}
            self.is_disturbed |= bool(each.run.signal or each.displaces or (len(started) > 1 and each.run.code))

    def check_all(self):
        self.check_rows()
        if not self.shop.has_api():
            return
        for (app, name), floor in self.floors.items():
            assert self.shop.read_settings(app)[name] >= floor, f"the acknowledged {name} {floor} of {app} is lost"
        for app in APPS.keys() - self.half_switched:
            self.check_one_version(app)
        self.check_status()

    def check_rows(self):
        missing = self.owed.keys() - self.shop.list_stored_rows().keys()
        assert not missing, f"acknowledged files are on no disk: { {row: self.owed[row] for row in missing} }"
        for claim in CLAIMS:
            wanted = {row for row, owner in self.owed.items() if owner == claim} - self.displaced
            seen = self.shop.read_rows(claim)
            assert seen is None or wanted <= seen, f"{claim} is in use without the acknowledged files {wanted - seen}"

    def check_one_version(self, app):
        versions = self.shop.list_versions(app)
        assert len(versions) == 1 and BROKEN not in min(versions), f"{app} has the versions {versions}"

    def check_status(self):
        before = {app: self.shop.judge_site(app) for app in APPS}
        self.shop.team.monitor.pull()
        status = self.shop.ask_status(self.shop.team.monitor)
        verdicts = {each["name"]: each["severity"] for each in status["applications"]}
        for app, truth in before.items():
            if truth != self.shop.judge_site(app):
                continue
            if truth == "down" or len(self.shop.list_versions(app)) > 1:
                assert verdicts[app] != "healthy" and not status["healthy"], f"status calls {app} healthy"
            elif truth == "works":
                assert verdicts[app] in ("healthy", "warning"), f"{app} works, but status says {verdicts[app]}"

    def check_recovery(self):
        """End the faults, and type what sloth advises until the cluster is healthy and the plan is empty."""
        self.runs.history.append("The faults end.")
        self.shop.full.clear()
        follow_hints(self.shop, self.type_hint, self.run_maintenance)
        self.half_switched.clear()
        self.check_all()
        assert [self.shop.judge_site(app) for app in APPS] == ["works"] * len(APPS)
        assert self.shop.api.list("resourcequotas", "team"), "the tenant has lost its quota"

    def type_hint(self, line):
        folders = self.shop.list_stored_rows()
        claims = {self.shop.name_folder(claim): claim for claim in CLAIMS}
        run = self.shop.type(self.shop.team.alice, line)
        self.shop.team.alice.take_advised_version(run.output)
        self.shop.team.alice.push()
        assert run.starved_seconds < 60, f"`{run.title}` waits for a node that its own lock keeps away"
        if "--allow-data-loss" in line:
            words = set(re.findall(r"[\w./-]+", run.output)) | set(re.findall(r"[\w.-]+", run.output))
            named = {row for row, places in folders.items() if any({each, claims.get(each)} & words for each in places)}
            self.owed = {row: claim for row, claim in self.owed.items() if row not in named}
        if " restore" in line:
            self.displaced |= set(self.owed)
        if re.match("backup restore|app rollback", line):
            self.floors = {key: floor * (key[1] == "token" and "rollback" in line) for key, floor in self.floors.items()}
        self.let_minutes_pass()
        self.check_rows()
        return run


def _assign(action):
    return replace(action, who="alice") if action.verb in NEEDS_BACKUP_KEY else action
