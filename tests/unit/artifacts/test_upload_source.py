"""An upload sends the pinned content, whatever other runs do to the cache's mirror meanwhile."""

import hashlib
import json
from pathlib import Path

import pytest

from sloth.config.load import load
from sloth.contracts.artifact_install_steps import deliver
from sloth.runtime import fetch_node_artifacts
from tests.unit.upgrade.etcd_world import NEW


@pytest.mark.usefixtures("internet")
def test_another_build_at_the_mirrors_path_is_not_sent(tmp_path, monkeypatch):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    pools = [{"name": "control", "role": "control-plane", "count": 1}]
    spec = {"pools": pools, "kubernetes": {"version": NEW[1:]}, "artifacts": {"source": "upstream"}}
    path = tmp_path / "sloth.yaml"
    path.write_text(json.dumps({"metadata": {"name": "shop"}, "spec": spec}))
    delivery = fetch_node_artifacts.prepare_delivery(
        fetch_node_artifacts.with_default_addons(load([path]), None), NEW, lambda event: None, fetching=True
    )
    assert {artifact.kind for artifact in delivery.artifacts} == {"binary", "image"}
    for artifact in delivery.artifacts:
        upload = deliver(artifact, delivery)[0]
        (tmp_path / "other").write_text("another build")
        (tmp_path / "other").replace(Path(delivery.store, artifact.file))
        assert hashlib.sha256(Path(upload.source).read_bytes()).hexdigest() == upload.sha256
