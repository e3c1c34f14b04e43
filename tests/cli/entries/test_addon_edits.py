"""`addons add` and `remove` keep the spec's file and the cluster in step."""

import pytest

from sloth.config.enable_and_disable_addons import disable_addon, enable_addons
from sloth.config.load import load
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import ConfigError, UsageError
from sloth.fleet.spec_source import list_unapplied_edits
from sloth.kube import Client
from sloth.model.common_command_options import Options
from sloth.operations.addons.actions import add_addons
from sloth.operations.addons.parse_set_flags import parse_settings
from sloth.operations.addons.spec_edit import is_addon_enabled, plan_addition, plan_removal

COVERS = (
    "sloth/operations/addons/spec_edit.py",
    "sloth/operations/addons/parse_set_flags.py",
    "sloth/operations/addons/command.py",
    "sloth/config/enable_and_disable_addons.py",
)


def test_file_and_cluster_change_together(greeted):
    world = greeted.world
    for line, is_installed in (
        ("add hello", True),
        ("remove hello --yes", False),
        ("install hello --set text=12", True),
        ("remove hello --yes --cluster demo", False),
        ("add hello", True),
    ):
        before = world.spec.read_bytes(), world.state.load().addons
        greeted.works(f"sloth addons {line} --dry-run")
        assert (world.spec.read_bytes(), world.state.load().addons) == before
        greeted.works(f"sloth addons {line}")
        loaded, record = load([world.spec]), world.state.load()
        assert is_addon_enabled(loaded.spec, "hello") == ("hello" in record.addons) == is_installed
        assert list_unapplied_edits(loaded, record) == []
    with Client(greeted.server.connection) as client:
        assert client.get("configmaps", "hello", "kube-system")["data"]["text"] == "12"


def test_refusals_leave_the_file(greeted, monkeypatch):
    def refused(line, code):
        before = greeted.world.spec.read_bytes()
        assert [error["code"] for error in greeted.document(f"sloth addons {line}")[1]["errors"]] == [code]
        assert greeted.world.spec.read_bytes() == before

    refused("add repo/chart", "plugin/unknown-addon")
    refused("add hello --set txt=a", "config/unknown-key")
    refused("add hello other --set text=a", "usage/not-together")
    greeted.world.addons("[hello]")
    monkeypatch.setattr("sloth.runtime.confirmation.ask_yes_no", lambda *_: False)
    refused("remove hello", "usage/not-confirmed")
    greeted.works("sloth addons remove hello --yes")
    with Client(greeted.server.connection) as client:
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "hello", "namespace": "kube-system"}})
    refused("add hello", "addons/installed-by-others")


@pytest.mark.parametrize(
    "addons", ["", "  addons:  # ours\n", "  addons: [cert-manager]\n", "  addons:\n    - cert-manager  # TLS für 店 🦥\n"]
)
@pytest.mark.parametrize(("encoding", "newline"), [("utf-8", "\n"), ("utf-16", "\r\n")])
def test_edits_keep_every_other_line(tmp_path, addons, encoding, newline):
    spec, text = tmp_path / "sloth.yaml", (render_starter_spec("shop") + addons).replace("\n", newline)
    spec.write_bytes(text.encode(encoding))
    added = enable_addons(load([spec]), ["traefik"], {})
    assert is_addon_enabled(added.loaded.spec, "traefik")
    spec.write_bytes(added.texts[str(spec)])
    removed = disable_addon(added.loaded, "traefik", is_default=False)
    assert removed.texts[str(spec)].decode(encoding).removesuffix(f"  addons:{newline}") == text


def test_a_default_is_switched_off_and_the_pod_network_is_not(tmp_path):
    spec = tmp_path / "sloth.yaml"
    spec.write_text(render_starter_spec("shop") + "  network: {cni: cilium}\n")
    loaded = load([spec])
    assert plan_removal(Options(), loaded, None, "cilium") is None
    [entry] = plan_removal(Options(), loaded, None, "metrics-server").loaded.spec.addons
    assert (entry.name, entry.enabled) == ("metrics-server", False)


def test_settings_keep_text_as_text():
    typed = {"2": 2, "true": True, "1.30": "1.30", "007": "007", "no": "no", "a: b #c=d": "a: b #c=d", "{env: A}": {"env": "A"}}
    assert {text: parse_settings([rf"a.b\.c={text}"], {})["a", "b.c"] for text in typed} == typed
    for wrong in ("a", "=1", "a..b=1", "a[0]=1"):
        with pytest.raises(UsageError):
            parse_settings([wrong], {})


def test_an_addition_before_the_first_up_says_what_it_did(tmp_path):
    spec, overlay = tmp_path / "sloth.yaml", tmp_path / "test.yaml"
    spec.write_text(render_starter_spec("shop"))
    overlay.write_text("metadata: {name: test}\n")
    for files, settings, words in (
        ([spec], ["replicas=2"], "added metrics-server, and set replicas\n"),
        ([spec], [], "already has metrics-server"),
        ([spec, overlay], ["replicas=3"], "test.yaml: set replicas of metrics-server\n"),
    ):
        options = Options(files=tuple(files), state_dir=tmp_path / "data")
        assert words in add_addons(options, ["metrics-server"], settings, yes=False, lose_volumes=False).text


def test_a_removal_asks_with_its_edit(greeted, monkeypatch):
    greeted.world.addons("[hello]")
    questions = []
    monkeypatch.setattr("sloth.runtime.confirmation.ask_yes_no", lambda _, question: questions.append(question))
    assert greeted.document("sloth addons remove hello")[0] == 2
    assert "switched hello off" in questions[0]


def test_unset_removes_one_value_and_refuses_what_another_file_sets(tmp_path):
    base, overlay = tmp_path / "sloth.yaml", tmp_path / "overlay.yaml"
    entry = (
        "  addons:\n  - name: shop\n    use: app\n    values:\n      image: shop:1\n      env:\n        a.b: x\n        C: y\n"
    )
    base.write_text(f"metadata: {{name: demo}}\nspec:\n  pools: [{{name: control, role: control-plane}}]\n{entry}")

    def unset(*keys, files=(base,)):
        return plan_addition(Options(files=files), ["shop"], [], keys)

    def read_env(edit):
        return next(addon.values["env"] for addon in edit.loaded.spec.addons if addon.name == "shop")

    assert read_env(unset(r"env.a\.b")) == {"C": "y"} and read_env(unset(r"env.a\.b", "env.C")) == {}
    assert not unset("env.MISSING").texts
    for env in ("{C: z}", "{D: z}"):
        overlay.write_text(f"metadata: {{name: demo}}\nspec: {{addons: {{shop: {{values: {{env: {env}}}}}}}}}\n")
        with pytest.raises(ConfigError) as caught:
            unset("env.C", files=(base, overlay))
        assert caught.value.code == "config/not-editable"
