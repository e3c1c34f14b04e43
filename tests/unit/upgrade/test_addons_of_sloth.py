"""Addons that sloth installed, against the target of an upgrade."""

from dataclasses import replace

from sloth.operations.upgrade import addon_compatibility
from sloth.operations.upgrade.addon_compatibility import check_unsupported_addons, check_untested_addons
from sloth.phases.nodes.rolling.build_preflight_findings import get_severity_label

UPGRADE = "sloth addons upgrade cert-manager --to v1.21.3"


def break_releases(monkeypatch, prefix):
    known = addon_compatibility.load_addon("cert-manager")
    broken = {"broken_since": "1.36", "broken_reason": "it needs a removed API"}
    releases = tuple(replace(release, **broken) if release.version.startswith(prefix) else release for release in known.releases)
    monkeypatch.setattr(addon_compatibility, "load_addon", lambda name: replace(known, releases=releases))


def test_an_addon_whose_releases_all_fail_on_the_target_blocks(monkeypatch):
    assert check_unsupported_addons(["cert-manager"], "v1.99.0") == []
    break_releases(monkeypatch, "v")
    (found,) = check_unsupported_addons(["cert-manager"], "v1.36.3")
    assert (get_severity_label(found), found.hint) == ("blocks", "sloth addons show cert-manager")
    assert "it needs a removed API" in found.summary


def test_an_installed_version_warns_above_its_range_and_blocks_with_a_known_break(monkeypatch):
    assert check_untested_addons({"cert-manager": "v1.21.3", "shop": "folder"}, "v1.35.1", "v1.36.3") == []
    (found,) = check_untested_addons({"cert-manager": "v1.20.2"}, "v1.35.1", "v1.36.3")
    assert (get_severity_label(found), found.hint) == ("warns", UPGRADE)
    break_releases(monkeypatch, "v1.20")
    (found,) = check_untested_addons({"cert-manager": "v1.20.2"}, "v1.35.1", "v1.36.3")
    assert (get_severity_label(found), found.hint) == ("blocks", UPGRADE)
