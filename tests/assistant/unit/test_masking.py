"""The value of a Secret reaches no model, whatever has happened to it on its way."""

import asyncio
import base64
import json

import pytest

from sloth.assistant.diagnosis.cause import create_evidence
from sloth.assistant.tools.masking import SecretMask
from sloth.kube import AsyncClient, Client
from sloth.model.secret import Secret
from sloth.model.text_formatting import make_printable
from sloth.testing.kube import FakeKube

TOKEN = "QZXJKWQZXJKW7QZXJKWQZXJKW"
VALUES = {"token": TOKEN, "phrase": "QZX  JKW\tQZX", "signs": "QZX<&>/JKWä", "login": "ana\r\nQZXJKW-4711\r\n"}


@pytest.fixture(scope="module")
def hide():
    async def learn():
        async with AsyncClient(kube.connection) as reading:
            found = SecretMask(reading)
            await found.refresh()
            return found.hide

    with FakeKube() as kube, Client(kube.connection) as client:
        data = {key: base64.b64encode(value.encode()).decode() for key, value in VALUES.items()}
        client.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "data": data})
        return asyncio.run(learn())


@pytest.mark.parametrize(
    "text",
    [
        create_evidence("log", f"{'a' * 230}{TOKEN}{'a' * 400}")[0].text,
        create_evidence("log", f"{'a' * 400}{TOKEN}{'a' * 230}")[0].text,
        f"an event with {TOKEN[:12]}…",
        " ".join(VALUES["phrase"].split()),
        make_printable(VALUES["phrase"]),
        json.dumps(VALUES["signs"]),
        r"Go: QZX\u003c\u0026\u003e/JKWä",
        r"PHP: QZX<&>\/JKW\u00e4",
        "log     ana\nlog     QZXJKW-4711",
    ],
    ids=range(9),
)
def test_value_is_masked_if_it_was_cut_reflowed_or_escaped(hide, text):
    assert "QZX" not in hide(text)
    assert "JKW" not in hide(text)


def test_other_text_stays(hide):
    assert hide("ana has logged in … and out") == "ana has logged in … and out"


def test_evidence_does_not_cut_a_secret_of_sloth_in_half():
    assert "VWY" not in create_evidence("log", f"{'a' * 240}{Secret('VWY-0123456789-VWY').reveal()}{'a' * 400}")[0].text
