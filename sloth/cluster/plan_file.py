"""Reads and writes the plan files that `sloth plan --out` saves and `sloth up FILE` applies.

`up` never executes the file. It plans again, and continues only if the new plan matches the saved plan. The file's digest
therefore only has to detect damage and edits, and a forged file can at worst make `up` refuse to run.
"""

from __future__ import annotations

import hashlib
import json
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import fields
from functools import cache
from pathlib import Path
from typing import Any

from sloth import __version__
from sloth.config.detect_spec_or_plan_file import advise_other_path
from sloth.errors import ConfigError, StateError, UsageError
from sloth.files.atomic_write import create_file, replace_file
from sloth.model.common_command_options import YAML_SUFFIXES
from sloth.model.plan import SavedPlan
from sloth.model.secret import mask
from sloth.model.text_formatting import make_printable

KIND = "sloth plan"
_MAX_BYTES = 256 * 1024 * 1024
_NEW_PLAN_HINT = "create a new plan with `sloth plan --out`"
# A wheel has these directories inside the package, and a checkout has them beside the package.
_BUNDLED = ("providers", "distributions", "addons", "templates")


def check_output_path(path: Path) -> None:
    """Refuse early to overwrite a file that is not a plan. Raises UsageError."""
    try:
        known = not path.exists() or _read_plan_json(path).get("kind") == KIND
    except ConfigError:
        known = False
    if not known:
        raise UsageError(
            "plan/not-a-plan",
            f"{path} exists and is not a plan, so it was not overwritten",
            hint="choose another name for --out",
        )


def save(path: Path, plan: SavedPlan) -> str:
    """Write the plan file atomically with mode 0600, and return its digest. Raises StateError."""
    content = {"kind": KIND, **{field.name: getattr(plan, field.name) for field in fields(plan)}}
    digest = _digest(content)
    text = json.dumps({"digest": digest, **content}, indent=1, ensure_ascii=False)
    try:
        (replace_file if path.exists() else create_file)(path, text.encode() + b"\n")
    except OSError as error:
        raise StateError(
            "plan/not-saved",
            f"cannot write {path}: {error.strerror or error}",
            hint="save the plan to another file",
        ) from error
    return digest


def load(path: Path, cluster: str) -> SavedPlan:
    """Read the saved plan for `cluster`.

    Raises UsageError if the file does not exist, and ConfigError if the file cannot be used.
    """
    content = _read_plan_json(path, cluster)
    if content.get("kind") != KIND:
        raise _unreadable_plan_error(path, "not a plan of sloth")
    if content.get("build") != digest_build():
        raise ConfigError(
            "plan/other-build",
            f"{path} was saved by another build of sloth; nothing was changed",
            detail=f"saved by: {_format_build(content.get('sloth'), content.get('build'))}\n"
            f"this sloth: {_format_build(__version__, digest_build())}",
            where=str(path),
            hint=f"sloth plan --out {shlex.quote(str(path))}",
        )
    stated = content.pop("digest", "")
    if stated != _digest(content):
        raise ConfigError(
            "plan/edited",
            f"{path} was edited: its digest does not match; nothing was changed",
            where=str(path),
            hint=f"change the spec, not the plan; {_NEW_PLAN_HINT}",
        )
    try:
        plan = SavedPlan(**{field.name: content[field.name] for field in fields(SavedPlan)})
    except KeyError as error:
        raise _unreadable_plan_error(path, f"{error} is missing") from error
    if plan.cluster != cluster:
        raise ConfigError(
            "plan/other-cluster",
            f"{path} is a plan for {plan.cluster}, but the spec is for {cluster}; nothing was changed",
            where=str(path),
            hint=f"pass the spec of {plan.cluster} with `-f`",
        )
    return plan


def _format_build(version: object, build: object) -> str:
    return make_printable(f"{version!s:.20}, build {build or 'unknown'!s:.16}")


def _read_plan_json(path: Path, cluster: str = "") -> dict[str, Any]:
    try:
        if path.stat().st_size > _MAX_BYTES:
            raise _unreadable_plan_error(path, "the file is too large")
        content = json.loads(path.read_bytes())
    except FileNotFoundError:
        raise UsageError("plan/no-file", f"file not found: {path}", hint=_missing_file_hint(path, cluster)) from None
    except OSError as error:
        raise _unreadable_plan_error(path, error.strerror or str(error)) from error
    except (ValueError, RecursionError) as error:
        raise _unreadable_plan_error(path, "not valid JSON") from error
    if not isinstance(content, dict):
        raise _unreadable_plan_error(path, "not a plan of sloth")
    return content


def _missing_file_hint(path: Path, cluster: str) -> str:
    if str(path) == cluster:
        return "sloth up"
    if path.suffix in YAML_SUFFIXES:
        return advise_other_path(path)
    is_cluster_name = str(path).replace("-", "").isalnum() and "plan" not in path.name
    return f"for a cluster of `sloth list`, use --cluster {path}" if is_cluster_name else f"sloth plan --out {path}"


def _unreadable_plan_error(path: Path, why: str) -> ConfigError:
    return ConfigError("plan/unreadable", f"cannot use {path} as a plan: {why}", where=str(path), hint=_NEW_PLAN_HINT)


def _digest(content: Mapping[str, Any]) -> str:
    """Hash a plan's content in a canonical form, so that key order and white space do not matter."""
    text = json.dumps(content, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return "sha256:" + hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()


def mask_secrets(value: Any) -> Any:
    """Return a JSON-compatible copy of the value in which all secrets are masked."""
    if isinstance(value, Mapping):
        return {str(key): mask_secrets(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [mask_secrets(item) for item in value]
    return mask(value) if isinstance(value, str) else value


def spec_digests(raw: Mapping[str, Any]) -> dict[str, str]:
    """Map the path of each value in a spec to its digest, so that a plan can name changed settings without storing values."""
    return {path: _digest_value(path, value) for path, value in _iter_leaves(raw)}


def _digest_value(path: str, value: Any) -> str:
    return hashlib.sha256(repr((path, value)).encode()).hexdigest()[:16]


@cache
def digest_build(package: Path = Path(__file__).parents[1]) -> str:
    """Hash the Python files of sloth's core, with the same result for every way of installing the same code."""
    digest = hashlib.sha256()
    for parts in sorted(file.relative_to(package).parts for file in package.rglob("*.py")):
        if parts[0] not in _BUNDLED:
            digest.update(package.joinpath(*parts).read_bytes())
    return digest.hexdigest()[:16]


def _iter_leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the readable path and the value of each leaf in a nested document."""
    if isinstance(value, Mapping) and value:
        for key, item in value.items():
            yield from _iter_leaves(item, f"{path}.{key}" if path else str(key))
    elif isinstance(value, (list, tuple)) and value:
        for number, item in enumerate(value):
            name = item.get("name", number) if isinstance(item, Mapping) else number
            yield from _iter_leaves(item, f"{path}[{name}]")
    else:
        yield path, value
