"""A missing extra is added by one command that fits the way in which sloth was installed, and installs only libraries."""

import shlex
import sys

import pytest

from sloth.install_hints import find_install_command, suggest_extra_install, suggest_sloth_upgrade

COVERS = ("sloth/install_hints.py",)

LIBRARIES = "'grpcio<2,>=1.75' 'protobuf<7,>=6.33'"


@pytest.mark.parametrize(
    ("files", "own_pip", "start"),
    [
        ({"pyvenv.cfg": ""}, True, f"{shlex.quote(sys.executable)} -m pip install"),
        ({"pyvenv.cfg": "home = /usr/bin\nuv = 0.13.15\n"}, False, "uv pip install --python {place}"),
        ({"pyvenv.cfg": "", "pipx_metadata.json": "{}"}, True, "pipx inject {place.name}"),
        ({"pyvenv.cfg": ""}, False, "pip3 --python {place} install"),
    ],
    ids=["pip", "uv", "pipx", "package"],
)
def test_installer_adds_libraries_of_extra(tmp_path, monkeypatch, files, own_pip, start):
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    monkeypatch.setattr("sloth.install_hints.find_spec", lambda _: own_pip)
    monkeypatch.setattr("shutil.which", lambda name: name == "pip3")
    assert suggest_extra_install("autoscaler") == f"{start.format(place=tmp_path)} {LIBRARIES}"


@pytest.mark.parametrize(("place", "word"), [("/nix/store/abc-python3", "flake.nix"), ("/opt/sloth-of-no-test", "image")])
def test_environment_without_installer_gets_sentence(monkeypatch, place, word):
    monkeypatch.setattr("sys.prefix", place)
    monkeypatch.setattr("sloth.install_hints.find_spec", lambda _: None)
    monkeypatch.setattr("shutil.which", lambda _: None)
    assert word in suggest_extra_install("autoscaler") and LIBRARIES in suggest_extra_install("autoscaler")


@pytest.mark.parametrize("obstacle", ["", "the system's Python", "root's folder", "no installer"])
def test_sloth_installs_only_into_an_environment_of_the_user(tmp_path, monkeypatch, obstacle):
    if obstacle != "the system's Python":
        (tmp_path / "pyvenv.cfg").touch()
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    monkeypatch.setattr("os.access", lambda *_: obstacle != "root's folder")
    monkeypatch.setattr("shutil.which", lambda _: obstacle != "no installer")
    assert find_install_command("hcloud") == ("" if obstacle else suggest_extra_install("hcloud"))


def test_unknown_extra_guesses_no_package():
    assert suggest_extra_install("toy") == f"install the libraries of the extra `toy` for {sys.executable}"


def test_upgrade_names_origin():
    assert "which came from /" in suggest_sloth_upgrade()  # the tests' sloth is installed from a clone
