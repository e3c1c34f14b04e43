"""Defines custom JSON Schema formats, such as `format: host`, for rules that a pattern cannot express.

Plugins can use these formats too.
"""

from __future__ import annotations

import ipaddress
import re
import shlex
from collections.abc import Callable, Mapping
from datetime import date

_LABEL = r"[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?"
_NAME = re.compile(rf"{_LABEL}(\.{_LABEL})*\Z")
# Resolvers take a name that ends so for an IPv4 address with parts left out, or in octal: 10.1 is 10.0.0.1 (inet_aton(3)).
# RFC 3696, section 2: the last label of a name is not all digits.
_NUMERIC = re.compile(r"(.*\.)?([0-9]+|0[xX][0-9A-Fa-f]*)\Z")
_TYPES = r"(?:ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(?:256|384|521))"
# A line of `ssh-keygen -lf`, of a .pub file or of `ssh-keyscan`, or the part that counts alone.
_HOST_KEY = re.compile(
    rf"(?:[0-9]+ )?(?P<fingerprint>SHA256:[A-Za-z0-9+/]{{43}}=?)(?: .*)?\Z"
    rf"|(?:[^\s#@]+ )?(?P<key>{_TYPES} [A-Za-z0-9+/]{{32,}}={{0,2}})(?: .*)?\Z"
)


def is_address(text: str) -> bool:
    """Return whether `text` is an unambiguous IPv4 or IPv6 address, without padded or missing parts."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return "%" not in text


def _is_single_host_address(text: str) -> bool:
    """Return whether `text` is the address of a single host. 0.0.0.0 is not, because it would mean the local machine."""
    if not is_address(text):
        return False
    found = ipaddress.ip_address(text)
    return not (found.is_unspecified or found.is_multicast or text == "255.255.255.255")


def is_dns_name(text: str) -> bool:
    """Return whether `text` is a DNS name that resolvers do not treat as an IP address."""
    return bool(_NAME.match(text)) and not _NUMERIC.match(text)


def extract_host_key(text: str) -> str:
    """Extract the public key (`ssh-ed25519 AAAA…`) or fingerprint (`SHA256:…`) from the output of an SSH tool.

    Returns "" if the output contains neither.
    """
    found = _HOST_KEY.match(text.strip())
    return (found["fingerprint"] or found["key"]) if found else ""


def is_no_proxy_entry(text: str) -> bool:
    """Return whether `text` is a host name, a domain (`.example.com`, `*.example.com`), an IP address or a network."""
    address, slash, length = text.partition("/")
    if slash:
        return is_address(address) and length in map(str, range(129 if ":" in address else 33))
    return is_address(text) or is_dns_name(re.sub(r"^\*?\.", "", text))


def is_dns_server(text: str) -> bool:
    """Return whether `text` is an IP address, `IPV4:PORT` or `[IPV6]:PORT`."""
    match = re.fullmatch(r"(?:\[(.*:.*)\]|([0-9.]+)):([0-9]{1,5})", text)
    return is_address(match[1] or match[2]) and 0 < int(match[3]) < 65536 if match else is_address(text)


def is_iso_date(text: str) -> bool:
    """Return whether `text` is a valid date in the form `2027-03-31`."""
    try:
        return date.fromisoformat(text).isoformat() == text
    except ValueError:
        return False


def _is_command(text: str) -> bool:
    try:
        return bool(shlex.split(text)) and "\0" not in text
    except ValueError:
        return False


def extract_certificates(text: str) -> str:
    """Return only the PEM certificates in `text`, so that a private key in the same file is never passed on.

    Returns "" if there is no certificate or a certificate is damaged.
    """
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding

    try:
        found = x509.load_pem_x509_certificates(text.encode())
    except (ValueError, x509.InvalidVersion):
        return ""
    return "".join(each.public_bytes(Encoding.PEM).decode() for each in found)


FORMATS: Mapping[str, Callable[[str], bool]] = {
    "host": lambda text: _is_single_host_address(text) or is_dns_name(text),
    "ssh-host": lambda text: (
        _is_single_host_address(text) or is_dns_name(text.replace("_", "x"))
    ),  # aliases in ssh_config often have underscores
    "certificate-name": lambda text: is_address(text) or is_dns_name(text.removeprefix("*.")),
    "command": _is_command,
    "day": is_iso_date,
    "dns-name": is_dns_name,
    "dns-server": is_dns_server,
    "ipv4": lambda text: is_address(text) and ":" not in text,
    "host-key": lambda text: bool(extract_host_key(text)),
    "shell": lambda text: bool(text.strip()) and "\0" not in text,
    "no-proxy": is_no_proxy_entry,
    "certificates": lambda text: bool(extract_certificates(text)),
}
