"""Recognizes secrets by their format, such as tokens and private keys, and recognizes values that are clearly not secret.

Texts come from strangers. So each repetition here is bounded, or starts only at the beginning of a word.
"""

from __future__ import annotations

import binascii
import re
from collections.abc import Iterator
from typing import TypeAlias

Span: TypeAlias = tuple[int, int]

# A spec with one of these is refused, so new prefixes go to _FORMS. GitHub, GitLab, Slack, AWS, DigitalOcean, JWT, age, Vault.
_TOKEN = re.compile(
    r"gh[pousr]_[A-Za-z0-9]{20,}|github_pat_\w{20,}|glpat-[-\w]{16,}|xox[abprs]-[-\w]{10,}|A[KS]IA[0-9A-Z]{16}"
    r"|do[opr]_v1_[0-9a-f]{32,}|(?<![-\w])eyJ[-\w]{10,}\.eyJ[-\w]{10,}|AGE-SECRET-KEY-1[0-9A-Z]{20,}|hvs\.[-\w]{20,}"
)
_FORMS = (
    r"eyJ[\w=-]{10,}\.[\w=-]*\.[\w=.-]*[\w-]",  # JWT and JWE
    r"[a-z0-9]{6}\.[a-z0-9]{16}\b",  # kubeadm
    r"K10[0-9a-f]{64}::[\w:.-]+",  # K3s and RKE2
    r"gl(?:dt|ft|soat|rt|cbt|imt|ptt|agent|oas)-[\w-]{20,}|GR1348941[\w-]{20,}",  # GitLab
    r"[sr]k_(?:live|test)_\w{16,}|whsec_\w{20,}|sq0(?:csp|atp)-[\w-]{22,}|shp(?:at|ss|ca)_\w{32}",  # Stripe, Square, Shopify
    r"sk-(?:(?:proj|ant|svcacct|admin|or)-[\w-]{20,}|[A-Za-z0-9]{20,})|hf_[A-Za-z0-9]{30,}",  # services for models
    r"AIza[\w-]{30,}|ya29\.[\w.-]{20,}|GOCSPX-[\w-]{20,}",  # Google
    r"npm_[A-Za-z0-9]{30,}|pypi-Ag[\w-]{30,}|dckr_pat_[\w-]{20,}|AKC[A-Za-z0-9]{30,}",  # registries
    r"SG\.[\w-]{16,}\.[\w-]{16,}|key-[0-9a-f]{32}\b|[0-9a-f]{32}-us\d\d?\b|SK[0-9a-f]{32}\b",  # mail services, Twilio
    r"xapp-\d-[\w-]{20,}|(?:bot)?\d{8,10}:[\w-]{35}(?![\w-])|[MNO][\w-]{23,25}\.[\w-]{6}\.[\w-]{27,}",  # chats
    r"glsa_\w{32,}|glc_[\w+/=]{32,}|tskey-[\w-]{20,}|hv[br]\.[\w-]{20,}|pul-[0-9a-f]{40}",  # Grafana, Tailscale, Vault, Pulumi
    r"\$(?:2[abxy]|apr1|[156y]|argon2id?)\$[\w./$=,+]{20,}",  # hashes of passwords
    r"\{S?(?:SHA\d{0,3}|MD5)\}[\w+/=]{20,}|SCRAM-SHA-256\$\d+:[\w+/=$:]+|md5[0-9a-f]{32}\b",  # of Apache, LDAP and Postgres
)
_FORM = re.compile(rf"(?<![\w-])(?:{'|'.join(_FORMS)})")
_LOGIN = re.compile(r"""://[^\s/:"]{0,256}:(?!\d{1,5}[/,"'])([^\s/]+|[^\s@:]{1,256})@""")
_WEB_LOGIN = re.compile(r"https?://(?:[^/\s:@]*:)?([^/\s@]+)@")
_USER = re.compile(r"://([\w.~%-]{12,})(?::[^\s/@]*)?@")
_PGPASS_VALUE = r"(?![\da-f]{0,4}:[\da-f:]+\b)([^\s\"'][^\r\n\"'>]*)"  # not the rest of an IPv6 address
_REDIS_USER = re.compile(r"\b(?:user|SETUSER|setuser) \S+ (?:on|off) [^\r\n]+")
_REDIS_PASSWORD = re.compile(r" [>#](\S+)")
_IN_CONTEXT = (
    re.compile(r":([^\s:]{1,256})@(?:tcp|unix)\("),  # Go's driver for MySQL
    re.compile(r"(?:hooks\.slack\.com/\w+|discord(?:app)?\.com/api/webhooks|\.office\.com/webhook\w*)/([\w/@-]{12,})"),
    re.compile(r"(?i:identified (?:with \w+ )?by) '([^'\n]+)'"),
    re.compile(r"(?<![^\s\ufeff\"'])(?:[\w.-]++|\*):(?:\d{4,5}|\*)(?::(?:[A-Za-z_][\w.@-]*+|\*)){2}:" + _PGPASS_VALUE),
    re.compile(r"jdbc:oracle:\w+:\w+/([^\s@]{1,256})@"),
    re.compile(r"\bsentinel auth-pass \S+ (\S+)"),
    re.compile(r'"(?:AUTH|auth)" (?:"[^"\n]{1,100}" )?"([^"\n]+)"'),  # Redis' MONITOR
    re.compile(r"temporary password is generated for \S+ (\S+)"),  # MySQL
    re.compile(r"(?:Unseal|Recovery) Key \d+: (\S+)"),  # Vault
    re.compile(r"""(?i:web_?hook_?url)["']?[ \t]*+[=:][ \t]*+["']?https?://[^\s/]+/(?:api/)?(?:web)?hooks?/([\w/-]{8,})"""),
    re.compile(r"""\b(?:rabbitmqctl (?:add_user|change_password) \S+|mc alias set \S+ \S+ \S+) ["']?([^\s"';]+)"""),
    re.compile(r"""\bhtpasswd -(?=[a-zA-Z]*b)(?:[a-zA-Z]{0,5}n[a-zA-Z]*|[a-zA-Z]+ \S+) \S+ ["']?([^\s"';]+)"""),
    re.compile(r"""\becho ["']?[\w.-]+:([^\n"'|]{1,256}?)["']? ?\| ?chpasswd"""),
)
_SCHEME = re.compile(r"\b([Bb]earer|BEARER|Basic) +([^\s\"'`,;\\]+)")
_PEM_HEADER = re.compile(r"-----BEGIN (?:[A-Z0-9]+ )*PRIVATE KEY-----")
_KEY_EDGE = re.compile(r"-{4,5} ?(BEGIN|END) (?:[A-Z0-9 ]{0,30}PRIVATE KEY(?: BLOCK)?|OpenVPN Static key V1) ?-{4,5}")
_KEY_BODY = re.compile(r"(?>\s|\\[nr])*+[\w+/:-]{8}")
_KEY_LINE = re.compile(r"(?<![\w+/])(?:[A-Za-z0-9+/]{40,}=*|[A-Za-z0-9+/]+=*(?=\r?\n[^\n\\]{0,80}\Z))")
_MAX_KEY = 8000  # characters of a key with 4096 bits, if a log has put a time before each line
_OTHER_KEY = re.compile(
    r"""client-key-data["']?: *["']?([\w+/=]{20,})|(AGE-SECRET-KEY-1\w{20,})|Private-Lines: \d+\s+([\w+/=\s]+)"""
)
_JWK_PART = re.compile(r'"(?:[dkpq]|dp|dq|qi)"\s*:\s*"([\w-]{20,})')  # RFC 7518, section 6
_PLACEHOLDER = re.compile(
    r"\$\((?:\w+|<)(?: .*|\)|\Z)|\$\{[^}]*\}|\$[A-Z_]+|\$[a-z]+_[a-z_]+|\$?\{\{.*|(?:[Tt]rue|[Ff]alse|null|None)[}\])`]*"
    r"|<(?:nil|none|unset)>|\((?:none|withheld)\)|\[\]|\{\}|/(?:etc|var|run|home|root|opt|mnt|tmp|usr)/[\w./-]+\}?|"
)
_ORDINARY_WORD = re.compile(r"[a-z-]{,11}")
_READABLE = re.compile(r"(?>[A-Z]?[a-z]{2,}+\d{,2}+(?![a-z\d])|[A-Z]++\d{,2}+(?![^\W_])|[a-z\d]{1,10}+(?![^\W_])|[-_./:\[\]])++")
# What follows `token` or `password:` in a sentence.
_PROSE = re.compile(
    r"an?|the|this|that|its?|is|are|was|has|and|or|to|for|from|in|of|with|not?|must|cannot|could|unable|failed|error|invalid"
    r"|missing|empty|expired|required|incorrect|wrong|changed|context|permission|connection|timed|unexpected|tokens?|secrets?"
    r"|auth|authentication|realm=?|error=|yes\)|no\)",
    re.IGNORECASE,
)


def find_secrets_by_pattern(text: str, *, certain: bool) -> Iterator[Span]:
    """Yield the spans of the secrets that are recognizable by their format, without a name beside them."""
    yield from find_private_keys(text)
    yield from (found.span() for found in _TOKEN.finditer(text))
    if "@" in text:
        yield from (found.span(1) for found in _LOGIN.finditer(text))
        yield from (found.span(1) for found in _USER.finditer(text) if looks_random(found[1]))
    for found in _SCHEME.finditer(text):
        is_login = ":" in (decode_base64(found[2]) or "") if found[1] == "Basic" else not is_prose(found[2])
        if is_login and (not certain or looks_random(found[2])):
            yield found.span(2)
    if not certain:
        yield from _find_key_blocks(text)
        yield from (found.span() for found in _FORM.finditer(text))
        yield from (found.span(1) for pattern in _IN_CONTEXT for found in pattern.finditer(text))
        for rules in _REDIS_USER.finditer(text):
            yield from (found.span(1) for found in _REDIS_PASSWORD.finditer(text, *rules.span()))


def find_private_keys(text: str) -> Iterator[Span]:
    """Yield the spans of private keys that have a body, which excludes code that only mentions a key's first line."""
    for start, end in _find_key_blocks(text):
        edge = _KEY_EDGE.match(text, start)
        if edge and _KEY_BODY.match(text, edge.end()):
            yield start, end
    yield from (found.span(found.lastindex or 0) for found in _OTHER_KEY.finditer(text))
    if '"kty"' in text:
        yield from (found.span(1) for found in _JWK_PART.finditer(text))


def _find_key_blocks(text: str) -> Iterator[Span]:
    """Yield each armoured key, also one whose beginning or end was cut off."""
    begin: int | None = None
    done = 0
    for edge in _KEY_EDGE.finditer(text):
        if begin is not None:
            yield begin, edge.end()
        elif edge[1] == "END":
            lines = _KEY_LINE.finditer(text, max(done, edge.start() - _MAX_KEY), edge.start())
            yield from (line.span() for line in lines)
        begin = edge.start() if edge[1] == "BEGIN" else None
        done = edge.end()
    if begin is not None:
        yield begin, min(len(text), begin + _MAX_KEY)


def detect_credential_kind(text: str) -> str:
    """Return `private key` or `token` if the text certainly contains one, or else an empty string."""
    if _PEM_HEADER.search(text):
        return "private key"
    return "token" if _TOKEN.search(text) else ""


def list_url_credentials(text: str) -> list[str]:
    """List the password of each URL that has a login, or else its user name, which may be a token."""
    return _WEB_LOGIN.findall(text)


def looks_random(text: str) -> bool:
    """Return whether `text` is one long word that, unlike names, paths and versions, has no short or readable parts."""
    if len(text) < 12 or len(text.split()) != 1 or "://" in text:
        return False
    return not _READABLE.fullmatch(text.strip("(){}")) and any(character.isalpha() for character in text)


def may_be_token(text: str, min_length: int) -> bool:
    """Return whether `text` is one word of letters and digits. This test is for fields in which any value is suspect."""
    return len(text) >= min_length and bool(re.fullmatch(r"(?=.*[0-9])(?=.*[A-Za-z])[-A-Za-z0-9_+=]+", text))


def is_placeholder(text: str) -> bool:
    """Return whether `text` is empty, a boolean, or only a reference to where the value comes from."""
    return bool(_PLACEHOLDER.fullmatch(text))


def is_ordinary_word(text: str) -> bool:
    """Return whether `text` is a plain word, such as `postgres`, that would make texts unreadable if masked everywhere."""
    return bool(_ORDINARY_WORD.fullmatch(text))


def is_prose(word: str) -> bool:
    """Return whether `word` continues a sentence about a secret, rather than being the secret."""
    return bool(_PROSE.fullmatch(word.rstrip(".,:;]")))


def decode_base64(text: str) -> str | None:
    """Decode Base64 to text, or return None if `text` is not the Base64 of a text."""
    try:
        return binascii.a2b_base64(text + "=" * (-len(text) % 4), strict_mode=True).decode()
    except ValueError:
        return None
