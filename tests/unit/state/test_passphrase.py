"""Where the passphrase comes from, in which order, and what is refused."""

from __future__ import annotations

import os
import stat
import subprocess
import sys
import unicodedata
from collections.abc import Iterator
from pathlib import Path

import keyring
import pytest
from keyring.backend import KeyringBackend
from keyring.errors import KeyringLocked

from sloth.errors import CredentialsError, StateError
from sloth.model.secret import Secret
from sloth.state import aes_gcm_file_format
from sloth.state.passphrase import KEY_PREFIX, passphrase

NAMES = ("SLOTH_PASSPHRASE", "SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING")


@pytest.fixture(autouse=True)
def _clean(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in NAMES:
        monkeypatch.delenv(name, raising=False)


class Ring(KeyringBackend):
    """A keyring backend that holds one entry."""

    priority = 1

    def get_password(self, service: str, username: str) -> str | None:
        if username == "locked":
            raise KeyringLocked("locked")
        return {"sloth/work": "from-the-ring"}.get(f"{service}/{username}")

    def set_password(self, service: str, username: str, password: str) -> None:
        raise NotImplementedError


@pytest.fixture
def ring() -> Iterator[None]:
    before = keyring.get_keyring()
    keyring.set_keyring(Ring())  # type: ignore[no-untyped-call]
    yield
    keyring.set_keyring(before)


def refused(root: Path) -> CredentialsError:
    with pytest.raises(CredentialsError) as caught:
        passphrase(root)
    assert caught.value.hint
    return caught.value


def test_sources_in_order(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, ring: None) -> None:
    assert passphrase(tmp_path).reveal().startswith(KEY_PREFIX)
    monkeypatch.setenv("SLOTH_KEYRING", "work")
    assert passphrase(tmp_path).reveal() == "from-the-ring"
    (tmp_path / "word").write_text("from a file\n")
    monkeypatch.setenv("SLOTH_PASSPHRASE_FILE", str(tmp_path / "word"))
    assert passphrase(tmp_path).reveal() == "from a file"
    monkeypatch.setenv("SLOTH_PASSPHRASE", "from the environment")
    assert passphrase(tmp_path).reveal() == "from the environment"


WORD = "schlüssel-1"
WAYS = {
    "as it is": WORD.encode(),
    "with a line end, as a shell writes it": f"{WORD}\n".encode(),
    "with that of Windows": f"{WORD}\r\n".encode(),
    "by Notepad": b"\xef\xbb\xbf" + WORD.encode() + b"\r\n",
    "by PowerShell": f"{WORD}\r\n".encode("utf-16"),
    "big-endian": b"\xfe\xff" + WORD.encode("utf-16-be"),
    "in Latin-1": WORD.encode("latin-1"),
    "with the umlaut in two characters, as on a Mac": unicodedata.normalize("NFD", WORD).encode(),
}


@pytest.mark.parametrize("raw", WAYS.values(), ids=WAYS)
@pytest.mark.parametrize("utf8", [b"1", b"0"])
def test_one_text_is_one_passphrase_whatever_wrote_it_down(tmp_path: Path, raw: bytes, utf8: bytes) -> None:
    """In a locale with UTF-8, and in one without."""
    (tmp_path / "file").write_bytes(raw)
    program = (
        "import sys; from pathlib import Path; from sloth.state.passphrase import passphrase\n"
        "print(ascii(passphrase(Path('.')).reveal()))"
    )
    sources = {b"SLOTH_PASSPHRASE_FILE": bytes(tmp_path / "file")} | ({} if b"\0" in raw else {b"SLOTH_PASSPHRASE": raw})
    for name, value in sources.items():
        environment = {b"PYTHONPATH": os.pathsep.join(sys.path).encode(), name: value}
        environment |= {b"LC_ALL": b"C", b"PYTHONUTF8": utf8, b"PYTHONCOERCECLOCALE": utf8}
        done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, check=True)
        assert done.stdout.strip() == ascii(WORD)


@pytest.mark.parametrize("name", NAMES)
def test_a_variable_that_is_empty_is_told_and_no_key_is_made_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setenv(name, "")
    error = refused(tmp_path)
    assert (error.code, error.hint) == ("credentials/passphrase", f"unset {name}")
    assert list(tmp_path.iterdir()) == []


BEFORE = [
    f"{WORD}\n".encode(), f"{WORD}\r\n".encode(), f"\ufeff{WORD}".encode(), unicodedata.normalize("NFD", WORD).encode(),
    WORD.encode().decode("latin-1").encode(), WORD.encode().decode("iso8859-15").encode(), WORD.encode("latin-1"),
]  # fmt: skip


@pytest.mark.parametrize("reading", BEFORE)
def test_what_was_sealed_with_an_earlier_reading_opens(monkeypatch: pytest.MonkeyPatch, reading: bytes) -> None:
    monkeypatch.setattr(aes_gcm_file_format, "_SCRYPT_COST", 2)
    with monkeypatch.context() as before:
        before.setattr(aes_gcm_file_format, "list_passphrase_encodings", lambda _: [reading])
        blob = aes_gcm_file_format.seal(b"text", Secret("as it was read then"), {})
    assert aes_gcm_file_format.unseal(aes_gcm_file_format.parse_sealed(blob), Secret(WORD)) == b"text"
    with pytest.raises(aes_gcm_file_format.WrongPassphrase):
        aes_gcm_file_format.unseal(aes_gcm_file_format.parse_sealed(blob), Secret("schlussel-1"))
    again = aes_gcm_file_format.seal(b"text", Secret(WORD), {}, like=aes_gcm_file_format.parse_sealed(blob))
    with monkeypatch.context() as now:
        now.setattr(aes_gcm_file_format, "list_passphrase_encodings", lambda _: [WORD.encode()])
        assert aes_gcm_file_format.unseal(aes_gcm_file_format.parse_sealed(again), Secret(WORD)) == b"text"


def test_the_key_file_is_made_once_for_one_user(tmp_path: Path) -> None:
    root = tmp_path / "new" / "root"
    first = passphrase(root)
    assert stat.S_IMODE((root / "key").stat().st_mode) == 0o600
    assert passphrase(root) == first
    assert passphrase(tmp_path / "other") != first
    assert [path.name for path in root.iterdir()] == ["key"]


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o666])
def test_a_key_that_others_may_read_is_refused(tmp_path: Path, mode: int) -> None:
    passphrase(tmp_path)
    (tmp_path / "key").chmod(mode)
    error = refused(tmp_path)
    assert (error.code, error.hint) == ("credentials/key-readable", f"chmod 600 {tmp_path / 'key'}")


@pytest.mark.parametrize("content", [b"", b"sloth-key-short", b"guess me", b"\xff\xfe"])
def test_a_damaged_key_file_is_refused_and_left_alone(tmp_path: Path, content: bytes) -> None:
    key = tmp_path / "key"
    key.write_bytes(content)
    key.chmod(0o600)
    assert refused(tmp_path).code == "credentials/key-damaged"
    assert key.read_bytes() == content


def test_a_guessable_word_cannot_pass_for_a_generated_key(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It would not be stretched."""
    monkeypatch.setenv("SLOTH_PASSPHRASE", KEY_PREFIX + "secret")
    error = refused(tmp_path)
    assert error.code == "credentials/passphrase"
    assert "secret" not in error.summary


def test_an_empty_or_missing_passphrase_file_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SLOTH_PASSPHRASE_FILE", str(tmp_path / "word"))
    assert refused(tmp_path).code == "credentials/passphrase-file"
    (tmp_path / "word").write_text("\n")
    assert refused(tmp_path).code == "credentials/passphrase"


def test_keyrings_that_do_not_help(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, ring: None) -> None:
    monkeypatch.setenv("SLOTH_KEYRING", "nobody")
    assert refused(tmp_path).hint == "keyring set sloth nobody"
    monkeypatch.setenv("SLOTH_KEYRING", "locked")
    assert refused(tmp_path).code == "credentials/keyring"
    monkeypatch.setitem(sys.modules, "keyring", None)
    assert refused(tmp_path).code == "credentials/no-keyring"


def test_a_data_folder_that_cannot_be_made_is_explained(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(StateError) as caught:
        passphrase(tmp_path / "file" / "root")
    assert caught.value.code == "state/not-writable"


def test_processes_that_start_together_agree_on_one_key(tmp_path: Path) -> None:
    program = (
        "import sys; from pathlib import Path; from sloth.state.passphrase import passphrase\n"
        "sys.stdin.readline(); print(passphrase(Path(sys.argv[1])).reveal())"
    )
    runs = [
        subprocess.Popen(
            [sys.executable, "-c", program, str(tmp_path)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        )
        for _ in range(6)
    ]
    for run in runs:
        assert run.stdin
        run.stdin.write("go\n")
        run.stdin.flush()
    keys = {run.communicate(timeout=60)[0].strip() for run in runs}
    assert len(keys) == 1
    assert keys.pop() == (tmp_path / "key").read_text().strip()
