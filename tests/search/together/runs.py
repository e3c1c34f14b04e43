"""Starts sloth's processes, serves their calls, interrupts them, and plays cluster-autoscaler while they wait."""

import multiprocessing
import os
import re
import shlex
import signal
import threading
import time
import traceback
from contextlib import suppress
from itertools import count
from multiprocessing.connection import Listener
from tempfile import mkdtemp

from sloth.errors import ConnectError, SlothError
from sloth.model.node_step_types import Ask, Wait
from sloth.node_setup import state_copy
from tests.search.together import process
from tests.unit.commands.world import _Locked

POOL, MOST_NODES = "burst", 3
_PROCESSES = multiprocessing.get_context("forkserver")
_PROCESSES.set_forkserver_preload([process.__name__])
_REFUSALS = 3  # after so many, cluster-autoscaler waits until something has changed
_POLLS = 6000  # of 50 ms, for which a process may make no call at all


class Run:
    """One process. `at_change(run, title)` is called before each of its changes, which waits meanwhile."""

    def __init__(self, title, output, at_change):
        self.title, self._output, self.at_change = title, output, at_change
        self.process, self.calls = None, 0
        self.signal = None  # that the test has sent
        self.is_paused = False
        self.waited_at = 0.0  # when it last slept; 0 if it has changed something since
        self.starved_seconds = 0.0  # that it has waited alone for a pod while its own lock kept the autoscaler out
        self.changes = count()

    @property
    def code(self):
        return self.process.exitcode

    @property
    def stdout(self):
        return self._output.read_text() if self._output.exists() else ""

    @property
    def output(self):
        errors = self._output.with_name(f"{self._output.name}.err")
        return (errors.read_text() if errors.exists() else "") + self.stdout

    def send(self, number):
        self.signal = number
        os.kill(self.process.pid, number)


class Runs:
    """`history` has everything that happened, and `on_change()` is called before each change of any process."""

    def __init__(self, world):
        self.world, self.history, self.on_change = world, [], lambda: None
        self._live, self._errors, self._numbers = {}, [], count()
        self._scaler, self._refusals, self._changed_at = None, 0, 0.0
        self._starting = threading.Lock()
        self._listener = Listener(str(world.scratch / "calls"), backlog=64)
        world.callback(self.stop)
        world.callback(self._listener.close)
        threading.Thread(target=self._accept, daemon=True).start()

    def stop(self):
        for run in self._live.values():
            run.process.kill()
            run.process.join()
        self._live, self._errors, self._scaler, self._refusals = {}, [], None, 0

    def start(self, title, folder, environment, work, *arguments, at_change=None):
        output = self.world.scratch / f"output-{next(self._numbers)}"
        run = Run(title, output, at_change or (lambda _run, _title: None))
        common = {"COLUMNS": "400", "NO_COLOR": "1", "SLOTH_CACHE_DIR": f"{environment['HOME']}/cache"}
        given = (self._listener.address, folder, common | environment, output, work, *arguments)
        run.process = _PROCESSES.Process(target=process.main, args=given)
        with self._starting:
            run.process.start()
            self._live = self._live | {run.process.pid: run}
        return run

    def type(self, computer, line, at_change=None):
        title = f"{computer.name}$ sloth {line}"
        return self.start(title, computer.checkout, computer.environment, "type_command", shlex.split(line), at_change=at_change)

    def type_at_terminal(self, computer, line, answer):
        title = f"{computer.name}$ sloth {line}"
        return self.start(title, computer.checkout, computer.environment, "type_at_terminal", shlex.split(line), answer)

    def start_on_server(self, work, *arguments, at_change=None):
        """Start maintenance or the autoscaler on the first control-plane node that is on."""
        node = self.world.list_servers()[0]
        with self.world.world.lock:
            copies, secrets = self.world.find_workplace(node)
        home = mkdtemp(dir=self.world.home)  # a node keeps nothing between runs but its files
        title = " ".join([f"{node}:", work, *map(str, arguments)])
        return self.start(title, home, {"HOME": home, "SLOTH_NODE": node}, work, copies, secrets, *arguments, at_change=at_change)

    def finish(self):
        """Wait until all processes have ended, and the cluster has settled."""
        polls, seen = 0, None
        while self._tend() or not self.world.kube.is_settled():
            calls = [(pid, run.calls) for pid, run in self._live.items()]
            polls, seen = (polls + 1 if calls == seen else 0), calls
            assert polls < _POLLS, f"this hangs: {[(run.title, run.output) for run in self._live.values()] or 'Kubernetes'}"
            time.sleep(0.05)
        self.world.job.wait()

    def _tend(self):
        """Collect the processes that have ended, and start the autoscaler if it is due. Return whether anything runs."""
        assert not self._errors, self._errors[0]
        for pid, run in self._live.items():
            with self._starting:
                if run.process.is_alive():
                    continue
                self._live = {key: each for key, each in self._live.items() if key != pid}
            self._note_end(run)
        is_quiet = time.monotonic() - max(self._changed_at, self.world.kube.changed_at) > 0.5
        if not self._scaler and is_quiet and self._needs_node() and self._refusals < _REFUSALS:
            self._scaler = self.start_on_server("scale", {POOL: 1}, ())
        return bool(self._live) or (self._needs_node() and self._refusals < _REFUSALS)

    def _note_end(self, run):
        shown = re.sub(r"(?m)^( *[✓→]|warning: .* stays pending unless).*\n", "", run.output)
        interruption = f", after {run.signal.name}" if run.signal else ""
        self.history.append(f"{run.title}\n{shown[-2500:]}exit {run.code}{interruption}")
        is_too_early = run.signal and not run.output.strip().partition("KeyboardInterrupt")[2]
        assert run.code not in (1, 70) or is_too_early, f"{run.title} has crashed: {run.output}"
        if run is self._scaler:
            self._scaler, self._refusals = None, self._refusals + 1 if self._needs_node() else 0
        else:
            self._refusals = 0

    def _needs_node(self):
        kube = self.world.kube
        nodes = sum(name.startswith(POOL) for name in kube.kubelets)
        return nodes < MOST_NODES and bool(kube.list_crowded_out()) and bool(self.world.list_servers())

    def _accept(self):
        with suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept(),), daemon=True).start()

    def _serve(self, connection):
        with connection, suppress(EOFError, OSError):
            while True:
                pid, method, arguments = connection.recv()
                with self._starting:
                    run = self._live.get(pid)
                if run is None:
                    return
                run.calls += method != "run" or arguments[2][0].title != state_copy.TITLE
                try:
                    answer = None, getattr(self, f"_{method}")(run, *arguments)
                except SlothError as error:
                    answer = type(error), (error.args, vars(error))
                except Exception:
                    self._errors.append(f"{run.title}: {traceback.format_exc()}")
                    return
                connection.send(answer)

    # The calls of process.py follow.

    def _change(self, run, title):
        run.waited_at, self._changed_at = 0.0, time.monotonic()
        if run is not self._scaler:
            self._refusals = 0
        self.on_change()
        run.at_change(run, title)

    def _open(self, _run, login):
        machines = self.world.world
        with machines.lock:
            machines.open(login)
            return machines.host(login.node).directory

    def _run(self, run, node, disk, steps):
        machines = self.world.world
        changes = [step.title for step in steps if not isinstance(step, Ask | Wait)]
        if changes or "actions=reserve" in getattr(steps[0], "run", ""):
            self._change(run, f"{node}: {', '.join(changes) or 'lend the lock'}")
        with machines.lock:
            host = machines.living().get(node)
            if not (host and host.directory == disk and machines.is_on(node)):
                raise ConnectError("connect/lost", f"the connection to {node} was lost", where=node, hint="sloth status")
            host.ran.clear()
            return _Locked(host, machines.lock).run(steps)

    def _use_machines(self, run, verb, *arguments):
        machines = self.world.world
        if verb == "delete" and arguments[0]:
            self._change(run, f"delete the machines {arguments[0]}")
        with machines.lock:
            return getattr(machines.machines, verb)(*arguments)

    def _locate_api(self, _run):
        return self.world.kube.connection

    def _require_api(self, _run, logins):
        self.world.world.require_api(logins)

    def _open_download(self, run, node):
        self._change(run, f"{node}: download")
        return self.world.open_download(node)

    def _wait(self, run, seconds):
        """Sleep briefly, and return how far the process's clock jumps. It jumps only while nothing else can happen."""
        run.waited_at = time.monotonic()
        time.sleep(min(seconds, 0.15))
        others = [each for each in self._live.values() if each is not run]
        is_busy = any(each.is_paused or time.monotonic() - each.waited_at > 1 for each in others) or self.world.job.is_running
        needs_node = self._needs_node()
        if seconds < 0.2 or is_busy or (needs_node and self._refusals < _REFUSALS) or not self.world.kube.is_settled():
            return 0
        if others:
            return 2
        run.starved_seconds += max(seconds, 15) * (needs_node and "locked by" in self.history[-1])
        return max(seconds, 15)

    def interrupt(self, run, number=signal.SIGKILL):
        with suppress(ProcessLookupError):
            run.send(number)

    def pause_for(self, run, start_other):
        """Hold `run` until the process that `start_other()` starts has ended, or waits for something."""
        run.is_paused = True
        other = start_other()
        waits = 0
        while other and other.process.pid in self._live and waits < 30:
            time.sleep(0.05)
            waits = waits + 1 if other.waited_at else 0
        run.is_paused = False
