"""Files of Go modules: verified by go.sum, with the hash that Go itself gives a module."""

import hashlib
import io
import json
import zipfile

import pytest

from sloth.artifacts.layout import Variant
from sloth.artifacts.module_file import address, fetch_files
from sloth.artifacts.store import Store
from sloth.errors import MachinesError
from sloth.model.artifact import Need

ROOT = "example.com/Kinds@v1.2.0"
# What golang.org/x/mod/sumdb/dirhash gives for a module with these files.
SUM = "h1:JM252wf76pvhTisVwekf4DqsbVZ5/UQsOoDOOzNbWaY="


class Server:
    """A module proxy with one module."""

    def __init__(self, files):
        stream = io.BytesIO()
        with zipfile.ZipFile(stream, "w") as archive:
            for name, text in files.items():
                archive.writestr(f"{ROOT}/{name}", text)
        self.data, self.asked = stream.getvalue(), []

    def chunks(self, url, limit):
        self.asked.append(url)
        yield self.data


FILES = {
    "go.mod": "module example.com/Kinds\n",
    "crds/b.yaml": "kind: B\n",
    "crds/a.yaml": "kind: A\n---\nkind: A2\n",
    "crds/x.txt": "x",
}


def variant(tmp_path, total, member="crds"):
    (tmp_path / "go.sum").write_text(f"example.com/Kinds v1.2.0/go.mod h1:x=\nexample.com/Kinds v1.2.0 {total}\n")
    need = Need(name="kinds", version="v1.2.0", kind="file", source=str(tmp_path), module="example.com/Kinds", member=member)
    return Variant(need=need, origin="upstream")


def test_all_files_of_a_folder_in_their_order_fetched_once(tmp_path):
    server, store = Server(FILES), Store(tmp_path / "store")
    found = fetch_files(variant(tmp_path, SUM), store, server)
    assert [item["kind"] for item in json.loads(found.path.read_text())] == ["A", "A2", "B"]
    assert fetch_files(variant(tmp_path, SUM), store, server) == found
    assert fetch_files(variant(tmp_path, SUM, "crds/b.yaml"), store, server) != found
    assert server.asked == ["https://proxy.golang.org/example.com/!kinds/@v/v1.2.0.zip"]


@pytest.mark.parametrize(
    ("total", "member", "code"), [("h1:other=", "crds", "wrong-content"), (SUM, "nothing", "not-in-archive")]
)
def test_other_content_is_refused(tmp_path, total, member, code):
    with pytest.raises(MachinesError) as caught:
        fetch_files(variant(tmp_path, total, member), Store(tmp_path / "store"), Server(FILES))
    assert caught.value.code == f"artifacts/{code}"


def test_go_would_ask_the_same_proxy(tmp_path, monkeypatch):
    """go.dev/ref/mod: the list is read in order, and `off` ends it."""
    monkeypatch.setenv("GOPROXY", "https://go.example.com/,direct")
    assert address(variant(tmp_path, SUM)).startswith("https://go.example.com/example.com/!kinds/@v/")
    monkeypatch.setenv("GOPROXY", "off")
    with pytest.raises(MachinesError):
        address(variant(tmp_path, SUM))


def test_a_release_file_is_verified_by_its_digest(tmp_path):
    server, store, good = Server({}), Store(tmp_path), b"kind: A\n"
    need = Need(
        name="a", version="v1", kind="file", url="https://example.com/{version}.yaml", sha256=hashlib.sha256(good).hexdigest()
    )
    with pytest.raises(MachinesError) as caught:
        fetch_files(Variant(need=need, origin="upstream"), store, server)
    assert caught.value.code == "artifacts/wrong-content"
    server.data = good
    assert json.loads(fetch_files(Variant(need=need, origin="upstream"), store, server).path.read_text()) == [{"kind": "A"}]
    assert set(server.asked) == {"https://example.com/v1.yaml"}
