"""Resolves the variables and commands of an application's processes, and reports the values that cannot be resolved."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, TypeAlias

from sloth.applications.application import DATABASE_URL, get_database_name, list_workers
from sloth.applications.command_splitting import split_command_line
from sloth.applications.s3_bucket_settings import list_bucket_variables
from sloth.errors import ConfigError
from sloth.files.expand_dollar_variables import MAX_VARIABLES_BYTES, TextError, check_variable_size, interpolate
from sloth.model.spec import AddonSpec

ValuePath: TypeAlias = tuple[str, ...]  # a path below the entry's `values`
Secrets: TypeAlias = Mapping[str, str] | None  # None if the entry's `envFile` has not been read, and may set any name
_SECRET = re.compile("\0(\\w+)\0")  # stands for a value that only the kubelet inserts; no text of a spec has a NUL
_UNKNOWN = "unknown"  # in place of a secret that this computer has not read
_MAX_COUNT = 1000
_MAX_DEPTH = 10
_ITEM_BYTES = len('{"name":"","value":""},')


def escape_for_pod_spec(text: str) -> str:
    """Escape a string for a pod's spec. Kubernetes expands `$(NAME)`, and reads `$$` as `$`."""
    return _SECRET.sub(r"$(\1)", text.replace("$", "$$"))


def has_reference(value: str) -> bool:
    """Return whether a value in a pod's spec refers to another variable."""
    return bool(re.search(r"\$\(\w+\)", value.replace("$$", "")))


class Variables:
    """The variables of one process. The methods raise TextError, and their results never contain a secret variable's value."""

    def __init__(self, entry: AddonSpec, secrets: Secrets, own: Mapping[str, Any]) -> None:
        """Collect the variables of a process. `own` holds the process's values that override the entry's values."""
        self.written: dict[str, Any] = {"PORT": entry.values["port"]} if entry.values.get("port") else {}
        self._has_database = bool(get_database_name(entry))
        if self._has_database:
            self.written[DATABASE_URL] = {"database": "url"}
        self.written |= {**list_bucket_variables(entry), **entry.values.get("env", {}), **own.get("env", {})}
        self._secrets = {**dict.fromkeys(entry.secrets, _UNKNOWN), **(secrets or {})}
        self._may_have_any = secrets is None and bool(entry.env_file)
        self._resolved: dict[str, str] = {}

    def resolve_variable(self, name: str, chain: tuple[str, ...] = ()) -> str:
        """Return the value of a variable in `written`. `chain` has the variables that wait for this value."""
        value = self.written[name]
        if isinstance(value, Mapping):
            return f"\0{name}\0"
        if name in chain or len(chain) > _MAX_DEPTH:
            raise TextError(f"has references that form a circle, or a chain of more than {_MAX_DEPTH}", "write the value itself")
        if name not in self._resolved:
            text = self._resolve(value if isinstance(value, str) else json.dumps(value), (*chain, name))
            check_variable_size(self.measure(f"{name}={text}"))
            self._resolved[name] = text
        return self._resolved[name]

    def resolve_command(self, command: str | Sequence[str]) -> list[str]:
        """Return the words of a command line or of a list."""
        check_variable_size(self.measure(command if isinstance(command, str) else " ".join(command)))
        self._resolve(command if isinstance(command, str) else "\n".join(command))  # limits the size of the result
        if isinstance(command, str):
            return split_command_line(command, self._resolve, self.reveal)
        return [self._resolve(word) for word in command]

    def resolve_path(self, path: str) -> str:
        """Return the path of a probe, into which Kubernetes inserts no variable."""
        resolved = self._resolve(path)
        if not self._may_have_any and not re.fullmatch("[!-~]*", resolved):
            raise TextError("refers to a secret variable, or to a value that no URL can have", "write the path itself")
        return path if _SECRET.search(resolved) else resolved

    def reveal(self, text: str) -> str:
        """Return a resolved string with the secrets' values in place of their placeholders, as the container sees it."""
        return _SECRET.sub(lambda found: self._secrets.get(found[1], _UNKNOWN), text)

    def measure(self, text: str) -> int:
        """Return the size of `reveal(text)` in bytes, without building that text."""
        parts = enumerate(_SECRET.split(text))
        return sum(len((self._secrets.get(part, _UNKNOWN) if index % 2 else part).encode()) for index, part in parts)

    def _resolve(self, text: str, chain: tuple[str, ...] = ()) -> str:
        resolved = interpolate(text, partial(self._look_up, chain))
        check_variable_size(self.measure(resolved))
        return resolved

    def _look_up(self, chain: tuple[str, ...], name: str) -> str | None:
        if name not in self.written or chain[-1:] == (name,):  # `KEY: ${KEY}` names the secret variable
            secret = self._secrets.get(name, _UNKNOWN if self._may_have_any else None)
            if secret is None and name == DATABASE_URL and self._has_database:  # a default would name another server
                raise TextError("replaces the URL that sloth sets for the entry's database", "delete this variable")
            return secret and f"\0{name}\0"
        value = self.resolve_variable(name, chain)
        if name in self._secrets and (isinstance(self.written[name], Mapping) or self.reveal(value) != self._secrets[name]):
            problem = f"refers to {name}, which has one value as a secret variable and another in the entry's values"
            raise TextError(problem, f"rename or remove one of the two definitions of {name}")
        return value


def list_processes(values: Mapping[str, Any]) -> dict[ValuePath, Mapping[str, Any]]:
    """Map the path in `values` of each process (site, migration, workers, jobs) to that process's own values."""
    processes: dict[ValuePath, Mapping[str, Any]] = {("command",): {"command": values.get("command", ())}}
    if values.get("migrate"):
        processes["migrate",] = {"command": values["migrate"]}
    processes |= {("workers", name): own for name, own in list_workers(values).items()}
    return processes | {("jobs", name): own for name, own in values.get("jobs", {}).items()}


def list_resolved_values(entry: AddonSpec, secrets: Secrets) -> Iterator[str]:
    """List the variables and command lines of all processes with the values of their references, including secrets."""
    for own in list_processes(entry.values).values():
        variables = Variables(entry, secrets, own)
        yield from (variables.reveal(variables.resolve_variable(name)) for name in variables.written)
        for command in (entry.values.get("entrypoint") or (), own["command"]):
            yield from map(variables.reveal, variables.resolve_command([command] if isinstance(command, str) else command))


def _find_problems(entry: AddonSpec, secrets: Secrets) -> dict[ValuePath, TextError]:
    problems: dict[ValuePath, TextError] = {}
    room = MAX_VARIABLES_BYTES  # the ConfigMap NAME-deployed repeats the texts for each process
    for process, own in list_processes(entry.values).items():
        variables = Variables(entry, secrets, own)
        if len({**entry.values.get("env", {}), **own.get("env", {})}) > _MAX_COUNT:
            value_path = (*process, "env") if own.get("env") else ("env",)
            return {value_path: TextError(f"exceeds the limit of {_MAX_COUNT} variables", "move variables to the `envFile`")}
        for value_path, resolve in _list_resolvers(entry, variables, process, own):
            if value_path in problems:  # an earlier process has the same text
                continue
            try:
                text = "".join(resolve())
            except TextError as error:
                problems[value_path] = error
                continue
            stored = json.dumps(escape_for_pod_spec(text), ensure_ascii=False).encode()
            room -= _ITEM_BYTES + len(value_path[-1]) + max(len(stored), variables.measure(text))
            if room < 0:
                problem = f"exceeds the limit of {MAX_VARIABLES_BYTES >> 10} KiB for the variables and commands of all processes"
                return problems | {value_path: TextError(problem, "move variables to the `envFile`")}
    return problems


def _list_resolvers(
    entry: AddonSpec, variables: Variables, process: ValuePath, own: Mapping[str, Any]
) -> Iterator[tuple[ValuePath, Callable[[], Sequence[str]]]]:
    for name in variables.written:
        yield (*(process if name in own.get("env", {}) else ()), "env", name), partial(variables.resolve_variable, name)
    yield ("entrypoint",), partial(variables.resolve_command, entry.values.get("entrypoint", ()))
    yield process, partial(variables.resolve_command, own["command"])
    if process == ("command",):
        yield ("health",), partial(variables.resolve_path, entry.values.get("health", ""))


def list_resolution_errors(entry: AddonSpec, secrets: Secrets) -> dict[ValuePath, ConfigError]:
    """Return an error for each variable and command that cannot be resolved, or that exceeds a limit."""
    return {
        value_path: ConfigError("config/app-text", f"{entry.name}: `{'.'.join(value_path)}` {error.problem}", hint=error.advice)
        for value_path, error in _find_problems(entry, secrets).items()
    }
