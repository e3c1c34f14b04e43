"""A server of OpenAI's chat API that replays answers, and is as strict as the strictest real one.

Sources: what llama.cpp's server (build 9222) did on loopback; tests of other servers' quirks name theirs.
"""

import asyncio
import json
import secrets
import threading
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from sloth.assistant.model.choose_llm_and_shared_data import Model
from sloth.assistant.model.tool_calling_loop import ModelChat
from sloth.fleet import ClusterManager
from sloth.fleet.request_scope import open_scope
from sloth.model.common_command_options import Options


@dataclass
class Raw:
    """An answer as it goes over the wire; without a status, none comes."""

    status: int
    body: str = ""
    headers: dict = field(default_factory=dict)


def refuse(status, message, headers=None, **more):
    return Raw(
        status, json.dumps({"error": {"message": message, **more}}), {"Content-Type": "application/json", **(headers or {})}
    )


def stream(*deltas, finish="stop", tokens=0, done=True):
    """The first `content` is null; the chunk with the usage has no choices."""
    chunks = [{"choices": [{"index": 0, "delta": each}]} for each in ({"role": "assistant", "content": None}, *deltas)]
    if done:
        chunks += [{"choices": [{"index": 0, "delta": {}, "finish_reason": finish}]}]
        chunks += [{"choices": [], "usage": {"prompt_tokens": tokens}}]
    lines = [json.dumps(each, ensure_ascii=False) for each in chunks] + ["[DONE]"] * done
    return Raw(200, "".join(f"data: {line}\n\n" for line in lines), {"Content-Type": "text/event-stream"})


def say(text, **more):
    return stream(*({"content": text[at : at + 4]} for at in range(0, len(text), 4)), **more)


def call(tool, arguments=None, finish="tool_calls"):
    return call_many([(tool, arguments or {})], finish)


def call_many(calls, finish="tool_calls"):
    """Arguments are split inside keys; only a call's first fragment has id and name."""
    deltas = []
    for index, (name, arguments) in enumerate(calls):
        text = arguments if isinstance(arguments, str) else json.dumps(arguments)
        first = {"index": index, "id": secrets.token_hex(16), "type": "function", "function": {"name": name, "arguments": ""}}
        rest = [{"index": index, "function": {"arguments": text[at : at + 7]}} for at in range(0, len(text), 7)]
        deltas += [{"tool_calls": [each]} for each in (first, *rest)]
    return stream(*deltas, finish=finish)


def check_history(messages):
    """llama.cpp answers 500 for broken arguments; OpenAI answers 400 unless each call has one result, right after it."""
    waiting = []
    for message in messages:
        if message["role"] == "tool" and message["tool_call_id"] in waiting:
            waiting.remove(message["tool_call_id"])
        elif waiting or message["role"] == "tool":
            return refuse(400, "An assistant message with 'tool_calls' must be followed by tool messages")
        for each in message.get("tool_calls", ()):
            waiting.append(each["id"])
            try:
                json.loads(each["function"]["arguments"])
            except ValueError:
                return refuse(500, "Failed to parse tool call arguments as JSON")
    return refuse(400, "a call has no result") if waiting else None


class Replay:
    """Each answer is a `Raw`, or a function of the request; the last one is repeated. `context` is in tokens of 4 bytes."""

    def __init__(self, *answers, context=0):
        self.answers, self.context = list(answers), context
        self.requests, self.headers, self.ended = [], [], threading.Event()
        self._http = ThreadingHTTPServer(("127.0.0.1", 0), type("Handler", (_Handler,), {"replay": self}))
        self.url = f"http://127.0.0.1:{self._http.server_port}/v1"
        self.model = Model(url=self.url, name="test")

    def __enter__(self):
        threading.Thread(target=self._http.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *error):
        self.ended.set()
        self._http.shutdown()
        self._http.server_close()

    def answer(self, body):
        request = json.loads(body)
        self.requests.append(request)
        if self.context and len(body) // 4 > self.context:
            message = "request exceeds the available context size, try increasing it"
            return refuse(400, message, type="exceed_context_size_error", n_prompt_tokens=len(body) // 4, n_ctx=self.context)
        if refusal := check_history(request["messages"]):
            return refusal
        answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        return answer(request) if callable(answer) else answer

    @property
    def results(self):
        """Of the tools, as the last request had them."""
        return [each["content"] for each in self.requests[-1]["messages"] if each["role"] == "tool"]


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.replay.headers.append(self.headers)
        body = self.rfile.read(int(self.headers["Content-Length"]))
        raw = self.replay.answer(body) if self.path == "/v1/chat/completions" else refuse(404, "File Not Found")
        if not raw.status:
            self.replay.ended.wait()
            return
        self.send_response(raw.status)
        for name, value in raw.headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(raw.body.encode())

    def log_message(self, *values):
        pass


@asynccontextmanager
async def open_test_scope(connection, folder):
    async with ClusterManager(Options(state_dir=folder), discover=False) as clusters:
        clusters.register("test", connection)
        async with open_scope(clusters, "test") as scope:
            yield scope


def converse(connection, folder, model, *questions, messages=None, **settings):
    """All pieces of the answer to the last question."""

    async def run():
        async with open_test_scope(connection, folder) as scope:
            chat = ModelChat(scope, replace(model, **settings), [] if messages is None else messages)
            for question in questions:
                pieces = [each async for each in chat.ask(question)]
            return pieces

    return asyncio.run(run())
