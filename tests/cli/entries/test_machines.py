"""What a provider could not do: a cloud, the engine or this machine refuses once, and then what the entry tells goes on."""

import pytest

from sloth.errors import MachinesError
from sloth.pulumi.error_translation import translate_failure

COVERS = ("sloth/pulumi/error_translation.py",)

# Texts of clouds, as sloth reads them.
CLOUDS = {
    "cloud/capacity": "creating server: resource_unavailable: no capacity in fsn1",
    "cloud/conflict": "409 Conflict: a server of that name already exists",
    "cloud/credentials": "error: 401 unauthorized: invalid token",
    "cloud/failed": "connection reset by peer",
    "cloud/not-found": "404: image not found",
    "cloud/rate-limit": "429 Too Many Requests",
    "engine/state-damaged": "snapshot integrity failure",
}
# What providers tell without such a text.
OTHERS = (
    "artifacts/not-baked", "cloud/name-without-address", "cloud/not-listed", "cloud/switched-off", "cloud/would-replace",
    "engine/locked", "engine/no-summary", "engine/stalled", "local/artifact-digest", "local/artifact-missing", "local/image-name",
    "local/no-target", "local/port-taken", "ssh/no-host",
)  # fmt: skip
DOWN = ("cloud/in-the-way", "cloud/in-use")


def once(monkeypatch, machines, method, error):
    """The next call of that method fails, and none after it."""
    real = getattr(machines, method)

    def fail(*given):
        monkeypatch.setattr(machines, method, real)
        raise error

    monkeypatch.setattr(machines, method, fail)


@pytest.mark.parametrize("code", [*CLOUDS, *OTHERS])
def test_machines_that_were_not_made(demo, monkeypatch, code):
    text = CLOUDS.get(code)
    error = translate_failure("hcloud", "up", [text], "") if text else MachinesError(code, "it was refused", hint="sloth up")
    demo.world.write(workers=3)
    once(monkeypatch, demo.world.machines, "apply", error)
    demo.fails("sloth up", code)
    before = str(demo.world.state.load().revision - 1)
    demo.follow(code, NAME="local" if code.startswith("cloud") else "demo", NODE="work-1", REVISION=before)
    demo.works("sloth up")
    assert len(demo.world.machines.survey()) == 4


@pytest.mark.parametrize("code", DOWN)
def test_machines_that_were_not_deleted(demo, monkeypatch, code):
    once(monkeypatch, demo.world.machines, "destroy", MachinesError(code, "it was refused", hint="sloth down"))
    demo.fails("sloth down", code)
    demo.follow(code)
    assert not demo.world.machines.survey()


def test_something_is_left_over(demo, monkeypatch):
    monkeypatch.setattr(demo.world.machines, "leftovers", lambda: ["volume data-1"])
    demo.fails("sloth down", "machines/left-over")
    monkeypatch.setattr(demo.world.machines, "leftovers", lambda: [])
    demo.follow("machines/left-over")
