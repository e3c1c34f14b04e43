"""Windows, node repair and patches of the services, against their fakes and without the engine."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from sloth.clouds.mark_owned_pulumi_properties import collect_ownership_marks
from sloth.model.maintenance_settings import MaintenanceSpec
from sloth.pulumi.property_ownership import examine_property
from tests.clouds import strict
from tests.managed.services.samples import declare, plan, plugins, pool, spec

SUNDAY = "0 3 * * 0"


def window(line=SUNDAY, hours=4, **more):
    return MaintenanceSpec(window=line, duration=hours * 3600, **more)


@pytest.mark.parametrize(
    ("name", "maintenance", "field"),
    [
        *((name, window(hours=3), ".duration") for name in ("aks", "gke")),
        *((name, window(line), ".window") for name in ("aks", "gke") for line in ("0 3,15 * * *", "0 3 * 6 0", "never")),
        ("aks", window(hours=4.5), ".duration"),
        ("aks", window("0 3 * * 6,0"), ".window"),
        ("gke", window("@monthly"), ".window"),
        ("gke", window(updates=("os",)), ".updates"),
    ],
)
def test_what_a_cloud_cannot_express_is_refused_by_its_field(name, maintenance, field):
    problems = plugins(name)[0].check(spec(name, maintenance=maintenance))
    assert [each.where for each in problems] == [f"spec.maintenance{field}"]


@pytest.mark.parametrize("name", ["aks", "gke"])
@pytest.mark.parametrize(
    ("days", "rule", "fields"),
    [
        ("* * 0-7", "FREQ=DAILY", {"frequency": "Daily"}),
        ("* * 7", "FREQ=WEEKLY;BYDAY=SU", {"frequency": "Weekly", "dayOfWeek": "Sunday"}),
        ("2 * *", "FREQ=MONTHLY;BYMONTHDAY=2", {"frequency": "AbsoluteMonthly", "dayOfMonth": 2}),
    ],
)
def test_window_becomes_the_clouds_own(name, fake, days, rule, fields):
    maintenance = window(f"30 22 {days}", hours=16)
    assert plugins(name)[0].check(spec(name, maintenance=maintenance)) == []
    declare(name, fake, plan(name, maintenance=maintenance))
    if name == "gke":
        times = {"startTime": "2024-01-01T22:30:00Z", "endTime": "2024-01-02T14:30:00Z"}
        assert fake.cluster["maintenancePolicy"]["recurringWindow"] == {**times, "recurrence": rule}
    else:
        wanted = {**fields, "interval": 1, "duration": 16, "startTime": "22:30", "utcOffset": "+00:00"}
        assert fake.cluster["maintenanceWindowAutoUpgrade"] == fake.cluster["maintenanceWindowNodeOs"] == wanted


@pytest.mark.parametrize("name", ["aks"])
@pytest.mark.parametrize(("updates", "channels"), [(("os",), (None, "NodeImage")), (("patches",), ("patch", "None"))])
def test_updates_choose_the_channels(name, fake, updates, channels):
    declare(name, fake, plan(name, maintenance=window(updates=updates), maintains_itself=True))
    assert (fake.cluster["automaticUpgradeChannel"], fake.cluster["nodeOsUpgradeChannel"]) == channels


@pytest.mark.parametrize("name", ["aks", "eks"])  # GKE's have always had both
@pytest.mark.parametrize("new", [True, False])
def test_only_new_clusters_get_repair_and_patches(name, fake, new):
    declare(name, fake, plan(name, maintains_itself=new))
    fields = ("automaticUpgradeChannel", "nodeRepairConfig", "releaseVersion", "nodeOsUpgradeChannel")
    found = [item.inputs[field] for item in fake.items.values() for field in fields if field in item.inputs]
    assert found == ([{"aks": "patch", "eks": {"enabled": True}}[name]] if new else [])


@pytest.mark.parametrize("name", ["aks"])
def test_patch_of_the_cloud_is_no_drift_and_holds_no_upgrade_back(name, fake):
    (service, cloud), marks = plugins(name), {}
    strict.run(fake, lambda: (collect_ownership_marks(marks), service.declare(cloud, plan(name))))
    for resource, key, wrap in (
        ("cluster", "kubernetesVersion", str),
        ("cluster", "defaultNodePool", lambda version: {"orchestratorVersion": version}),
        ("work1", "orchestratorVersion", str),
    ):
        for asked, is_settled in (("1.35", True), ("1.36", False)):
            versions = {"declared": asked, "stored": "1.35", "known": "1.35", "live": "1.35.9"}
            reading = SimpleNamespace(**{source: {key: wrap(version)} for source, version in versions.items()})
            finding = examine_property(reading, key, marks[resource])
            assert (finding.is_settled, [each.is_news for each in finding.kept]) == (is_settled, [False] * is_settled)


@pytest.mark.parametrize("name", ["eks"])
def test_only_a_later_image_is_offered_and_then_declared(name, fake):
    service, cloud = plugins(name)
    declare(name, fake, plan(name, pool(name), pool(name, "batch1", image="1.35.2-20270201")))
    for day, found in (("20261201", {}), ("20270101", {"work1": "1.35.2-20270101"})):
        fake.image_day = day
        assert strict.run(fake, lambda: service.find_newer_images(cloud, spec(name), ["work1", "batch1"])) == found
