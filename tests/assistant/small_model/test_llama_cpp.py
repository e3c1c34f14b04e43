"""A real model behind llama.cpp's server. It is far too small to choose well: only the protocol is asserted."""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import httpx2
import pytest

from sloth.assistant.model import tool_calling_loop
from sloth.assistant.model.choose_llm_and_shared_data import Model
from sloth.assistant.tools.definitions import TOOLS
from sloth.errors import SlothError
from sloth.kube import Client
from sloth.model.secret import Secret
from sloth.testing.kube import FakeKube
from tests.assistant.replay import converse
from tests.ports import free_port
from tests.tools import cache, conda

HERE = Path(__file__).parent
KEY = "key-of-the-small-model"
ENVIRONMENT = dict(os.environ)  # read now: tests get a new home, without the settings of pip


def build_model(folder):
    """SmolLM2 is by Hugging Face, under the Apache licence."""
    python, env = (
        folder / "work/bin/python",
        {**ENVIRONMENT, "HF_HOME": str(folder / "work/hub"), "HF_HUB_DISABLE_TELEMETRY": "1"},
    )
    subprocess.run([sys.executable, "-m", "venv", folder / "work"], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", "gguf==0.19.0", "huggingface_hub<2"], check=True, env=env)
    command = [python, HERE / "to_gguf.py", "HuggingFaceTB/SmolLM2-360M-Instruct", folder / "model.gguf"]
    done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    shutil.rmtree(folder / "work")
    if done.returncode and "huggingface_hub.errors" in done.stderr:
        pytest.skip(f"the model cannot be downloaded: {done.stderr[-200:]}")
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    file, port = cache("smollm2-360m", build_model) / "model.gguf", free_port()
    command = [conda("llama.cpp", "9222=cpu*") / "llama-server", "--model", file, "--chat-template-file", HERE / "tools.jinja"]
    command += f"--host 127.0.0.1 --port {port} --offline --no-ui --ctx-size 2048 --parallel 1 --threads 1 --poll 0".split()
    command += ["--no-warmup", "--cache-ram", "0", "--temp", "0"]
    log, env = tmp_path_factory.mktemp("llama") / "log", {**os.environ, "LLAMA_API_KEY": KEY}
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, env=env) as server:
        try:
            while not is_ready(port):
                assert server.poll() is None, log.read_text()
                time.sleep(0.2)
            yield Model(url=f"http://127.0.0.1:{port}/v1", name="small", key=Secret(KEY), context=2048, timeout=600)
        finally:
            server.terminate()


def is_ready(port):
    try:
        return httpx2.get(f"http://127.0.0.1:{port}/health", trust_env=False).status_code == 200
    except httpx2.HTTPError:
        return False


@pytest.fixture
def kube(monkeypatch):
    monkeypatch.setattr(tool_calling_loop, "TOOLS", {"look": TOOLS["look"]})  # reading all of them would take it minutes
    with FakeKube() as server, Client(server.connection) as client:
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "greeting"}})
        server.requests.clear()
        yield server


def test_model_calls_a_tool_and_answers_in_a_stream(model, kube, tmp_path):
    messages = []
    *pieces, answer = converse(kube.connection, tmp_path, model, "List the configmaps in namespace default.", messages=messages)
    assert any(isinstance(each, tool_calling_loop.ToolUse) for each in pieces)
    assert sum(isinstance(each, str) for each in pieces) > 1
    assert answer.text
    assert [each["role"] for each in messages[:3]] == ["user", "assistant", "tool"]
    assert {method for method, _ in kube.requests} == {"GET"}


def test_overflow_of_the_real_context_drops_old_messages(model, kube, tmp_path):
    messages = [{"role": "user", "content": "7 " * 3000}, {"role": "assistant", "content": "seven"}]
    question = "List the configmaps in namespace default."
    assert converse(kube.connection, tmp_path, model, question, messages=messages, context=32_000)[-1].text
    assert messages[0]["content"] == question


def test_wrong_key_is_named(model, kube, tmp_path):
    with pytest.raises(SlothError) as caught:
        converse(kube.connection, tmp_path, model, "hello", key=Secret("another-key"))
    assert caught.value.code == "assistant/model-key"
