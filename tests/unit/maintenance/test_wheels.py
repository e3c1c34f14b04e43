"""Nodes get this sloth, and only pinned wheels that fit them."""

import hashlib
import io
import os
import threading
import zipfile
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib.metadata import requires

import pytest
from packaging.requirements import Requirement

from sloth.artifacts.blob_store import Store
from sloth.artifacts.find_python_wheels import Pin, WheelFinder, is_compatible_wheel, normalize_name, read_pip_settings
from sloth.errors import ConfigError, MachinesError
from sloth.runtime.maintenance import pack_sloth_code

COVERS = ("sloth/artifacts/find_python_wheels.py",)

DIGEST = hashlib.sha256(b"wheel").hexdigest()
PIN = Pin("a-b", "1.0", (DIGEST,))
FILE = "A_b-1.0-cp312-cp312-manylinux_2_17_aarch64.whl"


@pytest.mark.parametrize(
    ("file", "fits"),
    [
        ("a_b-1.0-py2.py3-none-any.whl", True),
        ("A.b-1.0-1-cp312-cp312-manylinux2014_aarch64.whl", True),
        ("a_b-1.0-cp39-abi3-manylinux_2_35_aarch64.whl", True),
        ("a_b-1.0-cp313-abi3-manylinux_2_28_aarch64.whl", False),
        ("a_b-1.0-cp311-cp311-manylinux_2_28_aarch64.whl", False),
        ("a_b-1.0-cp312-cp312-manylinux_2_39_aarch64.whl", False),
        ("a_b-1.0-cp312-cp312-manylinux_2_28_x86_64.whl", False),
        ("a_b-1.0-cp312-cp312-musllinux_1_2_aarch64.whl", False),
        ("a_b-1.1-py3-none-any.whl", False),
        ("a_c-1.0-py3-none-any.whl", False),
        ("a_b-latest-py3-none-any.whl", False),
        ("a_b-1.0.tar.gz", False),
    ],
)
def test_only_wheels_that_the_oldest_supported_node_can_load_fit(file, fits):
    assert is_compatible_wheel(file, PIN, "arm64", 12) == fits


@pytest.fixture
def index():
    """Serves PEP 503 to `me:pass word`."""
    files = {"/simple/a-b/": f'<a href="../../f/{FILE}#sha256={DIGEST}">x</a>'.encode(), f"/f/{FILE}": b"wheel"}

    class Index(BaseHTTPRequestHandler):
        def do_GET(self):
            is_allowed = self.path in files and self.headers["Authorization"] == "Basic bWU6cGFzcyB3b3Jk"
            self.send_response(200 if is_allowed else 403)
            self.end_headers()
            self.wfile.write(files[self.path] if is_allowed else b"")

    with HTTPServer(("127.0.0.1", 0), Index) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield {"index-url": f"http://me:pass%20word@127.0.0.1:{server.server_port}/simple/"}, files
        server.shutdown()


def test_private_index_is_asked_once_and_only_from_here(index, tmp_path):
    settings, files = index
    finder = WheelFinder(Store(tmp_path), settings)
    wheel = finder.find(PIN, "arm64", 12)
    assert finder.fetch(wheel).path.read_bytes() == b"wheel"
    assert not finder.is_public(wheel) and "pass" not in wheel.url
    files.clear()
    assert finder.find(PIN, "arm64", 12) == wheel
    with pytest.raises(MachinesError, match=r"Python 3\.12 on amd64") as refusal:
        finder.find(PIN, "amd64", 12)
    assert "403" in refusal.value.detail and "pass" not in refusal.value.detail


def test_other_content_is_refused_from_index_and_folder(index, tmp_path):
    settings, files = index
    files[f"/f/{FILE}"] = b"other"
    finder = WheelFinder(Store(tmp_path), settings)
    with pytest.raises(MachinesError, match="checksum"):
        finder.fetch(finder.find(PIN, "arm64", 12))
    finder = WheelFinder(Store(tmp_path), {"no-index": "1", "find-links": str(tmp_path)})
    (tmp_path / FILE).write_bytes(b"other")
    with pytest.raises(MachinesError, match="no wheel"):
        finder.find(PIN, "arm64", 12)
    (tmp_path / FILE).write_bytes(b"wheel")
    assert finder.find(PIN, "arm64", 12).sha256 == DIGEST


def test_pips_settings_are_used_or_refused(tmp_path, monkeypatch):
    file = tmp_path / "pip.conf"
    monkeypatch.setattr(os, "environ", {"PIP_CONFIG_FILE": str(file), "PIP_FIND_LINKS": "variable"})
    file.write_text("[install]\nindex_url = own\n[global]\nindex-url = all\nfind-links = file\nproxy = http://127.0.0.1:1")
    assert read_pip_settings().items() >= {"index-url": "own", "find-links": "variable"}.items()
    with pytest.raises(MachinesError, match="proxy"):
        WheelFinder(Store(tmp_path), read_pip_settings())
    file.write_text("no section")
    with pytest.raises(MachinesError, match="cannot read"):
        read_pip_settings()


@pytest.mark.parametrize("extras", [[], ["state"], ["hcloud"], ["aws", "gcp", "azure", "digitalocean", "linode", "openstack"]])
def test_pins_have_all_that_their_libraries_need(extras):
    names = {pin.name for pin in pack_sloth_code.select_pins(extras)}
    needs = [Requirement(line) for name in names for line in requires(name) or ()]
    assert {normalize_name(each.name) for each in needs if not each.marker or each.marker.evaluate({"extra": ""})} <= names
    assert ("pulumi" in names, "obstore" in names) == (extras not in ([], ["state"]), extras == ["state"])


def test_sdk_without_a_wheel_is_refused():
    with pytest.raises(ConfigError, match="vultr"):
        pack_sloth_code.select_pins(["vultr"])


def test_installed_package_is_the_same_release_as_its_checkout(tmp_path):
    zipfile.ZipFile(io.BytesIO(pack_sloth_code.pack_code())).extractall(tmp_path)
    for name in ("commit.txt", "errors.md", "addons/.DS_Store"):
        (tmp_path / "sloth" / name).touch()
    assert pack_sloth_code.digest_code(tmp_path / "sloth") == pack_sloth_code.digest_code()
