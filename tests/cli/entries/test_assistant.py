"""Entries about the assistant, followed on the demo cluster."""

import pytest

from tests.assistant.unit.test_commands import kube, sloth  # noqa: F401

COVERS = ("sloth/cli/ask.py", "sloth/cli/approve_assistant_plan.py")


@pytest.fixture
def there(sloth, somebody):  # noqa: F811
    return somebody


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("sloth approve xyz", "assistant/bad-digest"),
        ("sloth approve 3f9a", "assistant/no-plan"),
        ("sloth ask sing a song", "assistant/not-understood"),
    ],
)
def test_wrong_digest_or_sentence(there, line, code):
    there.fails(line, code)
    there.follow(code)


def test_approved_change_that_does_not_become_healthy(there):
    [plan] = there.works("sloth ask set the image of shop/catalog to example.com/missing:1")["plans"]
    there.fails(f"sloth approve {plan['digest']} --wait 0.01", "assistant/not-healthy")
    there.follow("assistant/not-healthy")
