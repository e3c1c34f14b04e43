"""On a terminal results stay, progress vanishes, and nothing is drawn while a question waits."""

import os
import select
import signal
import sys
import termios
import threading
from collections import Counter
from contextlib import contextmanager
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.engine.event_bus import EventBus
from sloth.errors import CaughtUp, ConnectError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.progress_event_types import Activity, Event, NodeErrorWarning
from sloth.phases.find_machines import Survey
from sloth.runtime.execute_and_print_outcome import execute
from sloth.runtime.terminal_prompts_and_progress import with_terminal_user
from sloth.ssh.proxy_command_socket import ProxySocket
from sloth.terminal.shared_progress_writer import DISPLAY, Display
from tests.screen import open_screen, run_on_screen
from tests.unit.commands.world import World

COVERS = ("sloth/phases/find_machines.py", "sloth/ssh/proxy_command_socket.py")


@pytest.fixture
def world(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return World(tmp_path, workers=1).install(monkeypatch)


@contextmanager
def running(user, title):
    with EventBus(user.make_listeners()) as bus:
        bus.emit(Event(kind="phase-started", title=title))
        yield bus


def test_phases_vanish_unless_verbose(world):
    screen = run_on_screen("up")
    assert b"Prepare hosts" in screen.output
    assert screen.lines[0].startswith("demo: "), screen.text
    assert "✓ Inspect nodes" in run_on_screen("up --verbose").text
    screen = run_on_screen("down", answers=["demo"])
    assert "Type the cluster's name" in screen.questions[0][-1]
    assert not world.machines.survey()


def test_a_node_that_is_off_is_told_once_and_a_log_repeats_no_phase(world):
    CliRunner().invoke(app, ["up"])
    world.refused.add("work-1")
    for text in (run_on_screen("up").text, CliRunner().invoke(app, ["up"]).output):
        assert "connect/unreachable" in text
        assert "✗" not in text and "warning: work-1" not in text, text
    world.refused.clear()
    log = CliRunner().invoke(app, ["nodes", "remove", "work-1", "--yes"]).stderr
    assert Counter(line.partition(":")[0] for line in log.splitlines())["✓ Find machines"] == 1, log


def test_a_restart_after_a_catch_up_is_no_failure(world, monkeypatch):
    CliRunner().invoke(app, ["up"])
    real = Survey.run

    def catch_up(_self, _cluster):
        monkeypatch.setattr(Survey, "run", real)
        raise CaughtUp("state/caught-up", "caught up", hint="run the same command again")

    monkeypatch.setattr(Survey, "run", catch_up)
    screen = run_on_screen("nodes remove work-1 --yes --verbose")
    assert (screen.exit_code, Survey.run) == (0, real)
    assert "✗" not in screen.text


@pytest.mark.parametrize("is_told", [True, False])
def test_the_trouble_of_a_node_is_never_lost(is_told):
    def work():
        with running(options.user, "Connect") as bus:
            bus.emit(Event(kind="warning", title=NodeErrorWarning("cp-1 is off")))
        if is_told:
            raise ConnectError("connect/unreachable", "cp-1 is off", hint="sloth status")
        return Outcome("Done", text="done")

    with open_screen() as screen:
        options = with_terminal_user(Options())
        execute(options, work)
    assert screen.text.count("cp-1 is off") == 1


def test_notes_stay_or_vanish_by_their_kind():
    with open_screen() as screen:
        user = with_terminal_user(Options()).user
        user.notify(Activity("reading"))
        assert "reading" in screen.text
        with running(user, "Drain") as bus:
            for text in (Activity("waiting"), "a result", "Warning: one"):
                bus.emit(Event(kind="note", title=text))
            bus.emit(Event(kind="warning", title="two"))
            user.warn("three")
    assert screen.lines == ["a result", "warning: one", "warning: two", "warning: three"]


def test_progress_has_whole_names_and_the_time_left_but_no_steps():
    name = "control-plane-of-the-shop-in-helsinki-1"
    with open_screen() as screen, running(with_terminal_user(Options()).user, "Prepare hosts") as bus, DISPLAY.paused():
        bus.emit(Event(kind="step-started", node=name, title="stamp history"))
        bus.emit(Event(kind="progress", title="kubelet", detail="12.0 MiB of 240.0 MiB, about 3 min left", done=1, total=20))
        bus.flush()
    drawn = screen.output.decode()
    assert all(words in drawn for words in (name, "5%", "left", "━"))
    assert "stamp" not in drawn and "…" not in drawn
    assert screen.lines == []


@pytest.mark.parametrize("options", [Options(), Options(verbose=True), Options(debug=True)])
@pytest.mark.parametrize("way", ["ask", "ask_text", "ask_secret"])
def test_nothing_is_drawn_over_a_question_of_any_thread_or_run(options, way):
    with open_screen(["y"]) as screen:
        user, answer = with_terminal_user(options).user, screen.answer
        with running(user, "Outer") as outer, running(user, "Inner") as inner:

            def answer_late():
                outer.emit(Event(kind="phase-started", title="Next"))
                outer.emit(Event(kind="warning", title="meanwhile"))
                outer.flush()
                answer()

            screen.answer = answer_late
            inner.emit(Event(kind="warning", title="queued"))
            asking = threading.Thread(target=getattr(user, way), args=("Sure?",))
            asking.start()
            asking.join()
    *_, before, question = screen.questions[0]
    assert (before, question[:5]) == ("warning: queued", "Sure?")
    assert screen.lines[-1] == "warning: meanwhile"


def test_keys_from_before_a_question_do_not_answer_it():
    with open_screen(["y", "n"]) as screen:
        screen.answer()
        select.select([sys.stdin], [], [])
        assert not with_terminal_user(Options()).user.ask("Sure?")


def test_a_proxy_command_has_the_terminal_until_its_host_answers():
    with open_screen() as screen, running(with_terminal_user(Options()).user, "Connect"), ProxySocket("cat") as proxy:
        assert screen.lines == []
        proxy.send(b"SSH")
        proxy.recv(3)
        assert "Connect" in screen.text


def test_a_silent_proxy_command_hides_no_line_from_a_question_or_the_ending():
    def work():
        options.user.notify("the plan")
        options.user.ask("Sure?")
        options.user.warn("late")
        return Outcome("Done", text="done")

    with open_screen(["y"]) as screen:
        options = with_terminal_user(Options())
        with ProxySocket("cat"):
            execute(options, work)
            assert screen.lines[-2:] == ["warning: late", "done"]
    assert screen.questions[0][0] == "the plan"


def test_ctrl_c_at_the_start_of_a_pause_holds_nothing_back(monkeypatch):
    display, lines = Display(), []
    monkeypatch.setattr(display, "_stop", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(KeyboardInterrupt), display.paused():
        pass
    display.print(lambda: lines.append("warning"))
    assert lines == ["warning"]


def test_a_server_tells_the_trouble_of_a_node_before_it_ends():
    with open_screen() as screen:
        user = with_terminal_user(Options()).user
        user.begin_command()
        view, _ = user.make_listeners()
        for hour in range(1, 4):
            view.take(Event(kind="run-started", at=hour * 3600))
            view.take(Event(kind="warning", title=NodeErrorWarning("cp-1 is off"), at=hour * 3600))
    assert screen.lines == ["warning: cp-1 is off"]


def has_echo():
    return bool(termios.tcgetattr(sys.stdin)[3] & termios.ECHO)


@pytest.mark.parametrize("number", [signal.SIGTSTP, signal.SIGTERM, signal.SIGQUIT])
def test_keys_are_echoed_except_below_progress(number, monkeypatch):
    seen = []

    def work():
        with running(options.user, "Prepare hosts") as bus:
            options.user.ask("Sure?")
            bus.flush()
            seen.append(has_echo())
            signal.getsignal(number)(number, None)
            raise KeyboardInterrupt

    monkeypatch.setattr(signal, "raise_signal", lambda _: seen.append(has_echo()))
    before = signal.signal(number, signal.SIG_DFL)
    with open_screen(["y"]) as screen:
        options = with_terminal_user(Options())
        execute(options, work)
        seen.append(has_echo())
    assert signal.signal(number, before) is signal.SIG_DFL
    assert seen == [False, True, True]
    assert screen.lines == ["Sure? [y/N] y", "error: stopped by Ctrl-C", "next: run the same command again to continue"]


def test_a_background_job_leaves_the_terminal_alone(monkeypatch):
    monkeypatch.setattr(os, "tcgetpgrp", lambda _: os.getpgrp() + 1)
    with open_screen() as screen, running(with_terminal_user(Options()).user, "Prepare hosts") as bus:
        bus.flush()
        assert has_echo()
    assert screen.output == b""


def test_a_batch_names_its_slow_work():
    with open_screen() as screen, running(with_terminal_user(Options()).user, "Prepare hosts") as bus, DISPLAY.paused():
        for title in ("write /etc/hosts", "install packages", "download or upload /usr/bin/kubelet"):
            bus.emit(Event(kind="step-started", node="cp-1", title=title))
        bus.flush()
    assert b"downloading, installing" in screen.output


@pytest.mark.parametrize("command", ["sloth ssh cp-1 -- 'a; b c'", "`make up now`", "ssh-keygen -R host", "kubectl get nodes"])
def test_warnings_and_results_break_no_word_command_or_document(command):
    for count in range(4, 9):
        text = f"{'unreachable ' * count}so: {command}"
        with open_screen() as screen:
            options = with_terminal_user(Options())
            options.user.warn(text)
            execute(options, Mock(return_value=Outcome("Up", text=text)))
            assert screen.text.split() == f"warning: {text} {text}".split()
            assert screen.text.count(command) == 2
            execute(options, Mock(return_value=Outcome("Spec", text=text)))
        assert screen.output.decode().endswith(f"{text}\r\n")
