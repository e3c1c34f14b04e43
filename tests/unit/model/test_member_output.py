"""What a member gets does not depend on whether their guess at a secret is right."""

import asyncio
import json
import os
import random
import string
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from sloth.catalogue.comparison import _shown
from sloth.catalogue.refusals import explain_refusal
from sloth.engine.drive import drive
from sloth.errors import SlothError
from sloth.fleet.plans.propose import _may_hold_secret
from sloth.fleet.threads import run_detached
from sloth.kube.faults import fault_of
from sloth.kube.wire import loads
from sloth.manifests.programs import run_program
from sloth.model.program_output import WITHHELD_OUTPUT
from sloth.model.secret import MASK, Secret, mask
from sloth.model.secret_guesses import MEMBER_WORDS, is_guessable, note_member_words, work_for_member
from sloth.model.step import Do, Result
from sloth.state.passphrase import passphrase

GUESS = "autumn-2031"
OTHER = "spring-2032"
RANDOM = "x7Kq9mZ2vB4nR8tW"


def fail_step(text):
    session = MagicMock()
    session.run.return_value = [Result(exit=1, err=text)]
    script = (step for step in [Do(title="start", unless="false", run="start")])
    drive(script, session, node="work-1", phase="Hosts", emit=MagicMock(), journal=MagicMock())


def fail_program(text):
    run_program(["sh", "-c", 'echo "$TEXT" >&2; false'], {**os.environ, "TEXT": text})


def refuse_addon(text):
    item = {"kind": "Service", "metadata": {"name": "db"}}
    raise explain_refusal("db", fault_of({"message": text}, 403, "apply"), item, confidential=False)


def read_failure(fail, secret):
    with work_for_member(), pytest.raises(SlothError) as caught:
        note_member_words([GUESS])
        fail(f"cannot give {Secret(secret).reveal()} to {GUESS}")
    return caught.value.as_dict()


@pytest.mark.parametrize("fail", [fail_step, fail_program, refuse_addon])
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
        assert asyncio.run(run_detached(check)) == f"{GUESS} {MASK}"


def test_command_keeps_names_that_it_read_before_the_secret_and_prints_no_output():
    program = f"""
from sloth.kube.wire import loads
from sloth.model.program_output import quote_output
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


def test_member_gets_no_page_of_a_proxy():
    page = b"no such login: admin-login"
    assert fault_of({}, 401, "list", page).detail == page.decode()
    with work_for_member():
        assert fault_of({}, 401, "list", page).detail == "HTTP 401"


def test_guess_uncovers_no_rendered_value_and_is_stored_sealed():
    with work_for_member():
        Secret(GUESS)
        note_member_words([GUESS])
        assert _shown(SimpleNamespace(path="data.season", before="", after=GUESS), (), (), hide_all=False)[2] == MASK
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
