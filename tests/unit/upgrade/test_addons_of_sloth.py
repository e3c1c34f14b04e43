"""Addons that sloth installed, against the target of an upgrade."""

from sloth.operations.upgrade.addons import outdated, unsupported


def test_an_addon_without_a_release_for_the_target_blocks():
    assert unsupported(["metrics-server"], "v1.36.3") == []
    (found,) = unsupported(["metrics-server"], "v1.99.0")
    assert (found.level, found.hint) == ("blocks", "sloth addons show metrics-server")
    assert "1.99" in found.text


def test_an_installed_version_that_is_too_old_for_the_target_blocks():
    assert outdated({"cert-manager": "v1.21.3", "shop": "folder"}, "v1.35.1", "v1.36.3") == []
    (found,) = outdated({"cert-manager": "v1.20.2"}, "v1.35.1", "v1.36.3")
    assert (found.level, found.hint) == ("blocks", "sloth addons upgrade cert-manager --to v1.21.3")
