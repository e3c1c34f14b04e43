"""Shell text for a node's SSH server."""

RELOAD_SSHD = "systemctl reload ssh 2>/dev/null || systemctl reload sshd"  # Debian's name of the unit, then Red Hat's
