"""Imports only shell commands that cannot hold a secret, since no pattern finds every password (`echo a:b | chpasswd`)."""

from __future__ import annotations

import re

from sloth.operations.importing.draft_spec import Draft, Item
from sloth.operations.importing.group_nodes_into_pools import Profile
from sloth.operations.importing.setting_with_file_and_line import Setting

_PROGRAMS = (
    "apt|apt-get|apt-mark|modprobe|sleep|timedatectl"
    "|systemctl (?:--now )?(?:enable|disable|start|stop|restart|reload|mask|daemon-reload)|update-ca-certificates"
)
_FILE_PROGRAMS = r"(?:chmod|chown|fallocate|mkdir(?: -p)? -m)(?: +-[Rlv])* +[\w+]+|ln|mkdir|mkswap|swapoff|swapon|touch"
_FORMS = (
    rf"(?:{_PROGRAMS})(?: +[\w./+-]+)*",
    rf"(?:{_FILE_PROGRAMS})(?: +[/-][\w./+-]*)*",  # no relative paths: sloth runs commands as root, in another folder
    r"sysctl(?: +[\w./-]+(?:=[0-9]+)?)+",
)
_HARMLESS = re.compile(rf"(?:sudo )?(?:DEBIAN_FRONTEND=noninteractive )?(?:{'|'.join(_FORMS)})")
_REJECTION_REASON = (
    "a command may hold a password, have a relative path or belong to the old tool; copy what you need to `host.commands`"
)


def import_shell_commands(draft: Draft, profile: Profile, commands: Setting, when: str) -> None:
    """Add the commands to the profile as one script.

    Either all or none are added, because later commands rely on earlier ones.
    """
    lines = [command.text.strip() for command in commands]
    parts = [part.strip() for line in lines for part in re.split("&&|;|\n", line)]
    if all(_HARMLESS.fullmatch(part) and not re.search("k[03]s", part) for part in parts):
        profile.put(("host", "commands", Item(when)), {"run": "\n".join(lines), "when": when}, *commands)
    else:
        draft.lose(_REJECTION_REASON, *commands)
