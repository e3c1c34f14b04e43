"""Having the engine and its plugins here, from a mirror folder; and what doctor says of it. No network."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import subprocess
import sys
from dataclasses import replace
from functools import partial

import pytest

from sloth import registry
from sloth.artifacts import download_or_build_all
from sloth.artifacts.artifact_list_json_format import dump_index, to_index_entry
from sloth.artifacts.http_download import Http
from sloth.artifacts.lock_file import read_lock
from sloth.artifacts.mirror_layout import Variant
from sloth.contracts.cloud_plugin_base import Cloud, Sdk
from sloth.errors import ConfigError, MachinesError, StateError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.install_hints import suggest_extra_install
from sloth.operations.doctor import cloud_checks
from sloth.operations.doctor.finding_and_context_types import Context
from sloth.pulumi import cli_binary, install, plugins
from tests.unit.artifacts.test_upstream import tar_gz
from tests.unit.artifacts.web import running

COVERS = ("sloth/operations/doctor/finding_and_context_types.py", "sloth/operations/doctor/cloud_checks.py")

SDK = Sdk(module="pulumi_toy", plugin="toy", extra="toy")
PROGRAM = b"#!/bin/sh\necho v3.259.0\n"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """A machine with an empty cache, no engine in PATH, and no way out: what would fetch anything fails."""
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.delenv("PULUMI_DEBUG_PROVIDERS", raising=False)
    monkeypatch.delenv(install.MIRROR, raising=False)
    (tmp_path / "bin").mkdir()
    cli_binary.read_cli_version.cache_clear()
    return install.get_pulumi_home()


@pytest.fixture
def sdk(tmp_path, monkeypatch):
    """An SDK that asks for version 1.2.3 of its plugin."""
    package = tmp_path / "site" / "pulumi_toy"
    package.mkdir(parents=True)
    (package / "__init__.py").write_text("raise AssertionError('nobody may import it')\n")
    (package / "pulumi-plugin.json").write_text(json.dumps({"resource": True, "name": "toy", "version": "1.2.3"}))
    monkeypatch.syspath_prepend(str(package.parent))
    return SDK


@pytest.fixture
def mirror(tmp_path, monkeypatch):
    """`mirror(need)`: a mirror folder that has it, and is the one to use."""
    root = tmp_path / "mirror"

    def make(*needs, content=PROGRAM):
        entries = []
        for need in needs:
            variant = Variant(need=need, origin="upstream")
            path = root / variant.file
            path.parent.mkdir(parents=True)
            path.write_bytes(content)
            digest = hashlib.sha256(PROGRAM).hexdigest()
            entries.append(to_index_entry(variant.artifact(sha256=digest, size=len(PROGRAM))))
        (root / "index.json").write_bytes(dump_index(entries).encode())
        monkeypatch.setenv(install.MIRROR, str(root))

    return make


def test_the_engine_comes_from_a_mirror_and_is_found(mirror):
    with pytest.raises(MachinesError) as caught:
        cli_binary.find_cli(cache_dir())
    assert (caught.value.code, caught.value.hint) == ("engine/no-cli", "sloth doctor --fix")
    mirror(cli_binary.build_cli_need())
    path = install.install_pulumi_cli()
    assert cli_binary.find_cli(cache_dir()) == (str(path), cli_binary.VERSION)
    assert path.read_bytes() == PROGRAM
    assert os.access(path, os.X_OK)
    assert [each.name for each in path.parent.iterdir() if each.is_file()] == [path.name]
    (path.parent / "mirror" / "pulumi").rename(path.parent / "gone")
    assert install.install_pulumi_cli() == path  # it is here: nobody is asked


def test_a_file_that_is_not_what_the_mirror_says_is_refused(mirror):
    mirror(cli_binary.build_cli_need(), content=PROGRAM + b"# and more\n")
    with pytest.raises(MachinesError):
        install.install_pulumi_cli()
    assert not cli_binary.get_pinned_cli_path(cache_dir()).exists()


def test_a_plugin_comes_from_a_mirror_to_where_the_engine_looks(mirror, sdk, home):
    with pytest.raises(MachinesError) as caught:
        plugins.require_plugin(home, sdk)
    assert (caught.value.code, caught.value.hint) == ("engine/no-plugin", "sloth doctor --fix")
    assert "pulumi-resource-toy v1.2.3" in caught.value.summary
    mirror(plugins.build_plugin_need(sdk))
    folder = install.install_plugin(sdk)
    assert folder == home / "plugins" / "resource-toy-v1.2.3"
    assert os.access(folder / "pulumi-resource-toy", os.X_OK)
    assert [each.name for each in folder.parent.iterdir()] == [folder.name]
    plugins.require_plugin(home, sdk)
    install.install_plugin(sdk)
    plugins.require_plugin(home, sdk)


def test_a_plugin_that_the_mirror_has_not_is_named(mirror, sdk):
    mirror(cli_binary.build_cli_need())
    with pytest.raises(MachinesError) as caught:
        install.install_plugin(sdk)
    assert caught.value.code == "engine/plugin-not-had"
    assert "pulumi-resource-toy v1.2.3" in caught.value.summary
    assert install.MIRROR in caught.value.hint


def test_a_plugin_that_was_put_there_by_half_is_not_there(sdk, home, tmp_path):
    (tmp_path / "program").write_bytes(PROGRAM)
    folder = plugins.install_plugin_binary(home, sdk, tmp_path / "program")
    assert plugins.is_plugin_available(home, sdk)
    half = folder.with_name(f"{folder.name}.partial")  # the engine takes no notice of the finished one then, either
    half.mkdir()
    assert not plugins.is_plugin_available(home, sdk)
    plugins.install_plugin_binary(home, sdk, tmp_path / "program")
    assert plugins.is_plugin_available(home, sdk)


def test_a_plugin_in_path_or_attached_will_do(sdk, home, tmp_path, monkeypatch):
    program = tmp_path / "bin" / "pulumi-resource-toy"
    program.write_bytes(PROGRAM)
    assert not plugins.is_plugin_available(home, sdk)
    program.chmod(0o755)
    assert plugins.is_plugin_available(home, sdk)
    program.unlink()
    monkeypatch.setenv("PULUMI_DEBUG_PROVIDERS", "toys:1,toy:4321")
    assert plugins.is_plugin_available(home, sdk)
    monkeypatch.setenv("PULUMI_DEBUG_PROVIDERS", "toys:1")
    assert not plugins.is_plugin_available(home, sdk)


def test_without_the_sdk_nobody_knows_the_version():
    assert not plugins.is_sdk_installed(SDK)
    with pytest.raises(ConfigError) as caught:
        plugins.version(SDK)
    assert (caught.value.code, caught.value.hint) == ("cloud/no-sdk", suggest_extra_install("toy"))


@pytest.fixture
def release(sdk, monkeypatch):
    """`release(program)`: Pulumi's release of the plugin on loopback, its checksums as `shasum ./*.tar.gz` prints them."""
    need = plugins.build_plugin_need(sdk)
    with running() as web:
        here = [replace(need, **{at: getattr(need, at).replace("https://github.com", web.url) for at in ("url", "checksum_url")})]
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        monkeypatch.setattr(plugins, "build_plugin_need", lambda _: here[0])
        monkeypatch.setattr(download_or_build_all, "Http", partial(Http, schemes=frozenset({"http"}), pause=0, timeout=5))

        def publish(program):
            archive, variant = tar_gz(**{need.member: program}), Variant(need=here[0], origin="upstream")
            address, sums = (variant.fill(text).removeprefix(web.url) for text in (here[0].url, here[0].checksum_url))
            web.routes[address] = archive
            web.routes[sums] = f"{hashlib.sha1(archive).hexdigest()}  ./{address.rpartition('/')[2]}\n".encode()

        yield publish


def test_the_first_download_is_pinned_and_demanded_ever_after(release, sdk, tmp_path):
    release(PROGRAM)
    program = install.install_plugin(sdk) / "pulumi-resource-toy"
    assert program.read_bytes() == PROGRAM
    (pin,) = read_lock(tmp_path / "data" / "sloth.lock").entries
    assert (pin.name, pin.version, pin.sha256) == ("pulumi-resource-toy", "v1.2.3", hashlib.sha256(PROGRAM).hexdigest())
    shutil.rmtree(cache_dir())
    release(PROGRAM + b"# exchanged, and the published list with it\n")
    for _ in range(2):
        with pytest.raises(StateError) as caught:
            install.install_plugin(sdk)
        assert caught.value.code == "artifacts/digest-changed"
        assert not program.exists()
    release(PROGRAM)
    assert install.install_plugin(sdk) == program.parent


def test_the_pin_beside_a_spec_counts_on_every_machine(release, sdk, tmp_path, monkeypatch):
    release(PROGRAM)
    project = tmp_path / "sloth.lock"
    install.install_plugin(sdk, locks=[tmp_path / "data" / "sloth.lock", project])
    assert [pin.name for pin in read_lock(project).entries] == ["pulumi-resource-toy"]
    shutil.rmtree(cache_dir())
    release(b"another")
    with pytest.raises(StateError) as caught:
        install.install_plugin(sdk, locks=[tmp_path / "colleague" / "sloth.lock", project])
    assert caught.value.code == "artifacts/digest-changed"


def test_upstream_addresses_of_plugins(sdk):
    need = plugins.build_plugin_need(sdk)
    variant = Variant(need=need, origin="upstream")
    base = "https://github.com/pulumi/pulumi-toy/releases/download/v1.2.3/"
    assert variant.fill(need.url) == f"{base}pulumi-resource-toy-v1.2.3-linux-amd64.tar.gz"
    assert variant.fill(need.checksum_url) == f"{base}pulumi-toy_1.2.3_checksums.txt"
    other = Sdk(module="pulumi_toy", plugin="toy", extra="toy", version="9.0.0", server="github://api.github.com/ann/pulumi-toy")
    assert plugins.build_plugin_need(other).version == "v9.0.0"
    assert plugins.build_plugin_need(other).url.startswith("https://github.com/ann/pulumi-toy/releases/download/")


@pytest.mark.parametrize("name", [name for name in registry.names("providers") if isinstance(registry.provider(name), Cloud)])
def test_every_clouds_plugin_has_a_version_and_a_checksum(name):
    need = plugins.build_plugin_need(registry.provider(name).sdk)
    assert need.version.startswith("v") and need.version[1].isdigit()
    assert need.url.startswith("https://github.com/") and need.checksum_url.startswith("https://github.com/")
    assert not need.source
    assert need.sha1 == (name != "vultr")  # its project publishes SHA-256 (goreleaser), Pulumi's own SHA-1


@pytest.mark.parametrize(("says", "good"), [
    ("v3.259.0", True), ("v3.300.1", True), ("3.259.0-dev", True), ("v3.258.9", False), ("v4.0.0", False), ("v2.300.0", False),
    ("", False), ("command not found", False),
])  # fmt: skip
def test_an_engine_in_path_must_be_new_enough(says, good, tmp_path):
    program = tmp_path / "bin" / "pulumi"
    program.write_text(f'#!/bin/sh\necho "{says}"\n')
    program.chmod(0o755)
    if good:
        assert cli_binary.find_cli(cache_dir()) == (str(program), says)
    else:
        with pytest.raises(MachinesError):
            cli_binary.find_cli(cache_dir())


def test_an_engine_in_path_does_not_look_for_updates(tmp_path, monkeypatch):
    monkeypatch.delenv("PULUMI_SKIP_UPDATE_CHECK", raising=False)
    program = tmp_path / "pulumi"
    program.write_text('#!/bin/sh\necho "$PULUMI_SKIP_UPDATE_CHECK"\n')
    program.chmod(0o755)
    assert cli_binary.read_cli_version(str(program)) == "true"


def test_an_engine_that_cannot_be_started_says_nothing(tmp_path, monkeypatch):
    (tmp_path / "not-a-program").write_text("")
    assert cli_binary.read_cli_version(str(tmp_path / "not-a-program")) == ""

    def hang(*words, **options):
        raise subprocess.TimeoutExpired(words, options["timeout"])

    monkeypatch.setattr(cli_binary.subprocess, "run", hang)
    assert cli_binary.read_cli_version("/any") == ""


class TestDoctor:
    def find(self, *providers, lock=None):
        context = Context(data_dir=cache_dir(), providers=frozenset(providers), lock=lock)
        return {finding.id: finding for finding in cloud_checks.check_clouds(context) if finding.required}

    def test_nothing_without_a_cloud(self):
        assert self.find() == {}
        assert self.find("local", "ssh", "no-such-provider") == {}

    def test_what_is_missing_is_found_and_mended(self, mirror, home, tmp_path):
        found = self.find("hcloud", lock=tmp_path / "sloth.lock")
        assert {name: finding.ok for name, finding in found.items()} == {
            "engine": False, "sdk-hcloud": True, "plugin-hcloud": False,
        }  # fmt: skip
        sdk = registry.provider("hcloud").sdk
        assert plugins.version(sdk) in found["plugin-hcloud"].detail
        assert cli_binary.VERSION in found["engine"].fix
        mirror(cli_binary.build_cli_need(), plugins.build_plugin_need(sdk))
        for finding in found.values():
            if finding.work:
                finding.work(lambda line: None)
        assert all(finding.ok for finding in self.find("hcloud").values())
        for lock in (cache_dir() / "sloth.lock", tmp_path / "sloth.lock"):  # this machine's, and the one beside the spec
            assert [pin.name for pin in read_lock(lock).entries] == ["pulumi-resource-hcloud"]

    def test_without_the_sdk_it_comes_first(self, monkeypatch):
        monkeypatch.setitem(sys.modules, "pulumi_hcloud", None)
        monkeypatch.setattr("sloth.runtime.check_local_requirements.find_install_command", lambda _: "")
        found = self.find("hcloud")
        assert not found["sdk-hcloud"].ok and found["sdk-hcloud"].hint == suggest_extra_install("hcloud")
        assert not found["plugin-hcloud"].ok and found["plugin-hcloud"].work is None
