"""`sloth micro secret` against a real API server. A changed pod template stands for a restart."""

import base64

import pytest

from sloth.errors import ConnectError
from sloth.kube import Client
from sloth.operations.micro.deployment import store_env_file_as_secret
from tests.micro.real import test_deploy

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop


def store(shop, text, *flags, code=0):
    (shop.folder / "a.env").write_text(text)
    told = shop.run("secret", "settings", "a.env", *flags, code=code).output
    for value in ("sesame", "hunter2"):
        assert value not in told and base64.b64encode(value.encode()).decode() not in told
    return told


def read_values(shop, client):
    return {key: base64.b64decode(value).decode() for key, value in client.get("secrets", "settings", shop.name)["data"].items()}


def count_restarts(shop, client):
    generations = {each["metadata"]["name"]: each["metadata"]["generation"] for each in client.list("deployments", shop.name)}
    return {name: number - 1 for name, number in generations.items() if number > 1}


def test_keys_are_added_and_kept_and_replaced_only_with_consent(shop, client):
    assert "add: WORD" in store(shop, "WORD=sesame", "--dry-run")
    assert client.look_up([(client.resource("namespaces"), "", shop.name)]) == [None]
    (shop.folder / "a.env").write_text('WORD="sesame" # note\nEMPTY=')
    assert [shop.json("secret", "settings", "a.env")["created"] for _ in range(2)] == [True, False]
    store(shop, "MORE=1")
    before = {"WORD": "sesame", "EMPTY": "", "MORE": "1"}
    for flags, code in (((), 15), (("--dry-run",), 0), (("--dry-run", "--allow-data-loss"), 0)):
        assert "WORD" in store(shop, "WORD=hunter2\nNEW=2", *flags, code=code)
        assert read_values(shop, client) == before
    store(shop, "WORD=hunter2\nNEW=2", "--allow-data-loss")
    assert read_values(shop, client) == before | {"WORD": "hunter2", "NEW": "2"}


def test_an_answer_covers_only_the_values_that_were_compared(shop, client, monkeypatch):
    def accept_late(_, waiver):
        assert "WORD" in waiver.text and waiver.name == shop.name
        client.patch("secrets", "settings", {"stringData": {"NEW": "theirs"}}, shop.name)
        return True

    store(shop, "WORD=sesame")
    monkeypatch.setattr(store_env_file_as_secret, "ask_waiver", accept_late)
    store(shop, "WORD=hunter2\nNEW=2", code=15)
    assert read_values(shop, client) == {"WORD": "sesame", "NEW": "theirs"}


def test_each_own_user_restarts_once_wherever_a_run_is_interrupted(shop, client):
    store(shop, "WORD=sesame")
    shop.write('deploy.secrets = ["settings"]\n')
    shop.deploy()
    spec = client.get("deployments", "users", shop.name)["spec"]
    client.create({"metadata": {"name": "foreign"}, "spec": spec}, shop.name, kind="deployments")
    real_patch, allowed = Client.patch, []

    def patch(*arguments, **options):
        if not allowed:
            raise ConnectError("kube/unreachable", "the line is cut", hint="sloth status")
        allowed.pop()
        return real_patch(*arguments, **options)

    for writes in range(4):  # the Secret, two Deployments, the Secret again
        allowed[:] = range(writes)
        with pytest.MonkeyPatch.context() as cut:
            cut.setattr(Client, "patch", patch)
            store(shop, f"KEY{writes}=1", code=ConnectError.exit)
        assert "rollout restart deployment/foreign" in store(shop, f"KEY{writes}=1")
        assert "restart" not in store(shop, f"KEY{writes}=1")
        assert count_restarts(shop, client) == {"users": writes + 1, "orders": writes + 1}
    assert shop.deploy()["changes"] == []
