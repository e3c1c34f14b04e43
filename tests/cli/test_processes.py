"""The installed program itself, in processes of its own: pipes, signals, completion."""

import json
import os
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

from sloth.add_options_to_hints import _find_program_name, add_program_path

COVERS = ("sloth/cli/entry.py", "sloth/cli/completion.py", "sloth/__main__.py", "sloth/runtime/execute_and_print_outcome.py")

SLOTH = Path(sys.executable).with_name("sloth")


@pytest.fixture
def env(tmp_path):
    base = {key: value for key, value in os.environ.items() if not key.startswith(("SLOTH_", "COV_", "FORCE_"))}
    return {**base, "SLOTH_DATA_DIR": str(tmp_path / "data"), "SLOTH_CACHE_DIR": str(tmp_path / "cache"), "HOME": str(tmp_path)}


def run(env, tmp_path, *words, **settings):
    return subprocess.run(
        [str(SLOTH), *words], env=env, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False, **settings
    )


def test_init_into_validate(env, tmp_path):
    with subprocess.Popen([str(SLOTH), "init"], stdout=subprocess.PIPE, env=env, cwd=tmp_path) as first:
        done = run(env, tmp_path, "validate", "-f", "-", "-o", "json", stdin=first.stdout)
    assert done.returncode == 0
    assert json.loads(done.stdout)["data"] == {"cluster": "demo", "nodes": 3, "pools": ["control", "work"]}
    assert done.stderr == ""


def test_a_failure_ends_with_its_code_and_leaves_stdout_alone(env, tmp_path):
    done = run(env, tmp_path, "validate")
    assert done.returncode == 2
    assert done.stdout == ""
    assert "error usage/no-spec" in done.stderr
    assert "sloth init > sloth.yaml" in done.stderr
    assert not (tmp_path / "data").exists()


def test_a_reader_that_goes_away_is_no_crash(env, tmp_path):
    done = subprocess.run(
        ["sh", "-c", f"'{SLOTH}' config schema | true"],
        env=env,
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert "Traceback" not in done.stderr


def test_output_without_utf8_is_no_crash(env, tmp_path):
    env = {**env, "PYTHONIOENCODING": "ascii", "PYTHONUTF8": "0", "LC_ALL": "C"}
    for words in (["doctor"], ["validate"], ["init"]):
        done = run(env, tmp_path, *words)
        assert done.returncode in (0, 2, 12)
        assert "Traceback" not in done.stderr
        assert "UnicodeEncodeError" not in done.stderr


def test_completion(env, tmp_path):
    script = run({**env, "_SLOTH_COMPLETE": "source_bash"}, tmp_path)
    assert script.returncode == 0
    assert "complete" in script.stdout
    assert "sloth" in script.stdout
    asked = {**env, "_SLOTH_COMPLETE": "complete_bash", "COMP_WORDS": "sloth val", "COMP_CWORD": "1"}
    assert run(asked, tmp_path).stdout.split() == ["validate"]


def test_a_mirror_is_served_until_ctrl_c(env, tmp_path):
    (tmp_path / "m").mkdir()
    (tmp_path / "m" / "file").write_text("content")
    (tmp_path / "m" / "index.json").write_text("{}")
    command = [str(SLOTH), "mirror", "serve", "--port", "0", "--directory", str(tmp_path / "m"), "-o", "json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=env, cwd=tmp_path, text=True) as server:
        url = server.stderr.readline().split(" at ")[1].split(";")[0]
        with urllib.request.urlopen(f"{url.rstrip('/')}/file", timeout=10) as answer:
            assert answer.read() == b"content"
        server.send_signal(signal.SIGINT)
        out, err = server.communicate(timeout=20)
    assert server.returncode == 0
    assert "Traceback" not in err
    assert json.loads(out)["data"]["url"] == url


@pytest.mark.parametrize("unbuffered", ["", "1"])
@pytest.mark.parametrize("words", [["--version"], ["--help"], ["config", "schema"], ["init", "-o", "json"]])
def test_output_onto_a_full_disk_is_told_in_a_line(env, tmp_path, words, unbuffered):
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [str(SLOTH), *words],
            env={**env, "PYTHONUNBUFFERED": unbuffered},
            cwd=tmp_path,
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
            timeout=60,
            check=False,
        )
    assert done.returncode == 12
    assert done.stderr.splitlines()[:3] == [
        "error host/output",
        "cannot write the output: No space left on device",
        "next: df -h .",
    ]


def test_the_folder_of_the_shell_may_be_gone(env, tmp_path):
    spec = Path(__file__).parents[2] / "templates/specs/demo.yaml"
    gone = tmp_path / "gone"
    gone.mkdir()
    typed = f"cd {gone} && rmdir {gone} && '{SLOTH}' validate -f {spec} && '{SLOTH}' validate"
    done = subprocess.run(["sh", "-c", typed], env=env, capture_output=True, text=True, timeout=60, check=False)
    assert "valid, 3 nodes" in done.stdout
    assert done.returncode == 2 and "usage/no-spec" in done.stderr


def test_the_next_command_can_be_typed_where_the_shell_does_not_find_sloth(env, tmp_path):
    """After `make up` in a clone, only `.venv/bin/sloth` is there."""
    (tmp_path / ".venv/bin").mkdir(parents=True)
    (tmp_path / ".venv/bin/sloth").symlink_to(SLOTH)
    env = {**env, "PATH": os.defpath}

    def shell(line):
        return subprocess.run(line, shell=True, env=env, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)

    def following(done):
        return [line.removeprefix("next: ") for line in done.stderr.splitlines() if line.startswith("next: ")]

    assert following(shell(".venv/bin/sloth validate")) == [".venv/bin/sloth init > sloth.yaml"]
    assert shell(".venv/bin/sloth init > sloth.yaml").returncode == 0
    assert shell(".venv/bin/sloth validate").returncode == 0
    assert json.loads(shell(".venv/bin/sloth status -o json").stdout)["errors"][0]["hint"].startswith("sloth ")


@pytest.mark.parametrize(
    ("called", "found", "first"),
    [
        ("HERE/tools/sloth", False, "HERE/tools/sloth"),
        ("HERE/my clones/sloth", False, "'HERE/my clones/sloth'"),
        ("HERE/tools/sloth", True, "sloth"),  # by a wrapper in PATH
        ("tools/sloth", True, "tools/sloth"),  # another one than that in PATH
        ("bin/sloth", True, "sloth"),
        ("HERE/tools/pytest", False, "sloth"),
        ("sloth", False, "sloth"),
    ],
)
def test_how_a_hint_names_the_program(tmp_path, monkeypatch, called, found, first):
    for name in ("bin", "tools", "my clones"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "sloth").touch(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "bin") if found else "/nowhere")
    monkeypatch.setattr(sys, "argv", [called.replace("HERE", str(tmp_path))])
    _find_program_name.cache_clear()
    assert add_program_path("sloth up --yes") == f"{first.replace('HERE', str(tmp_path))} up --yes"
    assert add_program_path("kubectl get nodes") == "kubectl get nodes"
    _find_program_name.cache_clear()
