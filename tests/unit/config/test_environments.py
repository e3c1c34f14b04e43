"""An environment has its own secrets, and its edits stay in its overlay."""

from pathlib import Path

import pytest

from sloth.config.edit_spec_file import edit_pool_nodes
from sloth.config.enable_and_disable_addons import disable_addon, enable_addons
from sloth.config.load import load
from sloth.config.set_spec_values_by_path import edit_values
from sloth.errors import ConfigError
from sloth.runtime.list_file_and_env_references import list_references

COVERS = ("sloth/config/apply_environment_overlays.py",)

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  pools: [{name: cp, role: control-plane}, {name: work, role: worker, count: 2}]
  git: {token: {env: FORGE_TOKEN}}
  notify: {url: {file: notify.txt}, heartbeat: {env: HEARTBEAT}}
  backup: {to: "s3://bucket/shop?region=eu-central-1", accessKey: {env: KEY}, secretKey: {vault: "secret/s3#key"}}
  kubernetes: {registries: {logins: {ghcr.io: {username: shop, password: {env: PULL}}}}}
  host:
    files: [{path: /etc/motd, content: {file: motd}}]
    commands: [{name: agent, run: "true", env: {LICENCE: {env: LICENCE}}}]
  addons:
    - {name: shop, use: app, secrets: {PAY: {env: PAY}}, values: {image: "example.com/shop:1", port: 80, envFile: live.env}}
    - {name: wiki, chart: ./wiki, secrets: {db.password: {command: [pass, wiki]}}, values: {file: [plain.yaml, sealed.yaml]}}
    - {name: registry, values: {users: {file: users}}}
"""


@pytest.fixture
def staging(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("sloth.yaml").write_text(SPEC)
    Path("sealed.yaml").write_text("key: ENC[x]\nsops: {mac: x}\n")
    Path("sloth.d").mkdir()

    def write(text):
        Path("sloth.d/staging.yaml").write_text(text)
        return load(["sloth.yaml"], env="staging")

    return write


def list_sources(loaded):
    return {each.target for each in list_references(loaded.raw)}


def test_no_stored_secret_is_inherited(staging):
    loaded = staging("{}")
    variables = "NOTIFY_URL HEARTBEAT KEY BACKUP_SECRET_KEY PULL LICENCE PAY WIKI_DB_PASSWORD REGISTRY_USERS"
    assert loaded.spec.name == "shop-staging"
    assert list_sources(loaded) == {"FORGE_TOKEN", "motd", "sloth.d/staging.env", *(f"STAGING_{x}" for x in variables.split())}
    assert list(loaded.spec.addons[1].values_files) == ["plain.yaml", "sloth.d/staging.sealed.yaml.enc"]


def test_overlay_shares_a_secret_by_repeating_the_reference(staging):
    shop = "{secrets: {PAY: {env: PAY}}, values: {envFile: live.env}}"
    sources = list_sources(staging(f"spec: {{notify: {{url: {{env: OTHER}}}}, addons: {{shop: {shop}}}}}"))
    assert {"PAY", "live.env", "OTHER", "STAGING_KEY"} <= sources


def test_overlay_of_the_main_cluster_keeps_its_secrets(staging):
    assert staging("metadata: {name: shop}").raw == load(["sloth.yaml"]).raw


def test_any_overlay_that_names_another_cluster_has_its_own_secrets(staging):
    Path("other.yaml").write_text("metadata: {name: 2nd-shop}")
    assert "_2ND_SHOP_PAY" in list_sources(load(["sloth.yaml", "other.yaml"]))


@pytest.mark.parametrize("overlay", ["{}\n", "metadata: {name: test}\n", "spec:\n  pools:\n    - {name: cp, count: 1}\n"])
def test_edit_for_an_environment_leaves_the_main_spec_alone(staging, overlay):
    loaded = staging(overlay)
    edits = [edit_pool_nodes(loaded, {"work": 1}), edit_values(loaded, {"pools.work.count": 1})]
    assert [each.loaded.spec.pools[1].count for each in edits] == [1, 1]
    edits += [enable_addons(loaded, ["cert-manager"], {}), disable_addon(loaded, "shop", is_default=False)]
    enabled = [[addon.name for addon in each.loaded.spec.addons if addon.enabled] for each in edits[2:]]
    assert enabled == [["shop", "wiki", "registry", "cert-manager"], ["wiki", "registry"]]
    with pytest.raises(ConfigError):
        enable_addons(loaded, ["shop"], {}, [("port",)])
    assert [list(each.texts) for each in edits] == [["sloth.d/staging.yaml"]] * 4
