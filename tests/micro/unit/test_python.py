"""The image has the project's Python on every kind of base, or none is built."""

import pytest
from packaging.specifiers import SpecifierSet

from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_container_image import OWN_PYTHON, Image
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.errors import SlothError
from sloth.operations.micro.dependencies.choose_python_version import find_project_python, is_python_allowed
from sloth.operations.micro.images.base_images import BaseImages
from sloth.operations.micro.images.build import WantedImages, build_images
from sloth.operations.micro.load_project import load_project
from tests.micro.unit.test_project import TABLE, write


def create_project(folder, requires="", pin="", venv=""):
    files = {"pyproject.toml": f'[project]\nname = "shop"\nrequires-python = "{requires}"\n{TABLE}', ".python-version": pin}
    files[".venv/pyvenv.cfg"] = venv and f"home = /usr/bin\nversion_info = {venv}\n"
    return load_project(write(folder, {name: text for name, text in files.items() if text}))


def refuse_build(project, origin, chosen):
    place = {"store": Store(project.folder / ".store"), "lock": project.folder / "lock"}
    bases = BaseImages(**place, architecture="amd64", origin=origin, chosen=chosen, registries=Registries(), say=print)
    with pytest.raises(SlothError) as raised:
        build_images(project, bases, WantedImages(gateway=False, nats=False), print)
    return raised.value


@pytest.mark.parametrize("sign", ["<", "<=", ">", ">=", "==", "!=", "~="])
def test_requires_python_is_read_as_pip_reads_it(tmp_path, sign):
    for bound in ("3.12", "3.12.0", "3.12.4", "4.0", " 3.13, <3.14", *(["3.*", "3.12.*"] if sign in ("==", "!=") else [])):
        project, judge = create_project(tmp_path, sign + bound), SpecifierSet(sign + bound)
        for version in ("3.11", "3.12", "3.13", "3.14"):
            assert is_python_allowed(project, version) == any(f"{version}.{patch}" in judge for patch in range(9))


@pytest.mark.parametrize(
    ("given", "version"),
    [
        ({}, OWN_PYTHON),
        ({"requires": ">=3.30"}, "3.30"),
        ({"requires": "<3.12"}, "3.11"),
        ({"pin": "cp313"}, "3.13"),
        ({"pin": "314"}, "3.14"),
        ({"pin": ">=3.13,<3.15", "requires": "!=3.13.*"}, "3.14"),
        ({"pin": ">=3.11"}, OWN_PYTHON),
        ({"pin": "/opt/python/bin/python"}, OWN_PYTHON),
        ({"pin": "\ufeff# note\r\ncpython@3.30.1\r\n3.12"}, "3.30"),
        ({"requires": ">=3.11", "pin": "shop-3.12", "venv": "3.30.2"}, "3.30"),
    ],
)
def test_the_official_base_is_that_of_the_project(tmp_path, monkeypatch, given, version):
    def download(_, ref, digest):
        raise SlothError("micro/no-base-image", ref, hint="")

    monkeypatch.setattr(BaseImages, "_download", download)
    assert refuse_build(create_project(tmp_path, **given), "official", {}).summary == f"docker.io/library/python:{version}-slim"


@pytest.mark.parametrize("given", [{"venv": "3.13.1"}, {"pin": "3.11"}, {"requires": "<3.12"}, {"requires": ">3.13"}])
@pytest.mark.parametrize(("chosen", "hint"), [({}, "--base official"), ({"python": "own:1"}, "images.python")])
def test_a_base_with_another_python_is_refused(tmp_path, monkeypatch, given, chosen, hint):
    base = Image(name="python", architecture="amd64", settings={"Env": ["PYTHON_VERSION=3.12.1"]}, layers=(), diff_ids=())
    monkeypatch.setattr(BaseImages, "python", base)
    error = refuse_build(create_project(tmp_path, **given), "debian", chosen)
    assert (error.code, hint in error.hint) == ("micro/no-base-image", True)
    assert ("echo 3.12 > .python-version" in error.detail) == ("requires" not in given)


@pytest.mark.parametrize(
    "given",
    [
        {"venv": "3.12", "pin": "3.13"},
        {"venv": "3.12", "requires": ">=3.13"},
        {"venv": "3.13", "pin": "cp312"},
        {"pin": "<3.11"},
        {"pin": "3.10"},
        {"requires": "<3.11"},
    ],
)
def test_contradictions_and_old_versions_are_refused(tmp_path, given):
    assert refuse_build(create_project(tmp_path, **given), "debian", {}).code == "micro/wrong-python"


def test_a_folder_above_counts_only_in_a_workspace(tmp_path):
    create_project(tmp_path, pin="3.30")
    member = create_project(tmp_path / "shop")
    assert find_project_python(member, None).version == OWN_PYTHON
    assert find_project_python(member, tmp_path / "uv.lock").version == "3.30"
