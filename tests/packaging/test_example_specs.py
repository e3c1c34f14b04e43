"""Every spec that a page shows is valid: a whole one as it stands, a part on top of the smallest cluster.

The smallest cluster has only a name, a control plane and a worker, so a part must show all other fields that it needs.
The reader's own charts and manifests are not looked for.
"""

from collections.abc import Iterator
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest
import yaml

from sloth import registry
from sloth.config.load import load
from sloth.errors import ConfigError
from sloth.manifests.addon_source_cache import ExternalAddons
from tests.packaging.test_docs import FENCE, PAGES, named

COVERS = ("docs/guide", "docs/reference", "README.md")

POOLS: dict[str, dict[str, Any]] = {
    "local": {},
    "aws": {"size": "t3.large", "location": "eu-central-1a"},
    "azure": {"size": "Standard_D2s_v5", "location": "westeurope"},
    "digitalocean": {"size": "s-2vcpu-4gb", "location": "fra1"},
    "gcp": {"size": "e2-standard-2", "location": "europe-west3-a"},
    "hcloud": {"size": "cx23", "location": "fsn1"},
}
# The cluster that a page is about, unless the page's path names a provider. The default is existing hosts.
PROVIDERS = {
    "docs/guide/cloud.md": "hcloud",
    "docs/guide/laptop.md": "local",
    "docs/reference/placement.md": "hcloud",
    "docs/reference/cloud-addons.md": "hcloud",
    "docs/clouds/eks.md": "aws",
}


def make_pool(name: str, role: str, provider: str) -> dict[str, Any]:
    host = {"name": "one", "address": "192.168.77.2" if role == "worker" else "192.168.77.1"}
    return {"name": name, "role": role, "provider": provider, **POOLS.get(provider, {"hosts": [host]})}


def place_part(part: Any, provider: str) -> dict[str, Any] | None:
    """Return the document in which a block has its place, or None if it is other YAML."""
    match part:
        case {"apiVersion": _} | {"metadata": {"annotations": _}}:  # an object of Kubernetes
            return None
        case {"spec": _}:
            return dict(part)
        case {"pools": _} | {"addons": _}:
            return {"spec": part}
        case {"links": _}:
            return {"spec": {"mesh": part}}
        case {"outbound": _}:
            return {"spec": {"providers": {provider: part}}}
        case {"hosts": _} | {"mounts": _} | {"size": _}:
            return {"spec": {"pools": [{"name": "work", "role": "worker", "provider": provider, **part}]}}
        case [{"role": _}, *_]:
            return {"spec": {"pools": part}}
        case [{"name": _}, *_]:
            return {"spec": {"addons": part}}
    return None


def complete_part(block: str, page: str) -> str | None:
    """Return a part with the name and the pools that it lacks, or None if it is other YAML."""
    provider = PROVIDERS.get(page) or next((name for name in POOLS if f"/{name}" in page), "ssh")
    document = place_part(next(yaml.safe_load_all(block), None), provider)
    if document is None:
        return None
    pools = document["spec"].setdefault("pools", [])
    if block.startswith("# sloth.d/"):  # an overlay, which changes pools that exist
        pools[:] = [make_pool(pool["name"], "worker", "local") | pool for pool in pools]
    is_managed = registry.managed(document["spec"].get("kubernetes", {}).get("distribution", "kubeadm"))
    roles = ["worker"] if is_managed else ["control-plane", "worker"]
    shown = {pool.get("role") for pool in pools}
    pools += [make_pool(role, role, provider) for role in roles if role not in shown]
    return yaml.safe_dump({"metadata": {"name": "shop"}, **document})


def list_examples() -> Iterator[Any]:
    for page in PAGES:
        text = page.read_text()
        for fence in FENCE.finditer(text):
            block = dedent(fence[1])
            where = "{}:{}".format(named(page), text.count("\n", 0, fence.start()) + 1)
            if "apiVersion: sloth.dev/v1" in block.splitlines():
                yield pytest.param(block, id=where)
            elif fence[0].lstrip(" `~").startswith("yaml") and (spec := complete_part(block, named(page))):
                yield pytest.param(spec, id=where)


def find_problems(text: str, folder: Path) -> str:
    path = folder / "sloth.yaml"
    path.write_text(text)
    try:
        addons = load([path]).spec.addons
    except ConfigError as error:
        return f"{error.summary}\n{error.detail}"
    return "\n".join(f"{addon.name} lacks its version" for addon in addons if ExternalAddons(folder).lacks_version(addon))


@pytest.mark.parametrize("text", list(list_examples()))
def test_example_is_valid(text, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".ssh").mkdir()
    for name in (".ssh/id_ed25519", "known_hosts"):  # the provider `ssh` checks that the reader has them
        (tmp_path / name).touch()
    if problems := find_problems(text, tmp_path):
        pytest.fail(problems, pytrace=False)


@pytest.mark.parametrize(
    ("block", "word"),
    [
        ("spec: {protekt: true}", "protekt"),
        ("- {name: traefik, values: {replikas: 2}}", "replikas"),
        ("- {name: db, chart: example/db}", "version"),
        ("spec: {pools: [{name: control, role: control-plane, provider: hcloud}]}", "size"),
    ],
)
def test_a_wrong_part_is_noticed(block, word, tmp_path):
    assert word in find_problems(complete_part(block, "README.md"), tmp_path)
