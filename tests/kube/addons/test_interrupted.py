"""An installation, an upgrade or a removal that is cut off after any request is finished by the next one."""

from functools import partial

import pytest

from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import Installer, compare_addons
from sloth.addon_manager.removal import remove
from sloth.addon_manager.render_manifest_templates import with_addon_labels
from sloth.errors import UsageError
from sloth.kube import Client
from sloth.kube.wire import Request
from tests.kube.addons.test_bundled import definition

NAME = "hello"
OBJECTS = [
    {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "hello", "namespace": "kube-system"}},
    {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "hello", "namespace": "kube-system"}, "data": {"a": "b"}},
    {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "hello"}, "rules": []},
]


class Killed(BaseException):
    """The process is gone."""


class Cut:
    """A transport that carries so many changes, then no request any more."""

    def __init__(self, real, left):
        self._real, self._left = real, left

    def answer(self, request: Request, plan=""):
        dry = any(key == "dryRun" for key, _ in request.query)
        if request.method != "GET" and not dry:
            if self._left == 0:
                raise Killed
            self._left -= 1
        return self._real.answer(request, plan)

    def __getattr__(self, name):
        return getattr(self._real, name)


def cut_off(connection, changes, work):
    """Do the work with so many changes; whether it was cut off."""
    with Client(connection) as client:
        client.transport = Cut(client.transport, changes)
        try:
            work(client)
        except Killed:
            return True
        return False


def made(objects):
    return Installation(name=NAME, objects=lambda _: objects)


def put(client):
    return Installer(None, insist=True).install([made(OBJECTS)], client, [].append)


def take(client):
    return remove(NAME, [], client, [].append)


def is_gone(client):
    return client.list("configmaps", "kube-system") == client.list("clusterroles") == []


def test_an_installation(fake):
    changes = 0
    with Client(fake.connection) as client:
        while cut_off(fake.connection, changes, put):
            changes += 1
            put(client)
            assert compare_addons([made(OBJECTS)], client, [].append)[NAME].settled
            take(client)
            assert is_gone(client)
    assert changes > len(OBJECTS)


def test_a_removal(fake):
    changes = 0
    with Client(fake.connection) as client:
        put(client)
        while cut_off(fake.connection, changes, take):
            changes += 1
            take(client)
            assert is_gone(client)
            put(client)
    assert changes > len(OBJECTS)


def test_an_upgrade(fake):
    newer = made([{**OBJECTS[1], "data": {"a": "c"}}, {**OBJECTS[2], "metadata": {"name": "hello-2"}}])

    def upgrade(client):
        Installer(None, insist=True).install([newer], client, [].append)

    changes = 0
    with Client(fake.connection) as client:
        put(client)
        while cut_off(fake.connection, changes, upgrade):
            changes += 1
            upgrade(client)
            assert client.get("configmaps", "hello", "kube-system")["data"] == {"a": "c"}
            assert [each["metadata"]["name"] for each in client.list("clusterroles")] == ["hello-2"]
            assert "hello" not in {each["metadata"]["name"] for each in client.list("serviceaccounts", "kube-system")}
            take(client)
            put(client)
    assert changes > len(OBJECTS)


def test_a_removal_that_has_deleted_its_kind_already(fake, fake_client):
    own, foreign = (definition("example.com", "v1", kind, namespaced=True) for kind in ("Source", "Other"))
    fake_client.create(foreign)
    fake_client.manifests.apply(
        compare_addons([made([*OBJECTS, with_addon_labels(own, NAME)])], fake_client, print)[NAME].proposal
    )
    for wrong in ("others.example.com", "sources"):
        with pytest.raises(UsageError, match="has no custom kind"):
            remove(NAME, [wrong], fake_client, print)
    work = partial(remove, NAME, ["sources.example.com"], say=print)
    assert cut_off(fake.connection, 1, work)
    work(fake_client)
    assert is_gone(fake_client)
    assert [each["metadata"]["name"] for each in fake_client.list("customresourcedefinitions")] == ["others.example.com"]


@pytest.mark.parametrize("others", [True, False])
def test_a_namespace_may_exist_already(fake_client, others):
    space = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system-2"}}
    if others:
        fake_client.create(space)
    assert Installer(None, insist=True).install([made([space])], fake_client, [].append)
