"""Simulates exec, attach and port-forward for the demo. Nothing here starts a program or opens a file or a socket."""

from __future__ import annotations

import codecs
import html
import re
import struct
from collections.abc import Iterator
from urllib.parse import parse_qsl, urlsplit

from sloth.demo.kubernetes_object_store import Object
from sloth.kube.streams.exec_protocol import CLOSE, STATUS, STDIN, STDOUT
from sloth.testing.fake_kube_exec_portforward import ServerWebSocket, build_exit_status

_NOTICE = "This shell is simulated: the demo cluster runs no programs. Try `help`.\n"
_SHELLS = ("sh", "bash", "ash")
_MAX_LINE_LENGTH = 4096


def serve_pod_stream(wire: ServerWebSocket, pod: Object, target: str) -> None:
    """Serve one exec, attach or port-forward stream to a pod."""
    parts = urlsplit(target)
    query = parse_qsl(parts.query)
    options, words = dict(query), [value for key, value in query if key == "command"]
    if parts.path.endswith("/portforward"):
        _simulate_port_forward(wire, pod, int(options["ports"]))
        return
    is_shell = not words or words[0].rpartition("/")[2] in _SHELLS
    script = words[2] if is_shell and words[1:2] == ["-c"] and len(words) > 2 else ""
    # Clients look for a shell with a script such as `exec bash || exec sh`.
    if is_shell and (not script or re.search(r"\b(ba|a)?sh\b", script)):
        code = _simulate_shell(wire, pod, tty=options.get("tty") == "true") if options.get("stdin") == "true" or not words else 0
    else:
        text, code = _simulate_command(pod, script.split() or words)
        wire.send(STDOUT, text.encode())
    wire.send(STATUS, build_exit_status(code))


def _simulate_command(pod: Object, words: list[str]) -> tuple[str, int]:
    """Return the simulated output and exit code of a command."""
    name, main = pod["metadata"]["name"], pod["spec"]["containers"][0]
    if words == ["cat", "/proc/net/tcp"]:  # for the probe `ports`
        ports = [port["containerPort"] for container in pod["spec"]["containers"] for port in container.get("ports", ())]
        return "sl local_address\n" + "".join(f"0: 00000000:{port:04X} 00000000:0000 0A 0\n" for port in ports), 0
    if words == ["cat", "/proc/net/tcp6"]:
        return "sl local_address\n", 0
    variables = {"HOSTNAME": name, "HOME": "/app"} | {each["name"]: each.get("value", "") for each in main.get("env", ())}
    answers = {
        "echo": " ".join(words[1:]),
        "env": "\n".join(f"{key}={value}" for key, value in variables.items()),
        "hostname": name,
        "ls": f"config.yaml  {main['name']}  static",
        "ps": f"PID  USER  COMMAND\n  1  app   /app/{main['name']}\n 27  app   sh",
        "pwd": "/app",
        "whoami": "app",
    }
    answers["help"] = f"Simulated commands: {', '.join(answers)}, exit"
    if words[0] not in answers:
        return f"sh: {words[0]}: not found (this shell is simulated; try `help`)\n", 127
    return answers[words[0]] + "\n", 0


def _simulate_shell(wire: ServerWebSocket, pod: Object, *, tty: bool) -> int:
    def say(text: str) -> None:
        wire.send(STDOUT, (text.replace("\n", "\r\n") if tty else text).encode())

    prompt, code = f"{pod['metadata']['name']}:/app$ " if tty else "", 0
    say(_NOTICE + prompt)
    for line in _read_lines(wire, echo=tty):
        words = line.split()
        if words[:1] == ["exit"]:
            return int(words[1]) if re.fullmatch(r"\d{1,3}", "".join(words[1:])) else code
        text, code = _simulate_command(pod, words) if words else ("", code)
        say(text + prompt)
    return code


def _read_lines(wire: ServerWebSocket, *, echo: bool) -> Iterator[str]:
    """Yield the input lines, and handle echo, backspace, Ctrl-C and Ctrl-D like a terminal's line discipline."""
    line, decoder = "", codecs.getincrementaldecoder("utf-8")("replace")
    while not wire.over:
        for channel, data in wire.receive():
            if channel == CLOSE:
                return
            for key in re.sub(r"\x1b[\[O][0-9;]*.", "", decoder.decode(data) if channel == STDIN else ""):
                if key == "\x04":
                    return
                shown = {"\r": "\r\n", "\n": "\r\n", "\x03": "^C\r\n", "\x7f": "\b \b" if line else ""}.get(key, key)
                if echo and shown:
                    wire.send(STDOUT, shown.encode())
                if key in "\r\n\x03":
                    yield "" if key == "\x03" else line
                    line = ""
                else:
                    line = line[:-1] if key == "\x7f" else (line + key)[:_MAX_LINE_LENGTH]


def _simulate_port_forward(wire: ServerWebSocket, pod: Object, port: int) -> None:
    for channel in (0, 1):
        wire.send(channel, struct.pack("<H", port))
    if not any(each["containerPort"] == port for container in pod["spec"]["containers"] for each in container.get("ports", ())):
        wire.send(1, f"error forwarding port {port} to pod: failed to connect to localhost:{port}: connection refused".encode())
        return
    request = b""
    while b"\r\n\r\n" not in request and len(request) < 16 * _MAX_LINE_LENGTH and not wire.over:
        request += b"".join(data for channel, data in wire.receive() if channel == 0)
    name = html.escape(pod["metadata"]["name"])
    page = f"<!doctype html><title>{name}</title><h1>Hello from {name}</h1><p>Port {port} of the demo cluster is simulated.</p>\n"
    head = (
        f"HTTP/1.1 200 OK\r\nContent-Type: text/html; charset=utf-8\r\nContent-Length: {len(page.encode())}\r\nConnection: close"
    )
    wire.send(0, f"{head}\r\n\r\n{page}".encode())
