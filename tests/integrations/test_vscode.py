"""The .vsix, installed in code-server and used through Chromium. Each step leaves a screenshot in the test's folder."""

import json
import os
import re
import secrets
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest

from sloth.config.starter_specs import render_starter_spec
from tests import tools
from tests.tools import conda
from tools.release import facts, vscode

ROOT = Path(__file__).parents[2]
EXTENSION = ROOT / "integrations/vscode"
SETTINGS = {
    "telemetry.telemetryLevel": "off",
    "remote.autoForwardPorts": False,
    "git.enabled": False,
    "update.mode": "none",
    "extensions.autoCheckUpdates": False,
    "extensions.autoUpdate": False,
    "json.schemaDownload.enable": False,
    "chat.disableAIFeatures": True,
    "workbench.enableExperiments": False,
    "workbench.startupEditor": "none",
    "workbench.secondarySideBar.defaultVisibility": "hidden",
    "editor.wordBasedSuggestions": "off",  # or the editor itself would complete `count`
    "files.autoSave": "off",
    "security.workspace.trust.startupPrompt": "always",
}


@pytest.fixture(scope="module")
def env(tmp_path_factory):
    """Packs the extension as a release does, with the Node.js that comes with code-server."""
    path = os.pathsep.join([str(Path(sys.executable).parent), str(conda("code-server", "4.114.0")), os.environ["PATH"]])
    out, version = tmp_path_factory.mktemp("dist"), "99.0.0"
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", path)
        assert not vscode.why_not()
        vscode.build(ROOT, out, facts.read(ROOT, version, "tests", int(time.time())))
    return {**os.environ, "PATH": path, "VSIX": str(out / f"sloth-{version}.vsix")}


@pytest.fixture
def chromium():
    return tools.chromium()


@pytest.fixture
def workspace(tmp_path):
    """A spec with a typo, a wrong overlay, and a program of its own: the real sloth on toy machines, with a log of its calls."""
    folder = tmp_path / "my cluster"
    files = {
        "sloth.yaml": render_starter_spec("demo").replace("count: 2\n", "cuont: 2"),
        "sloth.d/prod.yaml": "spec:\n  pools: [{name: work, count: -1}]\n",
        ".vscode/settings.json": json.dumps({"sloth.path": "bin/sloth"}),
        "bin/sloth": f'#!/bin/sh\necho "$@" >>calls\nexec "{sys.executable}" -m tests.integrations.toy_sloth "$@"\n',
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    (folder / "bin/sloth").chmod(0o755)
    return folder


@pytest.fixture
def editor(env, workspace, tmp_path):
    """The environment with address and password of a running editor."""
    env = {key: value for key, value in env.items() if not key.startswith("XDG_")}
    env |= {"HOME": str(tmp_path), "TOY_WORLD": str(tmp_path), "PYTHONPATH": str(ROOT), "EXTENSIONS_GALLERY": "{}"}
    env |= {
        "PASSWORD": secrets.token_hex(16),
        "PATH": f"{workspace}/bin:{env['PATH']}",
    }  # a call without the setting is logged too
    (tmp_path / "user/User").mkdir(parents=True)
    (tmp_path / "user/User/settings.json").write_text(json.dumps(SETTINGS))
    command = [
        "code-server",
        "--disable-telemetry",
        "--disable-update-check",
        "--disable-proxy",
        "--user-data-dir",
        tmp_path / "user",
    ]
    subprocess.run([*command, "--install-extension", env["VSIX"]], env=env, check=True)
    assert "@99.0.0" in subprocess.check_output([*command, "--list-extensions", "--show-versions"], env=env, text=True)
    log = tmp_path / "editor.log"
    with log.open("w") as out:
        server = subprocess.Popen([*command, "--bind-addr=127.0.0.1:0"], env=env, stdout=out, stderr=out, start_new_session=True)
    try:
        while not (found := re.search(r"listening on (http://127.0.0.1:\d+)/", log.read_text())):
            assert server.poll() is None, log.read_text()
            time.sleep(0.1)
        yield env | {"EDITOR_URL": found[1]}
    finally:
        with suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()


def test_the_schema_compiles_as_schemastore_does_it(env):
    script = "new (require('ajv'))({strict: true}).compile(require('./build/schemas/json/sloth-kubernetes.json'))"
    assert subprocess.run(["node", "-e", script], cwd=EXTENSION, env=env, check=False).returncode == 0


def test_in_the_editor(chromium, editor, workspace):
    env = editor | {"CHROMIUM": chromium, "WORKSPACE": str(workspace)}
    assert subprocess.run(["node", "test/editor.mjs"], cwd=EXTENSION, env=env, check=False).returncode == 0
