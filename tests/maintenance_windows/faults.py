"""Toy clusters of four shapes whose hosts get updates, and the faults that a window must survive."""

import re
from contextlib import closing, contextmanager

from sloth.engine.run_kubernetes_api_requests import ApiRequests
from sloth.engine.shell import has_failed
from sloth.errors import KubernetesError
from sloth.model.node_step_types import Result
from sloth.node_setup import state_copy
from tests.degraded_cluster import toy
from tests.degraded_cluster import world as degraded
from tests.degraded_cluster.maintenance import Rounds, serve_webhook
from tests.unit.commands.toy_update import override

SHAPES = {"one server": (1, 0), "one worker": (1, 1), "three nodes": (3, 0), "three and two": (3, 2)}


class Upkeep(Rounds):
    """Rounds on hosts whose `facts` count the updates that they `have`, and the one that they have `booted`."""

    def __init__(self, world, webhook):
        super().__init__(world, webhook)
        self.published = 0
        self.steps = []  # (title, node) of the window's work
        self.fault = None  # a step, and whether its effect happens before the error
        self.broken = set()  # hosts whose apt fails
        self.node = "cp-1"  # that does the rounds
        self.own_reboot = ""
        self._intercept()

    def equip(self, host):
        super().equip(host)
        override(host, r"command timeout .*updates\.state.*", self._list_updates)
        override(host, r"# What the scripts .*systemd-run .*", self._install)
        override(host, r"toy upgrade (\S+)", lambda host, _: host.facts.update(upgraded=True))

    def run(self, count=1):
        """Return the messages of so many rounds. A node whose own round has ordered its reboot does that after the round."""
        messages = []
        for _ in range(count):
            messages += super().run(1, self.node)
            if self.own_reboot:
                self.boot(self.world.host(self.own_reboot))
                self.own_reboot = ""
        return messages

    def boot(self, host):
        host.facts.update(boots=host.facts.get("boots", 0) + 1, booted=host.facts.get("have", 0))
        if host.facts.get("never boots"):
            self.world.off.add(host.name)

    def count_behind(self):
        """Return how many updates the oldest host lacks."""
        return self.published - min(host.facts.get("booted", 0) for host in self.world.living().values())

    def list_cordoned(self):
        return sorted(name for name, node in self.world.shared["nodes"].items() if node["unschedulable"])

    def _list_updates(self, host, _match):
        have = host.facts.get("have", 0)
        reboot, packages = "kernel" * (have > host.facts.get("booted", 0)), "linux" * (have < self.published)
        return f"updates.reboot={reboot}\nupdates.packages={packages}\nupdates.state=read"

    def _install(self, host, _match):
        if host.name in self.broken:
            return 100
        host.facts["have"] = self.published
        return None

    def _reboot(self, host, match):
        if not toy._may_stop(host):
            return 9
        self.reboots.append((host.name, int(match[1])))
        if int(match[1]) > 1:
            self.own_reboot = host.name
        else:
            self.boot(host)
        return None

    def _take_fault(self, title, node):
        """Note the step. Return None if it works, else whether it has its effect."""
        self.steps.append((title, node))
        if not self.fault or self.fault[0] != (title, node):
            return None
        (_, has_effect), self.fault = self.fault, None
        return has_effect

    def _intercept(self):
        run_steps, carry_out = degraded.Transport._run, ApiRequests.carry_out

        def run(transport, login, session, steps):
            if steps and steps[0].title == state_copy.TITLE:  # it travels with the first batch
                return [*run_steps(transport, login, session, steps[:1]), *run(transport, login, session, steps[1:])]
            for number, step in enumerate(steps):
                if (has_effect := self._take_fault(step.title, login.node)) is not None:
                    done = run_steps(transport, login, session, steps[: number + has_effect])
                    if any(map(has_failed, steps[:number], done)):
                        return done
                    result = Result(exit=124 if has_effect else 1, err="a passing fault")
                    rest = [] if has_failed(step, result) else run(transport, login, session, steps[number + 1 :])
                    return [*done[:number], result, *rest]
            return run_steps(transport, login, session, steps) if steps else []

        def request(requests, order, *more):
            has_effect = self._take_fault(order.title, order.node)
            answer = None if has_effect is False else carry_out(requests, order, *more)
            if has_effect is not None:
                raise KubernetesError("kube/unreachable", "a passing fault", hint="sloth status")
            return answer

        self.world.monkeypatch.setattr(degraded.Transport, "_run", run)
        self.world.monkeypatch.setattr(ApiRequests, "carry_out", request)


def build_world(directory, monkeypatch, shape, kind=degraded.DegradedCluster):
    control, workers = SHAPES[shape]
    directory.mkdir(exist_ok=True)
    monkeypatch.setattr(degraded, "AT_HOME", "")
    world = kind(directory, control=control).install(monkeypatch)
    line = "    - {name: work, role: worker, provider: local, count: 2}\n"
    world.edit(line, line.replace("2", str(workers)) if workers else "")
    world.must("up")
    return world


@contextmanager
def start_upkeep(world, updates="os", kind=Upkeep):
    """Yield the rounds of a cluster with a window and repairs."""
    with serve_webhook(world.monkeypatch) as webhook, closing(world.api):
        rounds = kind(world, webhook)
        if "patches" in updates:
            world.edit(toy.OLD, '"1.36"')
        rounds.apply(f'maintenance: {{window: "{rounds.window}", updates: [{updates}]}}', "selfHeal: [services]")
        yield rounds


def list_distinct(steps, nodes):
    """Return the first step of each kind for each of these nodes, and for all others together."""
    kinds = {}
    for title, node in steps:
        named = [name for name in nodes if name in title] or ([node] if node in nodes and not re.search(r"\w-\d", title) else [])
        kinds.setdefault((re.sub(r"\w+-\d|\d+", "", title), tuple(named)), (title, node))
    return list(kinds.values())
