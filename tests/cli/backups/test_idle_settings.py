"""Settings that promise a backup and do nothing are reported, and change no exit code."""

import json

import pytest

COVERS = ("sloth/health/backups.py", "sloth/backup/pvc_coverage.py", "sloth/config/rules/backup.py")


@pytest.mark.needs("openssl")
def test_manual_backup_names_each_pattern_that_fits_no_claim(shop, envelope):
    shop.claim("orders")
    shop.claim("cache")
    shop.configure(volumes={"hooks": [{"claims": ["default/ord*", "shop/data-db-*"], "stop": True}]})
    for flags in ((), ("--claim", "default/cache")):
        code, document = envelope("backup", "create", *flags)
        assert (code, document["data"]["state"]) == (0, "whole")
        [warning] = [text for text in document["warnings"] if "no backup hook" in text]
        assert "`shop/data-db-*`" in warning


@pytest.mark.needs("openssl")
def test_status_names_the_hook_of_a_schedule_until_its_claim_exists(shop, data, sloth):
    shop.claim("cache")
    shop.configure(schedule="@daily", volumes={"hooks": [{"claims": ["default/ord*"], "stop": True}]})
    data("up")
    for command in ("status", "health"):
        report = data(command, None)
        assert "backup-hook-unused" in str(report["risks"])
        assert "backup-hook-unused" not in str(report["findings"])
        assert "`default/ord*`" in sloth(command).stdout
    shop.claim("orders")
    assert "backup-hook-unused" not in str(data("status", None))


@pytest.mark.parametrize(
    ("entry", "is_warned"),
    [
        ("velero", True),
        ({"name": "velero", "values": {"schedule": "@daily", "bucket": ""}}, True),
        ({"name": "velero", "values": {"schedule": ""}}, False),
        ({"name": "velero", "values": {"bucket": "shop-backups"}}, False),
        ({"name": "velero", "enabled": False}, False),
    ],
)
def test_velero_with_a_schedule_needs_a_bucket(tmp_path, monkeypatch, envelope, entry, is_warned):
    spec = {"pools": [{"name": "control", "role": "control-plane"}], "addons": [entry]}
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec}
    (tmp_path / "sloth.yaml").write_text(json.dumps(document))
    monkeypatch.chdir(tmp_path)
    code, result = envelope("validate")
    assert (code, "`bucket`" in str(result["warnings"])) == (0, is_warned)
