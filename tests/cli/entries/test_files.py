"""Specs, plans and command lines that are wrong: corrected as the entry says, they work."""

import os
import signal

import pytest

from sloth import registry
from tests.answers import answer_questions
from tests.unit.commands import toy
from tests.unit.commands.toy import ADMIN, Toy
from tests.unit.commands.toy_state import forget_copies
from tests.unit.commands.toy_update import override
from tests.unit.commands.world import ToyProvider

COVERS = (
    "sloth/config/yaml_reader.py",
    "sloth/config/load.py",
    "sloth/cluster/limit_up_to_target_nodes.py",
    "sloth/operations/nodes/action_add_remove.py",
)

SPEC = "sloth.yaml"


def edited(old, new):
    """Change the spec as with an editor."""
    with open(SPEC) as file:
        text = file.read()
    assert old in text
    with open(SPEC, "w") as file:
        file.write(text.replace(old, new))


def refusing(patch, name):
    """No file of that name is written over."""
    real = os.replace

    def replace(source, target, **given):
        if str(target).endswith(name):
            raise PermissionError(13, "Permission denied", str(target))
        real(source, target, **given)

    patch.setattr("os.replace", replace)


@pytest.mark.parametrize(("code", "text"), [("config/empty", "# nothing\n"), ("config/no-file", None)])
def test_there_is_no_spec(place, somebody, code, text):
    if text:
        (place / SPEC).write_text(text)
    somebody.fails(f"sloth validate --file {SPEC}", code)
    somebody.follow(code, more={"sloth init": f"> {SPEC}"})
    somebody.works("sloth validate")


def test_a_name_that_cannot_be_one(somebody, place):
    somebody.fails("sloth init My_Cluster", "config/format")
    somebody.follow("config/format", NAME="my-cluster")


def test_a_word_that_cannot_be_explained(somebody):
    somebody.works(somebody.fails("sloth explain kuberntes", "usage/not-explained"))
    somebody.follow("usage/not-explained")


def test_a_merge_key(demo, place):
    spec = (place / SPEC).read_text()
    (place / SPEC).write_text(f"x: &x {{protect: false}}\n{spec}".replace("spec:\n", "spec:\n  <<: *x\n"))
    demo.fails("sloth up", "config/merge-key")
    (place / SPEC).write_text(spec)
    (place / "prod.yaml").write_text("spec: {protect: false}\n")
    demo.follow("config/merge-key")


def test_masked_password(demo, place):
    spec = (place / SPEC).read_text()
    (place / "chart").mkdir()
    (place / SPEC).write_text(
        spec.replace("spec:\n", "spec:\n  addons: [{name: shop, path: chart, values: {password: '***'}}]\n")
    )
    demo.fails("sloth validate", "config/masked-value")
    (place / SPEC).write_text(spec)
    demo.follow("config/masked-value")


def test_a_value_that_breaks_a_rule(demo, monkeypatch):
    pool = {"type": "object", "properties": {"disk": {}, "spot": {}}, "not": {"required": ["disk", "spot"]}}
    monkeypatch.setattr(ToyProvider, "options_schema", lambda _: {"provider": {"type": "object", "properties": {}}, "pool": pool})
    edited("count: 2}", "count: 2, disk: 20, spot: true}")
    demo.fails("sloth validate", "config/value")
    demo.follow("config/value")
    edited(", spot: true", "")
    demo.works("sloth validate")


def test_a_count_that_an_alias_shares(demo, place):
    text = (place / SPEC).read_text()
    shared = "count: &two 2}\n    - {name: idle, role: worker, count: *two}"
    (place / SPEC).write_text(text.replace("count: 2}", shared))
    demo.works("sloth up")
    demo.fails("sloth nodes add work", "config/not-editable")
    edited("*two", "2")
    edited("&two 2", "3")
    demo.follow("config/not-editable", leave=("sloth nodes add",))
    assert len(demo.world.living()) == 6


def test_a_spec_that_cannot_be_written(demo, place, monkeypatch):
    with monkeypatch.context() as patch:
        refusing(patch, SPEC)
        demo.fails("sloth nodes add work", "config/unwritable")
    edited("count: 2}", "count: 3}")
    demo.follow("config/unwritable")
    assert len(demo.world.living()) == 4


def test_a_cluster_whose_name_was_not_typed(demo, monkeypatch):
    with monkeypatch.context() as patch:
        answer_questions(patch, lambda _question: False)
        demo.fails("sloth down", "down/not-confirmed")
    demo.follow("down/not-confirmed", leave=("sloth down",))
    assert not demo.world.living()


def test_no_address_is_left(demo, place):
    demo.works("sloth down")
    edited("spec:\n", "spec:\n  network: {pods: 10.50.0.0/22}\n")
    demo.works("sloth up")
    edited("name: work,", "name: extra,")  # the old ones keep theirs until they are gone
    demo.fails("sloth up", "plan/addresses-exhausted")
    edited("count: 2}", "count: 0}")
    demo.follow("plan/addresses-exhausted")
    edited("count: 0}", "count: 2}")
    demo.works("sloth up --yes")


def test_a_control_plane_pool_that_is_renamed(demo, place):
    was = "{name: cp, role: control-plane, provider: local, count: 1}"
    edited(was, was.replace("cp,", "main,"))
    demo.fails("sloth up --remove-first", "plan/control-plane-replaced")
    edited(was.replace("cp,", "main,"), f"{was}\n    - {{name: main, role: control-plane, provider: local, count: 2}}")
    demo.follow("plan/control-plane-replaced")
    for name in ("main-1", "main-2"):  # as on every control-plane node; the toy has it on the first one only
        demo.world.host(name).write("/etc/toy/admin.conf", ADMIN, 0o600)
    edited(f"    - {was}\n", "")
    edited("control-plane, provider: local, count: 2}", "control-plane, provider: local, count: 3}")
    demo.works("sloth up --yes")
    assert sorted(demo.world.living()) == ["main-1", "main-2", "main-3", "work-1", "work-2"]


def test_a_plan_that_was_edited(demo, place):
    demo.works("sloth plan --out new.plan")
    text = (place / "new.plan").read_text()
    (place / "new.plan").write_text(text.replace('"demo"', '"demo2"', 1))
    demo.fails("sloth up new.plan", "plan/edited")
    [line] = demo.told("plan/edited")
    demo.works(f"{line} new.plan")
    demo.works("sloth up new.plan")


def test_a_plan_of_another_build(demo, monkeypatch):
    demo.works("sloth plan --out new.plan")
    monkeypatch.setattr("sloth.cluster.plan_file.digest_build", lambda: "updated")
    demo.fails("sloth up new.plan", "plan/other-build")
    demo.follow("plan/other-build", FILE="new.plan")
    demo.works("sloth up new.plan")


def test_a_plan_that_is_not_true_any_more(demo):
    demo.works("sloth plan --out new.plan")
    demo.world.machines.stop("work-1")
    demo.fails("sloth up new.plan", "plan/moved")
    [line] = demo.told("plan/moved")
    demo.works(f"{line} new.plan")
    demo.works("sloth up new.plan")


def test_a_target_that_others_stand_in_the_way_of(demo):
    demo.world.write(workers=3)
    demo.world.machines.delete(["work-1"])
    demo.fails("sloth up --target work-3", "plan/target-others")
    demo.follow("plan/target-others")


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("sloth up --target work-1 --replace work-1", "usage/not-together"),
        ("sloth up new.plan --target work-1", "usage/plan-and-more"),
    ],
)
def test_options_that_exclude_each_other(demo, line, code):
    demo.works("sloth plan --out new.plan")
    demo.fails(line, code)
    demo.follow(code, FILE="new.plan")


def test_a_node_that_fits_no_filter(demo):
    demo.fails("sloth nodes exec --pool cp --role worker hostname", "usage/no-node")
    demo.follow("usage/no-node")


def test_a_record_that_was_never_exported(demo, place):
    (place / "noise").write_text("noise")
    demo.fails("sloth state import noise", "state/no-export")
    [line] = demo.told("state/no-export")
    demo.works(f"{line} kept")
    demo.works("sloth state import kept --yes")


def test_an_export_that_is_older_than_the_cluster(demo):
    demo.works("sloth state export first")  # which creates the backup key
    forget_copies(demo.world)
    demo.works("sloth state export kept")
    demo.world.write(workers=1)
    demo.works("sloth up --yes")
    forget_copies(demo.world)
    demo.world.write(workers=2)
    demo.works("sloth state import kept --yes")
    demo.fails("sloth up", "state/outdated-import")
    demo.follow("state/outdated-import", leave=("sloth backup prune --trust-import",))
    demo.works("sloth up")


def test_a_kubeconfig_that_cannot_be_merged_into(demo, place, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(place / "mine"))
    with monkeypatch.context() as patch:
        refusing(patch, "mine")
        demo.fails("sloth kubeconfig --merge", "kubeconfig/not-written")
    demo.follow("kubeconfig/not-written", FILE="kept")
    assert "clusters" in (place / "kept").read_text()


def test_a_run_that_was_interrupted(demo, monkeypatch):
    real = demo.world.machines.apply

    def cut(wanted):
        monkeypatch.setattr(demo.world.machines, "apply", real)
        os.kill(os.getpid(), signal.SIGINT)
        return real(wanted)

    demo.world.write(workers=3)
    monkeypatch.setattr(demo.world.machines, "apply", cut)
    demo.fails("sloth up", "run/interrupted")
    demo.follow("run/interrupted")
    assert len(demo.world.living()) == 4


@pytest.mark.parametrize(
    ("pool", "code"),
    [
        ("location: fsn1", "cloud/no-size"),
        ("size: cx23", "cloud/no-location"),
        ("size: cx23, location: fsn1, spot: true", "cloud/not-possible"),
    ],
)
def test_a_pool_at_a_cloud(place, somebody, pool, code):
    def write(more):
        pools = f"[{{name: cp, role: control-plane}}, {{name: work, role: worker, provider: hcloud, {more}}}]"
        (place / SPEC).write_text(
            f"apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {{name: shop}}\nspec: {{pools: {pools}}}\n"
        )

    write(pool)
    somebody.fails("sloth validate", code)
    somebody.follow(code, NAME="hcloud")
    write("size: cx23, location: fsn1")
    somebody.works("sloth validate")


def test_a_pool_of_existing_hosts(demo):
    pool = "    - {name: rack, role: worker, provider: ssh, hosts: [{name: one, address: 203.0.113.10}%s]}\n"
    text = demo.world.spec.read_text()
    demo.world.spec.write_text(text + pool % "")
    demo.works("sloth up")
    demo.fails("sloth nodes add rack", "usage/existing-hosts")
    demo.world.spec.write_text(text + pool % ", {name: two, address: 203.0.113.11}")
    demo.follow("usage/existing-hosts")
    assert "rack-two" in demo.world.living()


def test_a_new_passphrase(demo, monkeypatch):
    demo.fails("sloth certs rotate --passphrase", "usage/no-new-passphrase")
    monkeypatch.setenv("SLOTH_NEW_PASSPHRASE", "swordfish and friends")
    demo.follow("usage/no-new-passphrase")


def test_what_is_no_cloud_has_no_offers(demo):
    demo.fails("sloth providers show local --live", "usage/no-offers")
    [line] = demo.told("usage/no-offers")
    demo.works(line.replace("--live", "local"))


def test_a_distribution_that_does_not_say_how_kubernetes_is_asked(demo, monkeypatch):
    class Mute(Toy):
        kubectl = None

    monkeypatch.setattr(registry, "distribution", lambda _: Mute())
    demo.fails("sloth nodes reboot work-1", "usage/not-able")
    demo.follow("usage/not-able")


def test_certificates_of_a_distribution_that_does_not_tell_of_them(demo):
    demo.fails("sloth certs rotate", "certs/not-supported")
    demo.follow("certs/not-supported")


def test_keys_are_not_changed_while_a_node_is_away(demo):
    demo.world.machines.stop("work-1")
    still_works = lambda host, match: f"mesh.path.work-1=1420 1\n{toy._inspect(host, match)}"  # noqa: E731
    override(demo.world.host("cp-1"), r"uname -s -r -m.*", still_works)
    demo.fails("sloth certs rotate --mesh-keys", "certs/nodes-absent")
    demo.follow("certs/nodes-absent", NODE="work-1")
    assert "work-1" not in demo.world.living()


def test_a_lock_that_was_taken_away(demo, place, monkeypatch):
    real = demo.world.machines.apply

    def taken(wanted):
        (place / "data/clusters/demo/lock").unlink()
        monkeypatch.setattr(demo.world.machines, "apply", real)
        return real(wanted)

    demo.world.write(workers=3)
    monkeypatch.setattr(demo.world.machines, "apply", taken)
    demo.fails("sloth up", "state/lock-lost")
    demo.follow("state/lock-lost")
    demo.works("sloth up")
