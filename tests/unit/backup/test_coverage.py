"""Each claim is copied, excluded in the spec, or named in a warning."""

import time
from dataclasses import replace

import pytest

from sloth.backup.query_node_volumes import MAX_GIB
from sloth.health import backups
from sloth.health.finding_constructors import warning
from sloth.health.rule_registry import RULES, Rule
from sloth.health.run_rules_and_report import assess_health
from sloth.model.spec import BackupHook, BackupVolumesSpec
from sloth.operations.health.print_command_output import _list_backup_problems
from tests.unit.backup.test_protection import DAY
from tests.unit.backup.test_protection import shop as shop  # noqa: PLC0414

DISK = {"csi": {"driver": "csi.hetzner.cloud", "volumeHandle": "1"}}
MOUNTED = [DISK, {"nfs": {"server": "nas", "path": "/db"}}, {"csi": {"driver": "driver.longhorn.io", "volumeHandle": "pv"}}]


def find_codes(shop, **volumes):
    shop.backup = replace(shop.backup, volumes=BackupVolumesSpec(**volumes))
    return shop.find_codes()


def list_counted_codes(shop):
    """List the codes that change the exit code of `status`, and that are sent as notifications."""
    view = shop.look()
    rules = [rule for rule in RULES if rule.counts and rule.check.__module__ == backups.__name__]
    return {finding.code for rule in rules for finding in rule.apply(view)} - {"ok"}


@pytest.mark.parametrize("source", MOUNTED)
def test_mounted_claim_needs_a_copy_unless_the_spec_leaves_it_out(shop, source):
    shop.source = source
    shop.store(0.2, with_claim=False)
    assert find_codes(shop) == find_codes(shop, mounted=False, include=("shop/db",)) == {"claim-missing"}
    assert find_codes(shop, exclude=("shop/*",)) == find_codes(shop, mounted=False) == set()
    shop.store(5)
    assert find_codes(shop) == {"claim-stale"}
    shop.store(0.1)
    assert find_codes(shop, hooks=(BackupHook(claims=("shop/db",), stop=True),)) == set()


def test_manually_created_share_is_copied_only_on_request(shop):
    shop.source, shop.annotations = MOUNTED[1], {}
    shop.store(0.2, with_claim=False)
    assert find_codes(shop) == {"claim-uncopied"}
    assert find_codes(shop, mounted=True) == find_codes(shop, include=("*", "shop/db")) == {"claim-missing"}


@pytest.mark.parametrize(("days", "counted"), [(0.1, set()), (3, {"backup-claim-missing"})])
def test_new_claim_is_only_a_risk_until_the_schedule_has_missed_it(shop, days, counted):
    shop.created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(shop.now - days * DAY))
    shop.store(0.2, with_claim=False)
    assert (shop.find_codes(), list_counted_codes(shop)) == ({"claim-missing"}, counted)


def test_recreated_claim_is_a_warning_at_once(shop):
    shop.created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(shop.now))
    shop.store(0.2, volume="earlier")
    assert list_counted_codes(shop) == {"backup-claim-missing"}


@pytest.mark.parametrize("endangers_restore", [True, False])
def test_rule_declares_whether_its_findings_endanger_a_restore(shop, endangers_restore):
    shop.store(0.2)
    view, advice = shop.look(), warning("backup", "", "some advice", "sloth backup list", code="backup-advice")
    findings = Rule(lambda _: [advice], counts=False, endangers_restore=endangers_restore).apply(view)
    assert backups.describe_backups(view, findings)["protected"] is not endangers_restore
    assert bool(_list_backup_problems({"risks": [finding.as_dict() for finding in findings]})) is endangers_restore


@pytest.mark.parametrize("source", [{**DISK, "volumeMode": "Block"}, {"hostPath": {"path": "/db"}}, {"local": {"path": "/db"}}])
def test_claim_that_cannot_be_copied_is_a_warning_until_it_is_excluded(shop, source):
    shop.source, shop.annotations = source, {}
    shop.store(0.2, with_claim=False)
    assert find_codes(shop, mounted=True) == find_codes(shop, include=("shop/db",)) == {"claim-uncopied"}
    assert list_counted_codes(shop) == {"backup-claim-uncopied"}
    assert find_codes(shop, exclude=("shop/db",)) == set()


@pytest.mark.parametrize(("owners", "labels"), [('[{"kind":"Pod","controller":true}]', ""), ("", '{"sloth.dev/scratch":"true"}')])
def test_claim_that_ends_with_its_pod_or_a_restore_needs_no_copy(shop, owners, labels):
    shop.source, shop.owners, shop.labels = DISK, owners, labels
    shop.store(0.2, with_claim=False)
    assert find_codes(shop) == find_codes(shop, mounted=True) == set()


@pytest.mark.parametrize(("pattern", "codes"), [("shop/db", ["backup-hook-unused"]), ("shop/*", [])])
def test_hook_that_names_a_database_is_reported_as_harmless(shop, pattern, codes):
    shop.labels = '{"sloth.dev/backup":"postgres"}'
    shop.backup = replace(shop.backup, volumes=BackupVolumesSpec(hooks=(BackupHook(claims=(pattern,), stop=True),)))
    shop.store(0.2)
    risks = [risk for risk in assess_health(shop.look()).risks if risk.area == "backup"]
    assert [risk.code for risk in risks] == codes and not any(risk.endangers_restore for risk in risks)


def test_newest_copy_tells_whether_a_claim_nears_the_limit(shop):
    shop.store(0.2, unpacked=int(0.81 * MAX_GIB * 2**30))
    assert shop.find_codes() == {"claim-large"}
    shop.store(0.1, unpacked=int(0.79 * MAX_GIB * 2**30))
    assert shop.find_codes() == set()
