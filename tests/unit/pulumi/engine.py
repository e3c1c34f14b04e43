"""A stack without an engine: a state and a cloud that can be cut off between any two calls."""

from __future__ import annotations

from types import SimpleNamespace as Some

from sloth.errors import MachinesError
from sloth.model.cloud_plugin_types import CloudPlan, Found, ServerPlan
from sloth.model.secret import Secret
from sloth.pulumi.translate_progress_events import Change, Report, ResourceReading
from tests.unit.clouds.toy import ToyCloud

SERVER, NETWORK = "toy:index/server:Server", "toy:index/network:Network"


class Cut(BaseException):
    """The run ends here: SIGKILL."""


class Declared:
    """What `settle` gives to the engine: a program, as data."""

    def __init__(self, cloud, plan, answers, *, shared=None, adopt=None, still=None, off=(), adjustments=None):
        self.off = off
        self.plan, self.answers, self.shared, self.adopt = plan, answers, shared, adopt or {}
        self.still = still or (lambda name: False)

    def tokens(self):
        """Logical name -> token."""
        own = {} if self.shared is not None else {"network": NETWORK}
        return {**own, **{server.name: SERVER for server in self.plan.servers}}


class World:
    """The cloud: what there is, and how often each was made."""

    def __init__(self):
        self.ids = {}  # logical name -> id
        self.births = []
        self.off = set()  # servers that somebody has switched off
        self.hidden = set()  # what a test's own survey tells

    def found(self):
        """A survey."""
        return [
            Found(
                kind="server" if name != "network" else "network",
                id=ident,
                name=f"shop-{name}",
                node=name if name != "network" else "",
                token=SERVER if name != "network" else NETWORK,
            )
            for name, ident in self.ids.items()
            if name not in self.hidden
        ]


class Stack:
    """Takes the place of PulumiStack; what is not defined here may not be called."""

    def __init__(self, folder, world, name="toy"):
        self.name, self.world = name, world
        self.said = []
        self.failure = Report()
        self.engine = Some(
            before_change=lambda: None,
            work=folder,
            project="sloth-shop",
            command=Some(version="3.0.0"),
            emit=self.said.append,
            sweep=self.sweep,
        )
        self.locks = {}  # stack -> whose dead lock lies there
        self.state = set()
        self.loose = set()  # taken over, and the state does not know yet what they depend on
        self.pending = set()  # created at the cloud, unknown to the state
        self.odd = {}  # logical name -> "update" or "replace": what the next preview finds to differ
        self.calls = []
        self.totals = []  # how many changes each `up` was told to expect
        self.cut_at = (-1, False)  # number of the call, and whether it was carried out
        self.half = False  # the creates of the cut call happen at the cloud only

    def sweep(self, stack):
        return [self.locks.pop(stack)] if stack in self.locks else []

    def _call(self, word, work):
        self.calls.append(word)
        if self.cut_at == (len(self.calls) - 1, False):
            raise Cut
        answer = work()
        if self.cut_at == (len(self.calls) - 1, True):
            raise Cut
        return answer

    def preview(self, program, *, refresh=False):
        return self._call("preview", lambda: self._refreshed(program) if refresh else self._report(program))

    def _refreshed(self, program):
        deleted = (self.state & set(self.world.births)) - set(self.world.ids)
        self.state -= deleted
        report = self._report(program)
        self.state |= deleted
        report.readings = {name: ResourceReading(token=SERVER, name=name, id=name, live=None, stale=True) for name in deleted}
        return report

    def up(self, program, *, total=0):
        self.totals.append(total)
        return self._call("up", lambda: self._up(program))

    def refresh(self, urns):
        assert not set(urns) & set(self.world.ids), "user-data would stand in the state in plain"
        if urns:
            self._call("refresh", lambda: self.state.difference_update(urns))

    def seen_off(self, names, starts):
        assert set(starts) == {SERVER}
        self.odd |= dict.fromkeys(names, "update")

    def resources(self):
        tokens = {name: NETWORK if name == "network" else SERVER for name in self.state}
        return [{"type": token, "urn": name, "id": self.world.ids.get(name, "gone")} for name, token in tokens.items()]

    def absent(self, cloud, ids):
        return {key for key, ident in ids.items() if ident not in self.world.ids.values()}

    def take_over(self, cloud, ids):
        return self._call("import", lambda: self._take(ids))

    def forget_pending(self):
        return self._call("forget", self._forget)

    def _report(self, program):
        wanted = program.tokens()
        actions = {name: "create" for name in wanted if name not in self.state}
        actions |= {name: "delete" for name in self.state if name not in wanted}
        odd = {name: how for name, how in self.odd.items() if not program.still(name)}
        actions |= {name: how for name, how in odd.items() if name in self.state and name in wanted}
        report = Report(kept={name for name in self.state if name not in actions})
        for name, action in sorted(actions.items()):
            token = wanted.get(name, SERVER)
            report.changes[name] = Change(token=token, name=name, action=action, causes=("size",), urn=name)
        return report

    def _up(self, program):
        report = self._report(program)
        report.pending = bool(self.pending)  # told by what changes something only
        self.world.off -= set(program.off)
        for change in report.changes.values():
            self._change(change, program)
            self.odd.pop(change.name, None)
        self.loose.clear()
        if program.shared is None:
            program.answers.shared["network"] = self.world.ids.get("network", "gone")
        return report

    def _change(self, change, program):
        name = change.name
        assert not program.adopt, "user-data would stand in the state in plain"
        if change.action == "delete":
            self.world.ids.pop(name, None)
        assert change.action != "replace", "a replacement was let through"
        if change.action == "create":
            if name in self.world.ids:
                raise MachinesError("cloud/conflict", f"{name} exists already", hint="sloth up")
            self.world.births.append(name)
            self.world.ids[name] = f"{name}#{len(self.world.births)}"
            if self.half:
                self.pending.add(name)
                raise Cut
        (self.state.discard if change.action == "delete" else self.state.add)(name)

    def _take(self, ids):
        for (_, name), ident in ids.items():
            assert self.world.ids[name] == ident and name not in self.state
        self.state |= {name for _, name in ids}
        self.loose |= {name for _, name in ids}

    def _forget(self):
        count = len(self.pending)
        self.pending.clear()
        return count


def plan(*names, data="#cloud-config"):
    """A plan of these servers."""
    servers = [
        ServerPlan(
            name=name,
            pool="work",
            role="worker",
            size="small",
            location="north",
            image="img-7",
            user_data=Secret(data, known=False),
        )
        for name in names
    ]
    return CloudPlan(cluster="shop", network="10.0.0.0/16", options={}, servers=tuple(servers))


CLOUD = ToyCloud()


class Stacks:
    """Takes the place of PulumiStack's class: one Stack for each name, kept between runs. Deletions can be refused."""

    def __init__(self, folder, world):
        self.folder, self.world = folder, world
        self.known = {}
        self.order = []  # (word, stack)
        self.refusals = []  # error codes of the next deletions
        self.hurdles = []  # and of the next changes

    def __call__(self, engine, name):
        if name not in self.known:
            self.known[name] = Destroyable(self, name)
        return self.known[name]


class Destroyable(Stack):
    def __init__(self, stacks, name):
        super().__init__(stacks.folder, stacks.world, name)
        self._stacks = stacks

    def _call(self, word, work):
        self._stacks.order.append((word, self.name))
        return super()._call(word, work)

    def take_over(self, cloud, ids, sealed=None):
        if self.name != "toy-strays":
            return super().take_over(cloud, ids)
        return self._call("adopt", lambda: self.state.update(ids.values()))

    def take_back(self, tokens):
        if tokens:
            self._stacks.order.append(("take back", self.name))

    def _up(self, program):
        if self._stacks.hurdles:
            code = self._stacks.hurdles.pop()
            raise MachinesError(code, "refused", detail="Server is currently locked", hint="sloth up")
        return super()._up(program)

    def spare(self, things):
        spared = [name for name, ident in self.world.ids.items() if ident in {ident for _, ident in things}]
        self._call("spare", lambda: self.state.difference_update(spared))

    def destroy(self):
        self._call("destroy", self._destroy)

    def _destroy(self):
        if self._stacks.refusals:
            code = self._stacks.refusals.pop()
            raise MachinesError(code, "refused", detail="network is still in use", hint="sloth down")
        ids = self.world.ids
        for name in [name for name, ident in ids.items() if name in self.state or ident in self.state]:
            del ids[name]
        self.state.clear()

    def remove(self, *, force=False):
        if force:
            self.state.clear()
            return
        assert not self.state
        self._call("remove", lambda: None)
