"""The last five applies of a set, and back to one of them."""

import base64
import gzip
import hashlib
import json
from functools import partial

import pytest

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube import Client
from sloth.kube._sync.history import history, recorded
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import (
    MAX_STORED_APPLIES,
    NOT_SEALED,
    Note,
    objects,
    read_public_objects,
    seal_stored_apply,
    select_stored_apply,
)
from sloth.manifests.encrypt_history_secrets import KeySeal, RecordSeal
from sloth.model.secret import Secret
from sloth.testing.kube import Fault
from tests.kube.command import command
from tests.kube.test_contract import config

COVERS = ("sloth/manifests/encrypt_history_secrets.py",)

VALUE = base64.b64encode(b"very-secret-9").decode()
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "data": {"password": VALUE}}


@pytest.fixture
def write(tmp_path, run):
    """`write(*items)`: apply these as set `app`, pruned."""

    def done(*items):
        (tmp_path / "m.yaml").write_text(yaml_text(*items))
        code, _, err = run("apply", "-f", "m.yaml", "--set", "app", "--prune", "--yes")
        assert code == 0, err

    return done


def rows(run):
    code, out, _ = run("history", "app")
    assert code == 0
    return [line.split() for line in out.splitlines()[1:]]


def test_applies_are_listed_with_what_they_did(run, write):
    assert "was never applied" in run("history", "app")[1]
    write(config("a", n="1"), config("b", n="1"))
    write(config("a", n="2"))
    write(config("a", n="2"))  # changes nothing: no apply to go back to
    two, one = rows(run)
    assert [one[0], *one[3:7], one[8]] == ["1", "2", "2", "0", "0", "complete"]
    assert [two[0], *two[3:7], two[8]] == ["2", "1", "0", "1", "1", "complete"]


def test_a_rollback_brings_objects_values_and_secrets_back_and_takes_the_newer_ones_away(run, write, client, space):
    write(config("a", n="1"), config("gone", n="1"), SECRET)
    write(config("a", n="2"), config("new"), {**SECRET, "data": {"password": "YW5vdGhlcg=="}})
    code, out, _ = run("rollback", "app", "--dry-run")
    assert "configmap/new pruned (server dry run)" in out
    assert client.get("cm", "a", space)["data"] == {"n": "2"}
    assert run("rollback", "app")[0] == 2  # it would delete, and nobody can be asked
    code, out, err = run("rollback", "app", "--yes")
    assert code == 0, err
    assert "very-secret" not in out + err
    assert client.get("cm", "a", space)["data"] == {"n": "1"}
    assert client.get("cm", "gone", space)
    assert client.get("secret", "s", space)["data"] == {"password": VALUE}
    assert "new" not in {item["metadata"]["name"] for item in client.list("cm", space)}
    assert rows(run)[0][8:] == ["complete,", "rollback", "to", "1"]
    assert run("rollback", "app", "--to", "2", "--yes")[0] == 0
    assert client.get("cm", "a", space)["data"] == {"n": "2"}


def test_no_value_of_a_secret_lies_in_the_record_in_plain(run, write, client, space):
    noted = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(SECRET)}
    write(config("a", n="plain"), {**SECRET, "metadata": {"name": "s", "annotations": noted}})
    record = client.get("cm", "app.apply-1", space)
    text = gzip.decompress(base64.b64decode(record["binaryData"]["objects"])).decode()
    assert "plain" in text
    assert "password" in text
    sealed = json.loads(text)["sealed"]
    everything = text + json.dumps(record) + base64.b64decode(sealed).decode(errors="replace")
    for value in ("very-secret-9", VALUE):
        assert value not in everything


def test_a_sealed_record_is_bound_to_its_place(run, write, client, space):
    write(SECRET)
    write(config("a"))
    one, two = (client.get("cm", f"app.apply-{number}", space) for number in (1, 2))
    client.replace({**two, "binaryData": one["binaryData"]}, space)
    code, _, err = run("rollback", "app", "--to", "2", "--yes")
    assert code == 15
    assert "kube/sealed" in err
    client.replace({**client.get("cm", "app.apply-2", space), "binaryData": {"objects": "AAAA"}}, space)
    assert "kube/history-damaged" in run("rollback", "app", "--to", "2", "--yes")[2]


def test_five_are_kept(run, write):
    for number in range(MAX_STORED_APPLIES + 2):
        write(config("a", n=str(number)))
    assert [row[0] for row in rows(run)] == ["7", "6", "5", "4", "3"]
    assert run("rollback", "app", "--to", "2")[0] == 2


def test_without_an_earlier_apply_there_is_no_way_back(run, write):
    assert "kube/no-history" in run("rollback", "app")[2]
    write(config("a"))
    assert "kube/no-history" in run("rollback", "app")[2]


class Open:
    """A seal for tests that look at other things."""

    def close(self, plain, about):
        return plain

    def open(self, sealed, about):
        return sealed


def test_many_objects_lie_in_several_config_maps(client, plan, space, monkeypatch):
    monkeypatch.setattr("sloth.kube.applying.rollback_history._MAX_PART_BYTES", 300)
    chosen = ApplySet("app", space)
    items = [config(f"c-{at}", value=hashlib.sha256(bytes([at])).hexdigest()) for at in range(40)]
    recorded(client, plan(*items, chosen=chosen), chosen, Open(), Note(when="now"))
    (kept,) = history(client, chosen)
    assert len(kept.parts) > 5
    assert kept.note.done
    assert [each.object["data"] for each in objects(kept, chosen, Open())] == [item["data"] for item in items]


def test_an_apply_that_broke_off_is_gone_back_from(fake, fake_client):
    from sloth.errors import ManyErrors
    from sloth.kube import ApiError
    from sloth.kube._sync.plan import make_plan
    from sloth.kube.applying.parse_manifests import parse_manifests

    chosen = ApplySet("app", "default")

    def apply(*items):
        found = parse_manifests([("m", yaml_text(*items).encode())])
        made = make_plan(fake_client, found, chosen)
        return recorded(fake_client, made, chosen, Open(), Note())

    apply(config("a", n="1"))
    fake.faults.append(
        Fault(when=lambda method, target: "/configmaps/a?" in target and "dryRun" not in target, status=500, body=b"")
    )
    with pytest.raises((ApiError, ManyErrors)):
        apply(config("a", n="2"))
    known = history(fake_client, chosen)
    assert [(each.number, each.note.done) for each in known] == [(2, False), (1, True)]
    assert select_stored_apply(known, chosen).number == 1
    assert known[0].note.changed == 1


def test_rollback_of_an_addon_with_secrets_points_to_its_own_command(fake, tmp_path, monkeypatch):
    run = command(fake.connection, "kube-system", tmp_path, monkeypatch)
    with Client(fake.connection) as client:
        for items in ([SECRET], [SECRET, config("a")]):
            plan = client.manifests.plan(*items, set_name="addon-dns", namespace="kube-system")
            client.manifests.apply(plan, seal=RecordSeal(tmp_path, lambda: Secret("seed of the record")))
    code, _, err = run("rollback", "addon-dns", "--yes")
    assert (code, "sloth addons rollback dns" in err) == (15, True), err


def test_a_credential_outside_a_secret_is_sealed_with_its_revision(run, write, client, space):
    url = "postgres://shop:Xk29fjq0Zp1m@db/shop"
    write(config("a", url=url))
    write(config("a"))
    assert "Xk29fjq0Zp1m" not in read_stored(client, space)
    assert run("rollback", "app", "--yes")[0] == 0
    assert client.get("cm", "a", space)["data"] == {"url": url}


def read_stored(client, space):
    parts = client.list("cm", space, labels="sloth.dev/history-of")
    return "".join(gzip.decompress(base64.b64decode(part["binaryData"]["objects"])).decode() for part in parts)


@pytest.mark.parametrize("steps", [1, 4, 7])
def test_sealing_a_stored_revision_survives_an_interruption(run, write, client, space, monkeypatch, tmp_path, steps):
    def seal_once(limit):
        written, deleted = seal_stored_apply(client.manifests.history("app", space)[0], chosen, seal, lambda _: [])
        writes = [partial(client.apply, part, force=True) for part in written]
        for step in [*writes, *(partial(client.delete, "cm", part["metadata"]["name"], space) for part in deleted)][:limit]:
            step()
        return client.manifests.history("app", space)[0]

    monkeypatch.setattr("sloth.kube.applying.rollback_history._MAX_PART_BYTES", 120)
    write(config("a", n="plain"))
    chosen, seal = ApplySet("app", space), KeySeal(tmp_path)
    before = objects(client.manifests.history("app", space)[0], chosen, seal)
    assert objects(seal_once(steps), chosen, seal) == before
    monkeypatch.setattr("sloth.kube.applying.rollback_history._MAX_PART_BYTES", 200)  # so that the next attempt needs fewer parts
    sealed = seal_once(None)
    assert (objects(sealed, chosen, seal), read_public_objects(sealed, chosen)) == (before, [])
    assert client.list("cm", space, labels=NOT_SEALED) == []
