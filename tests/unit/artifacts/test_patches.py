"""Patches of addons, containerd and runc that this sloth does not list."""

import json
from dataclasses import replace

import pytest

from sloth.addon_manager.definition import catalogue, load_addon
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.artifacts import find_newest_patch_release
from sloth.config.default_addons import with_defaults
from sloth.config.load import load
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.kubernetes_version_rules import RUNTIMES, format_minor_version
from sloth.runtime.choose_component_versions import choose_components
from sloth.runtime.fetch_node_artifacts import prepare_delivery
from sloth.runtime.find_containerd_runc_patches import find_runtime_patches, with_runtime_patches
from sloth.runtime.find_newest_kubernetes_patch import explain_unknown_patches
from sloth.runtime.kubernetes_version import untested_warnings
from tests.unit.artifacts.test_version_choice import running, site  # noqa: F401  a fixture
from tests.version_data import NEWEST, OWN

COVERS = (
    "sloth/runtime/find_containerd_runc_patches.py",
    "sloth/runtime/choose_component_versions.py",
    "sloth/runtime/find_newest_kubernetes_patch.py",
)

LISTED = OWN.releases["kubeadm"][NEWEST]


def patch_of(version, number=900):
    return f"{version.rpartition('.')[0]}.{number}"


@pytest.fixture
def shop(site):  # noqa: F811
    return site


def test_every_addon_takes_any_patch_and_builds_none_from_anothers_source():
    for each in filter(lambda each: each.images, catalogue()):
        listed, kubernetes = each.releases[0], each.releases[0].kubernetes[1]
        version = patch_of(listed.version)
        release = each.exactly(version.removeprefix("v"))
        assert release == each.release(kubernetes, version) == each.newest(kubernetes, version)
        needs = each.needs(release)
        images = [need for need in needs if need.kind == "image" and need.version == version]
        assert images and not any(need.source or need.source_version for need in images)
        assert all(need.url for need in needs if need.kind == "file")
        for wrong in ("v99.0.0", f"{version}-rc.1", f"{version}\n", f"{version}/x", patch_of(version, "01"), ""):
            assert each.exactly(wrong) is None
    assert load_addon("sloth-ui").exactly("v1.0.900") is None


def test_spec_names_a_patch_with_one_warning_and_the_lock_keeps_it(shop):
    version, document = patch_of(load_addon("traefik").releases[0].version), shop.load().raw
    for entry, pinned in (({"name": "traefik", "version": version}, {}), ("traefik", {"traefik": version})):
        shop.file.write_text(json.dumps({**document, "spec": {**document["spec"], "addons": [entry]}}))
        spec = with_defaults(load([shop.file]).spec, None, pinned)
        assert f"traefik {version}" in [each.title for each in chosen(spec, NEWEST)]
        assert sum(version in text for text in list_addon_warnings(spec, NEWEST)) == 1
    assert sum("untested on" in text for text in list_addon_warnings(spec, "v1.99.0")) == 1


@pytest.mark.parametrize("name", RUNTIMES)
def test_written_runtime_wins_also_over_a_later_one(shop, name):
    wanted = patch_of(LISTED[name])
    record = running(NEWEST).with_components(NEWEST, {name: patch_of(wanted, 901)})
    loaded = shop.load(shop.mirror((name, patch_of(wanted, 902))), **{name: wanted[1:]})
    assert choose_components(loaded, NEWEST, record)[name] == wanted
    assert find_runtime_patches(loaded, NEWEST, record) == {}
    assert wanted in untested_warnings(loaded.spec, NEWEST)[0]
    for artifacts, version in (({}, "v99.0.0"), ({"source": "build"}, wanted)):
        with pytest.raises((SlothError, ManyErrors)) as caught:
            shop.load(artifacts, **{name: version})
        assert [error.code for error in flat([caught.value])] == ["config/unknown-version"]


def test_upgrade_takes_the_newest_released_patch_and_pins_it(shop, monkeypatch):
    base, wanted, record = OWN.newest["containerd"], patch_of(LISTED["containerd"]), running(NEWEST)
    # GitHub's REST API, "List matching references" and "Get a release by tag name". 901 is tagged, but not released.
    tags = [patch_of(wanted, number) for number in (0, 99, 900, 901, "902-rc.1")]
    pages = {
        f"{base}/git/matching-refs/tags/{patch_of(wanted, '')}": json.dumps([{"ref": f"refs/tags/{tag}"} for tag in tags]),
        f"{base}/releases/tags/{wanted}": json.dumps({"prerelease": False, "assets": [{"name": "a.tar.gz"}]}),
    }
    monkeypatch.setattr(find_newest_patch_release, "_read_with_deadline", lambda url, _: pages.get(url, ""))
    assert find_runtime_patches(shop.load({"source": "build"}), NEWEST, record) == {}
    loaded = shop.load({"source": "upstream"})
    assert find_runtime_patches(loaded, NEWEST, replace(record, upgrade={"to": NEWEST})) == {}
    with monkeypatch.context() as patch:
        patch.setenv("SLOTH_VERSION_CHECK", "off")
        assert find_runtime_patches(loaded, NEWEST, record) == {}
    patches = find_runtime_patches(loaded, NEWEST, record)
    assert patches == {"containerd": wanted}
    prepare_delivery(
        with_runtime_patches(loaded, patches), NEWEST, shop.emit, fetching=True, beside=(NEWEST, NEWEST), record=record
    )
    assert {pin["version"] for pin in json.loads(shop.lock.read_text())["artifacts"] if pin["name"] == "containerd"} == {wanted}
    assert choose_components(loaded, NEWEST, None)["containerd"] == wanted


def test_mirror_offers_its_patches_but_no_other_minor(shop):
    wanted = patch_of(LISTED["runc"])
    loaded = shop.load(shop.mirror(("runc", wanted), ("containerd", "v9.0.0")))
    assert find_runtime_patches(loaded, NEWEST, running(NEWEST)) == {"runc": wanted}


def test_each_default_component_with_a_table_has_an_end_of_support():
    for version, row in OWN.releases["kubeadm"].items():
        for name, release in {**row, "kubernetes": version}.items():
            assert name not in OWN.support or OWN.support[name][format_minor_version(release)]


@pytest.mark.parametrize("answers", [False, True])
def test_silent_source_is_not_up_to_date(shop, monkeypatch, tmp_path, answers):
    monkeypatch.setattr(find_newest_patch_release, "_read_cached", lambda *_: NEWEST if answers else "")
    mirror = shop.mirror(("runc", LISTED["runc"])) if answers else {"mirror": str(tmp_path / "absent")}
    for artifacts in ({"source": "upstream"}, mirror):
        assert bool(explain_unknown_patches(shop.load(artifacts), format_minor_version(NEWEST))) != answers
