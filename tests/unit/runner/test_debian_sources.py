"""Tests download Debian 12's packages on other systems too. The real apt lists what it would fetch, without a network."""

import subprocess

import pytest

from tests import tools

COVERS = ("tests/debian_sources.py", "tests/tools.py")
pytestmark = pytest.mark.needs("apt-get")


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Return a function that sets the host's system. Its apt has a source that is not Debian's."""
    (tmp_path / "sources.list").write_text("deb http://127.0.0.1:9/host stable main\n")
    (tmp_path / "apt.conf").write_text(f'Dir::Etc::SourceList "{tmp_path}/sources.list"; Dir::Etc::SourceParts "-";\n')
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    monkeypatch.setattr(tools, "KEYRING", tmp_path / "apt.conf")  # any file that exists
    return lambda name, version: monkeypatch.setattr(
        "platform.freedesktop_os_release", lambda: {"ID": name, "VERSION_ID": version}
    )


def list_releases():
    printed = subprocess.check_output(["apt-get", "--print-uris", "update"], text=True)
    return {word.strip("'").removesuffix("/InRelease") for word in printed.split() if word.endswith("/InRelease'")}


@pytest.mark.parametrize("system", [("ubuntu", "24.04"), ("debian", "13")])
def test_another_system_reads_debian_12_only_within_the_block(host, system):
    host(*system)
    with tools.debian_apt():
        assert list_releases() == {
            "http://deb.debian.org/debian/dists/bookworm",
            "http://deb.debian.org/debian/dists/bookworm-updates",
            "http://deb.debian.org/debian-security/dists/bookworm-security",
        }
    assert list_releases() == {"http://127.0.0.1:9/host/dists/stable"}


def test_debian_12_keeps_its_own_mirror(host):
    host("debian", "12")
    with tools.debian_apt():
        assert list_releases() == {"http://127.0.0.1:9/host/dists/stable"}


def test_a_missing_keyring_is_named(tmp_path, monkeypatch):
    monkeypatch.setenv("CI", "true")
    monkeypatch.setattr(tools, "KEYRING", tmp_path / "missing")
    with pytest.raises(pytest.fail.Exception, match="debian-archive-keyring"), tools.debian_apt():
        pass


def test_ubuntu_uses_an_installed_browser_and_never_the_snap(host, monkeypatch):
    host("ubuntu", "24.04")
    monkeypatch.setenv("CI", "true")
    programs = {"chromium": "/snap/bin/chromium", "google-chrome": "/usr/bin/google-chrome"}
    monkeypatch.setattr("shutil.which", programs.get)
    assert tools.chromium() == programs.pop("google-chrome")
    with pytest.raises(pytest.fail.Exception, match="only as a snap"):
        tools.chromium()
