"""Finds the values that are assigned to secret-looking names in configuration files, command lines, headers and logs.

A search goes on after the value that it has found, and looks back only a fixed distance. That keeps its time linear.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from sloth.model.redaction.secret_names import (
    ends_with_secret_word,
    is_password_name,
    is_secret_name,
    is_secret_reference_name,
    suggests_secret,
)
from sloth.model.redaction.secret_patterns import Span, is_placeholder, is_prose, looks_random
from sloth.model.secret import MASK

_NAME = re.compile(r"(?<![\w.-])[\w.-]{2,200}+(?![\w.-])")
_SIGN = re.compile(r"""["']?\]?[ \t]*+(:=|=>|={1,3}|:)[ \t]*""")
_GAP = re.compile(r"""["']?(?:,\s*+|\r?\n[ \t]*+- +|[ \t]*+\\\r?\n\s*|[ \t]+)|\((?=["'])""")  # between two arguments
_VALUE_FIELD = re.compile(r"""["']?,?\s*+["']?[Vv]alue["']?[ \t]*[:=][ \t]*""")
_ELEMENT = re.compile(r"""(?:</(?:name|key)>\s*<(?:value|string)|["']| [^<>\n]{0,200})?>\s*+(?:<!\[CDATA\[)?([^<]+)</""")
_QUOTED = re.compile(r'''"""(.*?)"""|\'\'\'(.*?)\'\'\'|"((?>[^"\\]|\\.)*+)"|'((?>[^']|'')*+)'|`([^`]*)`''', re.DOTALL)
_WORD = re.compile(r"""["']?(?>[^\s"',;&\\]|\\(?![n"])|["'](?=\w)|[,;&](?![\s"']|[\w.-]{1,40}[=:]|\Z))*+""")
_LINE = re.compile(r"(?>\\\r?\n|[^\r\n])*+")
_COMMAND_END = re.compile(r"(?<!\\)(?<!\\\r)[\r\n]| (?:[\w.-]{1,40}=|--?\w|\||&&)|; |\Z")
_PHRASE_END = re.compile(r"""[\r\n]|\\n|["'](?!\w)|, [\w-]{1,40}: | (?:[\w.-]{1,40}=|→)|\Z""")
_COOKIE_END = re.compile(r"""[\r\n]|["'](?!\w)|\Z""")
_PART_END = re.compile(r"""[;\r\n"]|\Z""")
_LINE_START = re.compile(r"[\s\ufeff#;>-]*+(?:export |set |ENV )?")
_OBJECT_LABEL = re.compile(r"(?:/|(?:^|: )\s*(?:[A-Z][a-z]+)+ )\Z")
_PLAIN = re.compile(r"(?:(?>[A-Z]?[a-z]++)++(?:[-./\[][a-z][\w./\[\]-]*)?|v?\d{1,4}(?:[./]\d+)*)[:.)]?")
_SCHEME = re.compile(r"(?:bearer|basic|token|negotiate|apikey) +", re.IGNORECASE)
_BLOCK_HEAD = re.compile(r"([|>][\d+-]{0,2})?[ \t]*+(?:# [^\n]{0,200})?(?=\r?\n)")
_NEXT_LINE = re.compile(r"(?>[ \t\r]*+\n)++([ \t]*)([^\r\n]+)")
_ENTRY = re.compile(r"(?:- +)?(?:([\w./-]+):(?: +|\Z))?(.*)")
_COLLECTION = re.compile(r'[\[{](?>"(?>[^"\\]|\\.){0,8000}+"|[^\[\]{}"])*+[\]}]')
_MEMBER = re.compile(r"""(?:["']?([\w.-]++)["']?\s*+:\s*)?("(?>[^"\\]|\\.)*+"|'[^']*'|[^\s,][^,\n]*)""")
_SECRET_OBJECT = re.compile(r"""kind["']?: *["']?Secret\b""")
# Their flags for a password have other meanings elsewhere.
_SHORT_FLAGS = {
    r"mysql\w*|mariadb": r"""-p(?=[^\s"']|["']\w)""",
    "sshpass|login|mongo(?:sh|dump|restore)?|cqlsh": f"-p(?:{_GAP.pattern})",
    "redis-cli|valkey-cli": f"-a(?:{_GAP.pattern})",
    "sqlcmd|mosquitto_[ps]ub": f"-P(?:{_GAP.pattern})",
    "ldap(?:search|add|modify|whoami)": f"-w(?:{_GAP.pattern})",
}
_PROGRAMS = [(re.compile(rf"\b(?:{names})\b"), re.compile(rf"""(?<=[\s"']){flag}""")) for names, flag in _SHORT_FLAGS.items()]
_COMMAND_START = re.compile(r"[;|]|&&|(?<!\\)\n(?! *(?:- |args:))")
_USER_FLAG = re.compile(r"""(?<![\w-])(?:-u|--user|--proxy-user)[\s"',=-]{1,40}+[^\s:"']{1,100}:(?!//|\d{1,5}\b)""")
_NEXT_WORD = re.compile(r""" (\w[^\s"'=,;:\\]*+)(?![=:])""")
_NEXT_FIELD = re.compile(r" [\w.-]{1,40}=")
_VALUE_FIRST = re.compile(r"""(?:- |\{ ?)"?value"?: ?([^\r\n]{1,200}?)(?:\r?\n *+|, ?)"?name"?: ?["']?([\w.-]+)""")
# What the API server and the kubelet say about a field or a volume, whatever its name.
_FINDING = re.compile(
    r"(?:Invalid|Required|Unsupported|Duplicate) value|Forbidden:|Too (?:long|many)|Not found:|field not declared"
    r'|expected \w+, got|(?:secret|configmap)s? "'
)
_LOOKAROUND_CHARS = 200  # characters


def find_assigned_secrets(text: str, *, certain: bool) -> Iterator[Span]:
    """Yield the span of each value whose name marks it as a secret."""
    # `data` belongs to a Secret if it is indented as that `kind` is.
    depths = {_measure_indent(_read_line_prefix(found)) for found in _SECRET_OBJECT.finditer(text)}
    done = nested_done = 0
    for found in _NAME.finditer(text):
        is_data = found[0] in ("data", "stringData") and _measure_indent(_read_line_prefix(found)) in depths
        if found.start() < done or not (is_data or suggests_secret(found[0])):
            continue
        if certain and not is_secret_name(found[0], certain=True):
            continue
        mention = _SecretNameMatch(found)
        span = None if is_data else mention.find_value(certain=certain)
        if span:
            done = span[1]
            yield span
            if not certain and (end := mention.find_passphrase_end(done)) > done:
                yield span[0], end
        elif not certain and found.start() >= nested_done and (is_data or mention.is_secret):
            for member, (start, end) in mention.list_members():
                nested_done = end
                if is_data or mention.covers(member, text[start:end]):
                    yield start, end
    if not certain:
        yield from _find_short_flag_passwords(text)
        yield from _find_values_before_names(text)


def mentions_secret_object(text: str) -> bool:
    """Whether the text may have the manifest of a Secret."""
    return bool(_SECRET_OBJECT.search(text))


class _SecretNameMatch:
    """One occurrence of a secret-looking name in a text."""

    def __init__(self, found: re.Match[str]) -> None:
        self.text = found.string
        self.name = found[0]
        self.end = found.end()
        self.before = _read_line_prefix(found)
        self.is_secret = is_secret_name(self.name)
        self.starts_line = bool(_LINE_START.fullmatch(self.before))
        self.sign = _SIGN.match(self.text, self.end)

    def find_value(self, *, certain: bool) -> Span | None:
        """Return the span of the secret that follows the name, or None."""
        field = _VALUE_FIELD.match(self.text, self.end)
        if not self.is_secret:
            if self.text.startswith('=~"', self.end):  # a matcher of PromQL
                return None
            link = field or self.sign or (not self.name.isalpha() and _GAP.match(self.text, self.end))
            return _read_word(self.text, link.end()) if link and looks_random(self._peek_word(link.end())) else None
        if self.sign:
            return self._read_assigned_value(self.sign)
        return None if certain else self._read_value_without_operator(field)

    def find_passphrase_end(self, at: int) -> int:
        """Return the end of a password that may contain spaces, in a line such as `user=ana password=two words`."""
        is_field = self.sign is not None and self.sign[0] == "=" and not self.name.startswith("-")
        if not is_field or not is_password_name(self.name) or self.before.endswith(("?", "&")):
            return at
        end = at
        while (word := _NEXT_WORD.match(self.text, end)) and not is_prose(word[1]):
            end = word.end()
        starts_command = self.name.isupper() and not _NEXT_FIELD.match(self.text, end)  # `PGPASSWORD=x psql`
        return at if starts_command or self.text.endswith(MASK, 0, at) else end

    def _read_value_without_operator(self, field: re.Match[str] | None) -> Span | None:
        if field:
            return self._read_value(field.end(), _LINE if "\n" in field[0] else None)
        element = _ELEMENT.match(self.text, self.end)
        if element and self.before.endswith(("<", ">", '="', ":")):
            return element.span(1)
        gap = _GAP.match(self.text, self.end)
        if gap and self._is_followed_by_value(gap):
            is_list_item = gap[0].rstrip().endswith("-")
            return self._read_value(gap.end(), _LINE if is_list_item else None)
        return None

    def list_members(self) -> Iterator[tuple[str, Span]]:
        """Yield name and value of each entry in the list or map that follows."""
        if not self.sign:
            return
        collection = _COLLECTION.match(self.text, self.sign.end())
        head = _BLOCK_HEAD.match(self.text, self.sign.end())
        if collection:
            for member in _MEMBER.finditer(self.text, collection.start() + 1, collection.end() - 1):
                yield member[1] or "", _read_quoted(self.text, member.start(2)) or member.span(2)
        elif head and self.starts_line:
            name = ""
            for start, end in self._list_indented_lines(head.end(), lists=True):
                if entry := _ENTRY.match(self.text, start, end):
                    name = entry[1] or name  # items and lines belong to the last key
                    yield name, _read_quoted(self.text, entry.start(2)) or entry.span(2)

    def covers(self, member: str, value: str) -> bool:
        """Whether an entry below this name is secret. A whole section of settings may be called `auth`."""
        if member:
            return looks_random(value) and not is_secret_reference_name(member)
        return is_password_name(self.name.removesuffix("s")) or not _PLAIN.fullmatch(value)

    def _read_assigned_value(self, sign: re.Match[str]) -> Span | None:
        at = sign.end()
        if sign[1] == ":" and (_FINDING.match(self.text, at) or self._is_colon_in_message(sign)):
            return None
        if sign[0] == "= " and not self.starts_line:  # an empty value, and then the next field
            return _read_word(self.text, at) if "=" not in self._peek_word(at).rstrip("=") else None
        return self._read_value(at, self._choose_value_end_pattern(sign[0]))

    def _choose_value_end_pattern(self, sign: str) -> re.Pattern[str] | None:
        """Return the pattern that determines where an unquoted value ends here, or None if the value is one word."""
        if self.name.startswith("-") and not self.before.endswith("- "):
            return None
        if self.starts_line:
            return _COMMAND_END if sign == "=" else _LINE
        if self.before.endswith(";"):
            return _PART_END
        if self.name.lower().endswith(("cookie", "authorization")) and sign == ": ":
            return _COOKIE_END
        may_have_blanks = sign.endswith(" ") or self.before.endswith(('"', "'"))
        return _PHRASE_END if may_have_blanks and is_password_name(self.name) else None

    def _read_value(self, at: int, extent: re.Pattern[str] | None) -> Span | None:
        """Return the span of the value at `at`: a quoted string, a block, one word, the line, or up to `extent`."""
        text = self.text
        if head := _BLOCK_HEAD.match(text, at):
            lines = list(self._list_indented_lines(head.end())) if head[1] else []
            return (lines[0][0], lines[-1][1]) if lines else None
        if quoted := _read_quoted(text, at):
            is_closing_quote = text[quoted[0]].isspace() and self.before.count(text[at]) % 2  # as in `"Password: "`
            return None if is_closing_quote else (_skip_auth_scheme(text, quoted[0]), quoted[1])
        at = _skip_auth_scheme(text, at)
        word = self._peek_word(at)
        is_collection = word[:1] in ("{", "[") and (len(word) == 1 or word.endswith((":", "]")) or word[1] in "\"'{")
        if is_collection or _is_whole_collection(text, at) or (word and is_placeholder(word)) or text.startswith('\\"', at):
            return None
        found = extent.search(text, at) if extent and word != MASK else None
        if found is None:
            return _read_word(text, at)
        return at, self._find_folded_value_end(found.end()) if extent is _LINE else found.start()

    def _find_folded_value_end(self, end: int) -> int:
        """Return where a value ends that YAML or INI has folded into further lines."""
        for start, stop in self._list_indented_lines(end) if self.starts_line else ():
            if re.search(r": |:\Z|=[^=]", self.text[start:stop]):
                break
            end = stop
        return end

    def _is_colon_in_message(self, sign: re.Match[str]) -> bool:
        """Return whether the colon belongs to a message, image or port, as in `cannot get token: timed out`."""
        word = self._peek_word(sign.end())
        if sign[0] == ":":
            is_named = self.before.endswith(("/", ":")) or not ends_with_secret_word(self.name)
            return is_named or not (looks_random(word) or (is_password_name(self.name) and not _PLAIN.fullmatch(word)))
        if not sign[0].startswith(":") or _SCHEME.match(self.text, sign.end()) or self.text.startswith(("'", '"'), sign.end()):
            return False
        if is_prose(word) and not self.starts_line:
            return True
        is_plain = bool(_PLAIN.fullmatch(word)) and not looks_random(word)
        return is_plain and self._is_message_subject(goes_on=self.text.startswith(" ", sign.end() + len(word)))

    def _is_message_subject(self, *, goes_on: bool) -> bool:
        """Whether the name is what a message is about, as in `Secret shop/db-token: create`."""
        if not ends_with_secret_word(self.name):
            return "passw" not in self.name.lower() or not self.starts_line
        if _OBJECT_LABEL.search(self.before) and (self.before.endswith("/") or "-" in self.name):
            return True
        return goes_on and not self.starts_line and not is_password_name(self.name) and self.name.islower()

    def _is_followed_by_value(self, gap: re.Match[str]) -> bool:
        """Return whether the next word is the value although there is no `=` or `:`: `--token x`, `requirepass x`."""
        word = self._peek_word(gap.end())
        if not word or word[0] in "-→(|<>" or is_prose(word) or self.name.endswith("."):
            return False
        if self.name.startswith("-"):
            return ends_with_secret_word(self.name) or not _PLAIN.fullmatch(word)
        if not ends_with_secret_word(self.name) or self.before.endswith("/") or "\n" in gap[0]:
            return False
        if "," in gap[0]:  # a call such as define('DB_PASSWORD', 'x'), not a list of names
            return self.before.endswith(("('", '("'))
        return self._is_config_directive(gap, word)

    def _is_config_directive(self, gap: re.Match[str], word: str) -> bool:
        if gap[0][0] in "\"'" or "=" in word.rstrip("="):
            return False
        if not is_password_name(self.name):
            is_statement = self.starts_line and self.text.startswith(f'"{word}";', gap.end())
            is_header = self.name.lower().endswith("authorization") and bool(_SCHEME.match(word))
            return is_statement or is_header or (looks_random(word) and "/" not in word and "](" not in word)
        end = gap.end() + len(word)
        is_last = self.starts_line and self.text[end : end + 1] in "\r\n;"
        is_quoted = self.text[gap.end()] in "\"'"
        return is_last or is_quoted or (len(gap[0]) == 1 and len(word) > 5 and not _PLAIN.fullmatch(word))

    def _peek_word(self, at: int) -> str:
        window = self.text[at : at + _LOOKAROUND_CHARS]
        start, end = _read_word(window, 0)
        return window[start:end]

    def _list_indented_lines(self, at: int, *, lists: bool = False) -> Iterator[Span]:
        """Yield the next lines that are indented further than the name. YAML need not indent `lists`."""
        depth = _measure_indent(self.before)
        while line := _NEXT_LINE.match(self.text, at):
            indent = len(line[1]) + (lists and line[2].startswith("- "))
            if indent <= depth:
                return
            yield line.span(2)
            at = line.end()


def _read_line_prefix(found: re.Match[str]) -> str:
    """Return the part of the line before the match, limited to 200 characters."""
    return found.string[max(0, found.start() - _LOOKAROUND_CHARS) : found.start()].rpartition("\n")[2]


def _measure_indent(line: str) -> int:
    return len(line) - len(line.lstrip(" \t-"))


def _is_whole_collection(text: str, at: int) -> bool:
    """Whether brackets enclose the value, unlike in `{noop}password`."""
    found = _COLLECTION.match(text, at, at + _LOOKAROUND_CHARS)
    return found is not None and text[found.end() : found.end() + 1] in " \r\n,}]"


def _skip_auth_scheme(text: str, at: int) -> int:
    scheme = _SCHEME.match(text, at)
    return scheme.end() if scheme else at


def _read_quoted(text: str, at: int) -> Span | None:
    found = _QUOTED.match(text, at)
    return found.span(found.lastindex or 0) if found else None


def _read_word(text: str, at: int) -> Span:
    if quoted := _read_quoted(text, at):
        return quoted
    found = _WORD.match(text, at)
    return found.span() if found else (at, at)


def _find_values_before_names(text: str) -> Iterator[Span]:
    for found in _VALUE_FIRST.finditer(text):
        if is_secret_name(found[2]):
            yield _read_quoted(text, found.start(1)) or found.span(1)


def _find_short_flag_passwords(text: str) -> Iterator[Span]:
    starts = [found.end() for found in _USER_FLAG.finditer(text)]
    for program, flag in _PROGRAMS:
        for found in flag.finditer(text):
            command = _COMMAND_START.split(text[max(0, found.start() - _LOOKAROUND_CHARS) : found.start()])[-1]
            if program.search(command):
                starts.append(found.end())
    done = 0
    for start in sorted(starts):
        if start >= done:
            span = _read_word(text, start)
            done = span[1]
            yield span
