"""Implements stamps, the completion markers that let the next run see with a single query that a stage has nothing to do.

`/var/lib/sloth/stamps/NAME` contains the digest of the stage's steps, and a `stat` line for each file that the stage manages. The
stage runs again if its files or steps change. A stage removes its stamp first, so that an interrupted stage never looks finished.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import fields
from functools import cache, lru_cache
from operator import attrgetter
from shlex import quote
from typing import Any

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import FLUSH, NO_ENV, Do, Put, Step
from sloth.model.secret import Secret

FOLDER = "/var/lib/sloth/stamps"
_STAT = "stat -c '%n %s %Y %a %U:%G'"
_LENGTH = 32  # the number of hexadecimal digits in a digest
# The digest ignores these fields. A step's display, its timeout and the local path of its file do not affect what it does.
_IGNORED_FIELDS = {
    "title",
    "hint",
    "timeout",
    "retry",
    "every",
    "diagnose",
    "expected",
    "secret",
    "check",
    "source",
    "have",
    "exact",
}
_IGNORED_FIELDS |= {"installs", "is_placeholder"}  # these only repeat what `run` says
_IGNORED_FIELDS |= {
    "download",
    "downloads",
    "tidy",
}  # how a file arrives, and whether a used archive is removed, do not matter either

# A read-only script that prints `stamp.NAME=DIGEST ok|drift` for every stamp, using two processes per stamp. Managed paths must
# not contain spaces.
VERIFY = f"""for stamp in {FOLDER}/*; do
  [ -f "$stamp" ] || continue
  {{
    read -r digest || continue
    set --
    wanted=''
    while read -r path rest; do
      set -- "$@" "$path"
      wanted="$wanted$path $rest
"
    done
  }} <"$stamp"
  state=drift
  [ $# = 0 ] && state=ok
  [ $# = 0 ] || [ "$({_STAT} "$@" 2>/dev/null)
" != "$wanted" ] || state=ok
  echo "stamp.${{stamp##*/}}=$digest $state"
done
"""


def digest_steps(steps: Sequence[Step]) -> str:
    """Return a short digest of what the steps do. Secrets are included only as hashes."""
    return hashlib.sha256(b"\n".join(map(_encode_step, steps))).hexdigest()[:_LENGTH]


def is_stamped(fact: Facts, name: str, steps: Sequence[Step]) -> bool:
    """Return whether the node has finished the stage with these steps. The digest is calculated only if the node has a stamp."""
    if not fact.get(f"stamp.{name}"):
        return fact.is_untouched
    return fact.stamped(name, digest_steps(steps))


def _encode_step(step: Step) -> bytes:
    kind: type = type(step)
    values = _make_field_reader(kind)(step)
    if isinstance(step, Do) and step.env:
        return _encode_step_fields(kind, values, step.env)
    if isinstance(step, Put) and not isinstance(step.content, str):
        return _encode_step_fields(kind, values)
    return _encode_cached(kind, values)


@cache
def _list_fields(kind: type) -> tuple[str, ...]:
    """List the fields that define what a step does, except `env`, which cannot be part of a cache key."""
    return tuple(field.name for field in fields(kind) if field.name not in {*_IGNORED_FIELDS, "env"})


@cache
def _make_field_reader(kind: type) -> Callable[[Step], tuple[Any, ...]]:
    names = _list_fields(kind)
    read = attrgetter(*names)
    return read if len(names) > 1 else lambda step: (read(step),)


def _encode_step_fields(kind: type, values: tuple[Any, ...], env: Mapping[str, Secret] = NO_ENV) -> bytes:
    """Encode a step for its digest. The stamps on running nodes depend on this format, so a change prepares all nodes again."""
    content = dict(zip(_list_fields(kind), values, strict=True))
    if issubclass(kind, Do):
        content["env"] = env
    return json.dumps([kind.__name__, content], sort_keys=True, default=_to_json_value).encode()


_encode_cached = lru_cache(maxsize=512)(
    _encode_step_fields
)  # Most steps are identical within a pool. Steps with secrets bypass the cache.


def _to_json_value(value: Any) -> Any:
    if isinstance(value, Secret):
        return {"secret": hashlib.sha256(value.reveal().encode()).hexdigest()}
    if isinstance(value, bytes):
        return {"bytes": hashlib.sha256(value).hexdigest()}
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"a step cannot hold {type(value).__name__}")


def with_stamp(name: str, steps: Sequence[Step], paths: Sequence[str]) -> list[Step]:
    """Wrap the steps so that they first remove the old completion marker and finally write a new marker.

    The new marker is written once the changes are on disk. Raises ValueError for unsupported paths.
    """
    odd = [path for path in paths if not path.startswith("/") or len(path.split()) != 1]
    if odd:
        raise ValueError(f"not a path that a stamp can hold: {odd[0]!r}")
    stamp = f"{FOLDER}/{name}"
    stat = f" && {_STAT} {' '.join(map(quote, paths))}" if paths else ""
    begin = Do(title=f"begin {name}", run=f"rm -f {stamp}", unless=f"[ ! -e {stamp} ]")
    write = f"{{ echo {digest_steps(steps)}{stat}; }} >{FOLDER}/.{name} && {FLUSH} && mv -fT {FOLDER}/.{name} {stamp}"
    end = Do(title=f"stamp {name}", run=f"mkdir -p -m 0700 {FOLDER} && {write}")
    return [begin, *steps, end]
