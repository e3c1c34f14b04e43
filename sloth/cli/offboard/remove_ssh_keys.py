"""Finds a colleague's SSH keys, removes the keys from the spec, and checks the nodes for the keys."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from shlex import quote
from typing import Any

from sloth.cluster.write_spec_and_read_drafts import write_spec_files
from sloth.config.load import Loaded, load, read_spec_file
from sloth.errors import ConfigError, UsageError
from sloth.files.encoding import decode_file, encode_file
from sloth.files.yaml_edit import YamlEditor
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.discovery import connect_phases
from sloth.runtime.run_context import RunContext
from sloth.ssh.identities import Keyring
from sloth.ssh.keys import fingerprint

FIELD = "authorizedKeys"
_SpecPath = tuple[str | int, ...]


def list_keys(document: Mapping[str, Any]) -> dict[str, str]:
    """Map the Base64 text of each key in a spec to its comment."""
    return dict(_split_key_line(line) for lines in _find_key_lists(document).values() for line in lines)


def _find_key_lists(document: Mapping[str, Any]) -> dict[_SpecPath, list[str]]:
    spec = document.get("spec") or {}
    owners: dict[_SpecPath, Any] = {
        ("spec",): spec,
        **{("spec", "pools", at): pool for at, pool in enumerate(spec.get("pools") or ())},
    }
    return {(*path, "host", FIELD): list((owner.get("host") or {}).get(FIELD) or ()) for path, owner in owners.items()}


def _split_key_line(line: str) -> tuple[str, str]:
    words = line.split()
    at = next(at for at, word in enumerate(words) if word.startswith("AAAA"))  # options may precede the key's type
    return words[at], " ".join(words[at + 1 :])


def describe_key(key: str, comment: str) -> str:
    return f"{fingerprint(f'ssh {key}')} {comment}".strip()


def select_keys(keys: Mapping[str, str], name: str) -> dict[str, str]:
    """Return the keys with this fingerprint or comment. The name `ana` also selects the comment `ana@laptop`."""
    return {
        key: comment
        for key, comment in keys.items()
        if name and name in (describe_key(key, ""), comment, comment.partition("@")[0])
    }


def remove_from_spec(loaded: Loaded, keys: Collection[str]) -> None:
    """Delete the keys from the spec's files. Raises ConfigError, and then changes no file."""
    if not list_keys(loaded.raw).keys() & keys:
        return
    before = {name: read_spec_file(name) for name in loaded.files}
    try:
        texts = {name: encode_file(_without_keys(decode_file(text), keys), like=text) for name, text in before.items()}
        if loaded.copied or list_keys(load(loaded.files, texts=texts, kept=loaded).raw).keys() & keys:
            raise ValueError("the keys are not in a file of this directory")
    except ValueError as error:
        hint = f"delete the key from {FIELD} by hand, then run the same command again"
        raise ConfigError("config/not-editable", "cannot edit the spec", detail=str(error), hint=hint) from None
    write_spec_files({name: text for name, text in texts.items() if text != before[name]}, before)


def _without_keys(text: str, keys: Collection[str]) -> str:
    document = YamlEditor(text)
    for path, lines in _find_key_lists(document.get() or {}).items():
        leaving = [at for at, line in enumerate(lines) if _split_key_line(line)[0] in keys]
        if leaving and len(leaving) == len(lines):
            document.put(path, [])
            continue
        for at in reversed(leaving):
            document.drop((*path, at))
    return document.text


def refuse_own_key(context: RunContext, keys: Mapping[str, str]) -> None:
    """Raise UsageError if this computer may log in to a node with one of the keys."""
    cluster = context.run(connect_phases(context.tools), context.cluster(as_recorded=True))
    own = {b64encode(key).decode() for node in cluster.nodes for key in Keyring(context.login(node)).list_public()}
    for key in own & keys.keys():
        summary = f"this computer logs in with the key {describe_key(key, keys[key])}: nothing was changed"
        raise UsageError("offboard/own-key", summary, hint="sloth explain offboard/own-key")


@dataclass(frozen=True)
class RequireKeysGone:
    """A phase that fails while a node still accepts the keys, because their owner could fetch all new credentials."""

    keys: Collection[str]
    title: str = "Check that the nodes refuse the key"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Search the authorized_keys files on all nodes for the keys. Raises UsageError if a key is found."""
        patterns = " ".join(f"-e {quote(key)}" for key in self.keys)
        search = (
            f'if grep -sv \'^ *#\' "$home/.ssh/authorized_keys" | grep -qF {patterns}; then echo "$home/.ssh/authorized_keys"; fi'
        )
        step = Ask(
            title="check for the key", run=f"getent passwd | cut -d: -f6 | sort -u | while read -r home; do {search}; done"
        )
        results = yield Each(title=self.title, scripts={node.name: run_step(step) for node in cluster.nodes})
        if found := [f"{name}: {path}" for name, result in results.items() for path in result.out.splitlines()]:
            hint = f"sloth ssh {found[0].partition(':')[0]}"
            raise UsageError(
                "offboard/key-remains", "a node still accepts the colleague's key", detail="\n".join(found), hint=hint
            )
        return cluster
