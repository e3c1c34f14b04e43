"""What a member gets does not depend on whether their guess at a secret is right."""

import asyncio
import json
import os
import random
import string
import subprocess
import sys
from contextlib import suppress
from io import StringIO
from types import SimpleNamespace
from unittest.mock import MagicMock, patch

import pytest

from sloth.addon_manager.describe_addon_changes import _redact_field_change
from sloth.addon_manager.explain_rejected_objects import reword_api_rejection
from sloth.addon_manager.run_helm_hooks import _report_hook_problem
from sloth.addon_manager.wait_until_ready import await_objects_ready
from sloth.contracts.resolve_secret_references import resolve
from sloth.dns.publish_api_records import OctoDns
from sloth.engine.script_runner import run_script
from sloth.errors import KubernetesError, SlothError
from sloth.fleet.plans.propose import _may_hold_secret
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.k3s_family import create_or_join
from sloth.kube.faults import build_error_from_status
from sloth.kube.wire import loads
from sloth.manifests.git_repository import _run_git
from sloth.manifests.render_kustomize_and_helm import render_kustomization
from sloth.manifests.run_render_program import run_program
from sloth.model.mask_guessable_secrets import (
    MEMBER_WORDS,
    has_guessable_secret,
    is_guessable,
    note_member_words,
    work_for_member,
)
from sloth.model.node_step_types import Do, Result
from sloth.model.progress_event_types import Event
from sloth.model.secret import MASK, Secret, mask
from sloth.model.withhold_program_output import WITHHELD_OUTPUT
from sloth.node_setup.custom.setup_entries import _describe_command
from sloth.phases.nodes.rolling.read_cluster_status import split_sections
from sloth.state.passphrase import passphrase
from sloth.terminal.json_view import format_json_envelope
from sloth.terminal.plain_json_and_log_output import JsonLines
from tests.unit.distributions.kubeadm.clusters import KUBEADM

COVERS = ("sloth/model/withhold_program_output.py",)

GUESS = "autumn-2031"
OTHER = "spring-2032"
RANDOM = "x7Kq9mZ2vB4nR8tW"


def fail_step(text):
    session = MagicMock()
    session.run.return_value = [Result(exit=1, err=text)]
    script = (step for step in [Do(title="start", unless="false", run="start")])
    run_script(script, session, node="work-1", phase="Hosts", emit=MagicMock(), journal=MagicMock())


def fail_program(text):
    run_program(["sh", "-c", 'echo "$TEXT" >&2; false'], {**os.environ, "TEXT": text})


def refuse_addon(text):
    item = {"kind": "Service", "metadata": {"name": "db"}}
    raise reword_api_rejection("db", build_error_from_status({"message": text}, 403, "apply"), item, confidential=False)


def fail_download(text):
    fail_step(f"{text}\nsloth-error artifacts/mirror-unreachable kubelet cannot be fetched")


def fail_secret_command(text):
    resolve({"command": ["sh", "-c", 'echo "$0" >&2; false', text]})


def fail_wait(text):
    client = MagicMock()
    client.wait.side_effect = KubernetesError("kube/not-healthy", "db is not healthy", detail=text, hint="sloth health")
    await_objects_ready([MagicMock(kind="Deployment")], 1, client)


def fail_dns(text):
    with OctoDns._explain(SimpleNamespace(_name="dns"), SimpleNamespace(host="api.example.com")):
        raise OSError(text)


def fail_git(text):
    failed = SimpleNamespace(returncode=1, stderr=text.encode())
    with patch("sloth.manifests.git_repository.run_while_writing", return_value=failed):
        _run_git(SimpleNamespace(name="db", git="file:///db", ref="main"), "db", "fetch")


def fail_kustomize(text):
    failed = SimpleNamespace(returncode=1, stderr=text.encode())
    with patch("shutil.which", return_value="kustomize"), patch("subprocess.run", return_value=failed):
        render_kustomization("db")


FAILURES = [fail_step, fail_program, refuse_addon, fail_download, fail_secret_command, fail_wait, fail_dns, fail_git]


def read_failure(fail, secret):
    with work_for_member(), pytest.raises(SlothError) as caught:
        note_member_words([GUESS])
        fail(f"cannot give {Secret(secret).reveal()} to {GUESS}")
    return caught.value.as_dict()


@pytest.mark.parametrize("fail", FAILURES)
def test_failure_is_the_same_for_a_right_and_a_wrong_guess(fail, caplog):
    assert read_failure(fail, GUESS) == read_failure(fail, OTHER)
    assert f"cannot give {MASK}" in caplog.text and OTHER not in caplog.text
    assert f"cannot give {MASK} to {GUESS}" in read_failure(fail, RANDOM)["detail"]


def test_name_of_a_pod_confirms_no_guess_in_a_check_of_nodes():
    def check():
        Secret(GUESS)
        Secret(OTHER)
        pod = loads(json.dumps({"metadata": {"name": GUESS}}).encode())
        return mask(f"{pod['metadata']['name']} {OTHER}")

    with work_for_member():
        assert asyncio.run(run_in_daemon_thread(check)) == f"{GUESS} {MASK}"


def test_command_keeps_names_that_it_read_before_the_secret_and_prints_no_output():
    program = f"""
from sloth.kube.wire import loads
from sloth.model.withhold_program_output import quote_output
from sloth.model.secret import Secret, mask
loads(b'{{"claimName":"{GUESS}"}}')
Secret("{GUESS}"), Secret("{OTHER}")
print(mask("{GUESS} {OTHER}"), quote_output("output"))
"""
    environment = {**os.environ, MEMBER_WORDS: "[]"}
    done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, check=True)
    assert (done.stdout, done.stderr) == (f"{GUESS} {MASK} {WITHHELD_OUTPUT}\n", "")


def test_passphrase_is_masked_only_for_the_owner_unless_a_program_gets_it_too(monkeypatch, tmp_path):
    (tmp_path / "passphrase").write_text(GUESS)
    monkeypatch.setenv("SLOTH_PASSPHRASE_FILE", str(tmp_path / "passphrase"))
    with work_for_member():
        assert mask(passphrase(tmp_path).reveal()) == GUESS
        assert mask(Secret(GUESS).reveal()) == MASK


def test_member_gets_no_page_of_a_proxy_beside_a_guessable_token(monkeypatch):
    Secret(GUESS, quotable=False)
    page = b"no such login: admin-login"
    assert build_error_from_status({}, 401, "list", page).detail == page.decode()
    with work_for_member():
        assert build_error_from_status({}, 401, "list", page).detail == "HTTP 401"
        monkeypatch.setattr("sloth.model.secret._guessable", {})
        assert build_error_from_status({}, 401, "list", page).detail == page.decode()


def test_name_that_a_node_has_listed_confirms_no_guess():
    with work_for_member():
        Secret(GUESS)
        Secret(OTHER)
        split_sections(f"= budgets\nshop {GUESS} 0\n")
        assert mask(f"{GUESS} {OTHER}") == f"{GUESS} {MASK}"


def test_guess_uncovers_no_rendered_value_and_is_stored_sealed():
    with work_for_member():
        Secret(GUESS)
        note_member_words([GUESS])
        assert (
            _redact_field_change(SimpleNamespace(path="data.season", before="", after=GUESS), (), (), hide_all=False)[2] == MASK
        )
        assert _may_hold_secret(GUESS, [])


@pytest.mark.parametrize("value", ["Tr0ub4dor&3", "CompanyName2026!", "correct-horse-battery-staple", "P@ssw0rd!P@ssw0rd!"])
def test_password_of_a_person_is_guessable(value):
    assert is_guessable(value)


def test_random_secret_is_masked_in_work_that_has_not_read_it():
    generator = random.Random(1)
    values = ["".join(generator.choices(string.ascii_letters + string.digits, k=24)) for _ in range(100)]
    assert not any(map(is_guessable, values))
    Secret(RANDOM)
    with work_for_member():
        note_member_words([RANDOM])
        assert mask(RANDOM) == MASK


@pytest.mark.parametrize("quotable", [True, False], ids=["password", "passphrase"])
def test_plan_of_an_addon_confirms_no_guess_in_an_open_field(quotable):
    with work_for_member():
        Secret(GUESS, quotable=quotable)
        for guess in (GUESS, "Europe/Berlin"):
            note_member_words([guess])
            shown = _redact_field_change(SimpleNamespace(path="data.zone", before="UTC", after=guess), (), (), hide_all=False)
            assert shown[1:] == ((MASK, MASK) if quotable else ("UTC", guess))


def test_name_of_an_object_uncovers_no_secret_in_the_progress_of_a_run():
    with work_for_member():
        Secret(GUESS)
        loads(json.dumps({"name": f"list-of-{GUESS}"}).encode())
        lines = [_describe_command(SimpleNamespace(name="", run=f"enroll {GUESS}"))]
        _report_hook_problem(lines.append, "db", {"kind": "Job", "metadata": {"name": "setup"}}, f"cannot use {GUESS}")
    assert lines == [f"`enroll {MASK}`", f"db: still waiting for Job setup: {WITHHELD_OUTPUT}"]


def test_kustomize_gets_helm_though_its_output_is_withheld(monkeypatch, tmp_path):
    assert read_failure(fail_kustomize, GUESS)["detail"] == WITHHELD_OUTPUT
    program = tmp_path / "kustomize"
    program.write_text('#!/bin/sh\n[ "$3" = --enable-helm ] || { echo must specify --enable-helm >&2; exit 1; }\necho built\n')
    program.chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("sloth.manifests.run_helm.find_helm", lambda _: "helm")
    with work_for_member():
        Secret(GUESS)
        assert render_kustomization("db")[1] == b"built\n"


@pytest.mark.parametrize("value", ["qzkwmd.xjvbrtplhg4nwcsy", "AKIAIOSFODNN7EXAMPLE"])
def test_generated_token_with_few_digits_is_not_guessable(value):
    assert not is_guessable(value)


@pytest.mark.parametrize("join_info", [KUBEADM.join_info, lambda *given: create_or_join.join_info(*given, MagicMock())])
def test_rehearsal_of_a_join_withholds_no_output(join_info):
    with work_for_member():
        script = join_info(MagicMock(), SimpleNamespace(answering_control_plane=[]))
        with suppress(StopIteration):
            script.send([Result(exit=0, out=getattr(step, "expected", "")) for step in next(script)])
        assert not has_guessable_secret()


@pytest.mark.parametrize("code", ["cloud/failed", "git/failed", "kube/invalid", "plugin/unknown", "volumes/would-be-lost"])
def test_run_prints_no_evidence_but_that_of_a_question(code):
    lines = StringIO()
    with work_for_member():
        Secret(GUESS)
        printed = format_json_envelope("Error", error=SlothError(code, "it failed", detail="evidence", hint="sloth up"))
        JsonLines(lines).take(Event(kind="note", title="it failed", detail="evidence"))
    assert ("evidence" in printed) == (code == "volumes/would-be-lost")
    assert "evidence" not in lines.getvalue()
