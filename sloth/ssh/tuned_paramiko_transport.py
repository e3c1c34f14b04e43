"""Paramiko's Transport with less overhead. Import this module inside functions only: it loads paramiko.

Differences, measured with 200 hosts (tests/fleet): no timer thread per handshake, and idle connections wake once a second instead
of ten times; AEAD ciphers first (one call per packet instead of cipher and HMAC), no outdated algorithms; host certificates
only on request, so that the host shows a plain key that can be compared; closing a connection shuts down the socket, which wakes
its reader at once.
"""

from __future__ import annotations

import base64
import contextlib
import logging
import socket
import time
from collections.abc import Sequence
from typing import Any

import paramiko
from paramiko.common import cMSG_CHANNEL_REQUEST, cMSG_GLOBAL_REQUEST
from paramiko.packet import Packetizer

from sloth.model.timeout_factor import stretched

_log = logging.getLogger(__name__)

_BANNER_TIMEOUT = 15.0  # seconds
_ENDING = 0.5  # seconds
_HANDSHAKE_TIMEOUT = 30.0  # seconds, for the whole key exchange


class HandshakeTimeout(paramiko.SSHException):
    """The key exchange timed out."""


class TimedPacketizer(Packetizer):
    """Records when data last arrived, and times the handshake without a thread."""

    def __init__(self, sock: Any) -> None:
        super().__init__(sock)
        self.heard = time.monotonic()
        self._handshake_until = 0.0

    def start_handshake(self, timeout: float) -> None:
        """Set the deadline."""
        self._handshake_until = time.monotonic() + timeout

    def handshake_timed_out(self) -> bool:
        """Whether the first message is overdue. Called when a read has timed out."""
        return bool(self._handshake_until) and time.monotonic() > self._handshake_until

    def complete_handshake(self) -> None:
        """The first message has arrived."""
        self._handshake_until = 0.0

    def read_message(self) -> Any:
        """Read a message and record the time."""
        message = super().read_message()
        self.heard = time.monotonic()
        return message


class SshConnection(paramiko.Transport):
    """One SSH connection. After `handshake` it is encrypted, and the caller must check the host key."""

    packetizer: TimedPacketizer
    relay = ""  # the node through which it runs, if it leads to a mesh address
    _active_check_timeout = 1.0  # seconds a read waits before it looks whether it is still wanted
    _preferred_ciphers = (
        "aes128-gcm@openssh.com",
        "aes256-gcm@openssh.com",
        "aes128-ctr",
        "aes192-ctr",
        "aes256-ctr",
    )
    _preferred_macs = (
        "hmac-sha2-256-etm@openssh.com",
        "hmac-sha2-512-etm@openssh.com",
        "hmac-sha2-256",
        "hmac-sha2-512",
    )

    def __init__(self, sock: Any, key_types: Sequence[str], banner_timeout: float = _BANNER_TIMEOUT) -> None:
        """Wrap `sock`. `key_types` are the host key algorithms to negotiate; if empty, all that paramiko supports."""
        super().__init__(sock, packetizer_class=TimedPacketizer)
        self.banner_timeout = self.handshake_timeout = banner_timeout
        if key_types:
            self._preferred_keys = tuple(key_types)

    @property
    def preferred_keys(self) -> tuple[str, ...]:
        return tuple(self._preferred_keys)

    @property
    def host_key_line(self) -> str:
        """The verified key of the host: `type base64`."""
        key = self.get_remote_server_key()
        return f"{key.get_name()} {key.get_base64()}"

    @property
    def host_certificate_line(self) -> str:
        """The certificate that came with that key, not yet verified; "" if there was none."""
        blob = self.get_remote_server_key().public_blob
        return f"{blob.key_type} {base64.b64encode(blob.key_blob).decode()}" if blob else ""

    @property
    def silence(self) -> float:
        """Seconds since data last arrived."""
        return time.monotonic() - self.packetizer.heard

    def handshake(self) -> None:
        """Exchange keys. Raises paramiko's errors, EOFError and socket errors."""
        seconds = self.banner_timeout + stretched(_HANDSHAKE_TIMEOUT)
        self.start_client(timeout=seconds)
        if not self.initial_kex_done:
            raise HandshakeTimeout(f"the key exchange timed out after {seconds:.0f} s")

    def probe(self) -> None:
        """Send a keep-alive request. Any response, even a refusal, resets the idle time (RFC 4254, 4)."""
        if self.in_kex:
            return  # new keys are being made: the peer is not silent, and sending would wait for itself
        message = paramiko.Message()
        message.add_byte(cMSG_GLOBAL_REQUEST)
        message.add_string("keepalive@openssh.com")
        message.add_boolean(True)
        self._send_user_message(message)  # type: ignore[attr-defined]

    def launch(self, channel: paramiko.Channel, command: str) -> None:
        """Run a command on a new channel without waiting for a confirmation, which saves a round trip. A refusal closes the
        channel.
        """
        message = paramiko.Message()
        message.add_byte(cMSG_CHANNEL_REQUEST)
        message.add_int(channel.remote_chanid)
        message.add_string("exec")
        message.add_boolean(False)
        message.add_string(command)
        self._send_user_message(message)  # type: ignore[attr-defined]

    def kill(self, channel: paramiko.Channel) -> None:
        """Ask the host to send SIGKILL to the channel's command (RFC 4254, 6.9; OpenSSH 7.9 and newer)."""
        message = paramiko.Message()
        message.add_byte(cMSG_CHANNEL_REQUEST)
        message.add_int(channel.remote_chanid)
        message.add_string("signal")
        message.add_boolean(False)
        message.add_string("KILL")
        self._send_user_message(message)  # type: ignore[attr-defined]

    def has_ended(self) -> bool:
        """Whether a channel closed without an exit status because the whole connection ended.

        Paramiko closes the channels first and then ends its thread, so this waits (a killed command has no status either).
        """
        self.join(_ENDING)
        return not self.is_active()

    def end(self) -> None:
        """Close the connection; safe if it is lost."""
        self.active = False
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            # Closing alone would leave the reading thread in its wait for up to a second.
            if isinstance(self.sock, socket.socket):
                self.sock.shutdown(socket.SHUT_RDWR)
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            self.packetizer.close()
        for channel in list(self._channels.values()):  # type: ignore[attr-defined]
            channel._unlink()

    def _log(self, level: int, msg: Any, *args: Any) -> None:
        # Paramiko logs ordinary refusals as errors with tracebacks; sloth raises them, so here they are details.
        if _log.isEnabledFor(logging.DEBUG):
            for line in msg if isinstance(msg, list) else [msg]:
                _log.debug(str(line), *args)
