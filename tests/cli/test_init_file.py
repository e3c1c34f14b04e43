"""`sloth init` writes its file on a terminal, and `--provider` gives a spec that needs no edit."""

import json
import re
from contextlib import nullcontext
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.config.load import load
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import ConfigError
from sloth.runtime.resolve_spec_secrets import require_cloud_addon_secrets

COVERS = (
    "sloth/cli/init_write_spec_file.py",
    "sloth/cli/init.py",
    "sloth/config/add_cloud_addons_to_new_spec.py",
    "sloth/runtime/resolve_spec_secrets.py",
)

CLOUDS = [name for name in registry.names("providers") if find_cloud(name)]
WITH_ADDONS = ["aws", "azure", "digitalocean", "gcp", "hcloud"]
IDS = dict.fromkeys(("ARM_CLIENT_ID", "ARM_TENANT_ID", "ARM_SUBSCRIPTION_ID"), "00000000-0000-0000-0000-000000000001")
IDS["GOOGLE_PROJECT"] = "shop-1234"
KIND = "apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\n"
ORIGINS = ["", "--template ha", "--provider eks", "--provider local", "--provider ssh", "--provider hcloud", "--from -"]


@pytest.fixture(autouse=True)
def enter(tmp_path, monkeypatch):
    """Go into a new folder, as on a terminal and without credentials."""

    def enter_folder(name):
        (tmp_path / name).mkdir()
        monkeypatch.chdir(tmp_path / name)

    for variable in (name for cloud in CLOUDS for each in find_cloud(cloud).credentials for name in each.names):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.setattr("sloth.cli.init.should_write_file", lambda: True)
    enter_folder("shop")
    return enter_folder


def run(line, typed=KIND, **env):
    return CliRunner().invoke(app, line.split(), input=typed, env=env)


def read_spec():
    return yaml.safe_load(Path("sloth.yaml").read_text())


def list_warnings():
    done = run("validate -o json")
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)["warnings"]


@pytest.mark.parametrize("origin", ORIGINS)
def test_it_writes_the_file_with_the_name_of_the_folder(origin):
    assert run(f"init {origin}").stdout.startswith("shop: wrote sloth.yaml\nnext: ")
    assert read_spec()["metadata"]["name"] == "shop"


@pytest.mark.parametrize("origin", ORIGINS)
@pytest.mark.parametrize("name", ["sloth.yaml", "sloth.yml"])
def test_it_neither_replaces_nor_hides_a_spec(origin, name):
    Path(name).write_text("mine")
    assert "usage/file-exists" in run(f"init {origin}").stderr
    assert {path.name: path.read_text() for path in Path().iterdir()} == {name: "mine"}


@pytest.mark.parametrize("provider", ["local", "ssh"])
def test_a_spec_without_a_cloud_is_valid_in_an_empty_home(provider, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    run(f"init --provider {provider}")
    assert {pool["provider"] for pool in read_spec()["spec"]["pools"]} == {provider}
    assert list_warnings() == []


def test_json_writes_nothing():
    assert json.loads(run("init -o json").stdout)["data"]["spec"] == render_starter_spec("demo")
    assert not list(Path().iterdir())


@pytest.mark.parametrize(("folder", "name"), [("My Café_2", "my-cafe-2"), ("2027", "k8s-2027"), ("店", "demo"), ("no", "no")])
def test_any_folder_gives_a_valid_name(enter, folder, name):
    enter(folder)
    run("init")
    assert read_spec()["metadata"]["name"] == name


@pytest.mark.parametrize(("words", "name"), [("", "shop-3"), ("shop", "shop"), ("--from -", "shop-2")])
def test_a_known_name_is_avoided_or_pointed_out(monkeypatch, words, name):
    monkeypatch.setattr("sloth.cli.init_write_spec_file.list_cluster_names", lambda *_, **__: ["shop", "shop-2"])
    done = run(f"init {words}", typed=f"{KIND}name: shop-2\n")
    assert read_spec()["metadata"]["name"] == name
    assert ("the state has a cluster" in done.stderr) == bool(words)


@pytest.mark.parametrize(
    ("cloud", "distribution"),
    [*((cloud, "kubeadm") for cloud in CLOUDS), *((cloud, name) for cloud in ("aws", "gcp") for name in ("k3s", "rke2"))],
)
def test_a_clouds_spec_has_its_addons_and_no_warning(enter, cloud, distribution):
    enter("long" * 20)
    done = run(f"init --provider {cloud} --distribution {distribution}", **IDS)
    assert done.exit_code == 0, done.output
    names = [addon["name"] for addon in read_spec()["spec"].get("addons", ())]
    assert names == ([f"{cloud}-ccm", f"{cloud}-csi", "traefik"] if cloud in WITH_ADDONS else [])
    assert list_warnings() == []


@pytest.mark.parametrize(
    ("cloud", "env", "advice"),
    [
        ("hcloud", {}, "set CLUSTER_HCLOUD_TOKEN and HCLOUD_TOKEN, then run sloth up"),
        ("vultr", {}, "set VULTR_API_KEY, then run sloth up"),
        ("hcloud", {"HCLOUD_TOKEN": "token-k2Jx81", "CLUSTER_HCLOUD_TOKEN": "token-k2Jx81"}, "sloth up"),
        ("digitalocean", {"DIGITALOCEAN_ACCESS_TOKEN": "token-k2Jx81"}, "set CLUSTER_DIGITALOCEAN_TOKEN, then"),
    ],
)
def test_it_names_the_missing_variables_and_writes_no_secret(cloud, env, advice):
    assert f"next: {advice}" in run(f"init --provider {cloud}", **env).stdout
    assert "token-k2Jx81" not in Path("sloth.yaml").read_text()


@pytest.mark.parametrize("cloud", sorted(WITH_ADDONS))
def test_the_addons_never_get_the_operators_key(cloud):
    keys = {each.variable: "key-k2Jx81" for each in registry.provider(cloud).credentials if each.secret}
    run(f"init --provider {cloud}", **keys, **IDS)
    values = [value for entry in read_spec()["spec"]["addons"] for value in entry["values"].values()]
    variables = [value["env"] for value in values if isinstance(value, dict)]
    assert [name.startswith("CLUSTER_") for name in variables] == ([] if cloud == "aws" else [True, True])


def test_the_addons_of_aws_use_the_role_of_the_control_plane():
    run("init --provider aws")
    spec = read_spec()["spec"]
    assert [entry["values"] for entry in spec["addons"][:2]] == [{"pool": "control"}] * 2
    assert {pool["name"]: len(pool.get("policies", ())) for pool in spec["pools"]} == {"control": 2, "work": 0}


@pytest.mark.parametrize(("typed", "has_addons"), [("\n", False), ("My Shop\n" + f"{IDS['ARM_CLIENT_ID']}\n" * 3, True)])
def test_it_asks_for_a_missing_id(monkeypatch, typed, has_addons):
    monkeypatch.setattr("sloth.cli.init.is_interactive", lambda: True)
    done = run("init --provider azure", typed + "\n")  # the last answer declines a backup location
    assert ("addons" in read_spec()["spec"]) == has_addons == ("fill in " not in done.stderr)


def test_google_cloud_gets_its_addons_before_the_project_is_exported():
    run("init --provider gcp --distribution k3s")
    assert [entry["name"] for entry in read_spec()["spec"]["addons"]] == ["gcp-ccm", "gcp-csi", "traefik"]


def test_commented_addons_come_with_what_they_replace():
    run("init --provider azure --distribution k3s")
    assert re.search(r"# disable: .*servicelb", Path("sloth.yaml").read_text())


@pytest.mark.parametrize(
    ("words", "hint"), [("Hetzner", "--provider hcloud"), ("google", "--provider gcp"), ("aws --template ha", "--help")]
)
def test_a_wrong_provider_writes_nothing(words, hint):
    assert f"sloth init {hint}" in run(f"init --provider {words}").stderr
    assert not list(Path().iterdir())


@pytest.mark.parametrize(("provider", "field", "count"), [("vultr", "", 1), ("vultr", "provider: local", 0), ("local", "", 0)])
def test_validate_warns_of_a_pool_without_provider_beside_a_cloud(provider, field, count):
    run(f"init --provider {provider}")
    with Path("sloth.yaml").open("a") as file:
        file.write(f"    - {{name: more, role: worker, {field}}}\n")
    assert sum("pool `more` has no provider" in text for text in list_warnings()) == count


@pytest.mark.parametrize(
    ("cloud", "variable", "value", "refusal"),
    [
        ("aws", "AWS_ACCESS_KEY_ID", "ASIAk2Jx81", "temporary key"),
        ("aws", "AWS_ACCESS_KEY_ID", "AKIAk2Jx81", ""),
        ("gcp", "GOOGLE_CREDENTIALS", "k2Jx81.json", "a path"),
        ("gcp", "GOOGLE_CREDENTIALS", '{"private_key": "k2Jx81"}', ""),
    ],
)
def test_a_later_login_that_serves_no_pod_is_refused(monkeypatch, cloud, variable, value, refusal):
    run(f"init --provider {cloud}", **IDS)
    key = "accessKeyId: {env: CLUSTER_AWS_ACCESS_KEY_ID}\n        secretAccessKey: {env: CLUSTER_AWS_SECRET_ACCESS_KEY}"
    Path("sloth.yaml").write_text(Path("sloth.yaml").read_text().replace("pool: control", key))
    monkeypatch.setenv("CLUSTER_AWS_SECRET_ACCESS_KEY", "secret-k2Jx81")
    monkeypatch.setenv(f"CLUSTER_{variable}", value)
    with pytest.raises(ConfigError, match=refusal) if refusal else nullcontext():
        require_cloud_addon_secrets(load(["sloth.yaml"]))
