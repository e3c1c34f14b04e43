"""The program that runs on nodes: what it makes, what it refuses, and that half a backup is never seen as one."""

import io
import os
import shutil
import subprocess
import tarfile
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import unquote

import pytest

from sloth.backup.catalogue import build_upload_settings
from sloth.backup.cms_decryption import DecryptionError, decrypt
from sloth.backup.generate_keys_and_sign import check_signature, compute_fingerprint
from sloth.backup.manifest import split_signature
from sloth.backup.names import MARK
from sloth.backup.remove_systemd_timer import CURL
from sloth.backup.scripts import Origin, program, render_s3_upload, send_to_folder
from sloth.backup.storage import open_location
from sloth.errors import KubernetesError
from sloth.model.secret import Secret
from sloth.model.spec import BackupSpec, ClusterSpec
from sloth.object_store.parse_state_url import parse_url
from tests.kube.workloads.conftest import eventually
from tests.unit.backup.material import Site, keys


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path / "node")


def made(site):
    return site.make().stdout.split()[-1]


def archive(site, name, key=None):
    with (site.spool / f"{name}.tar.gz.cms").open("rb") as stream:
        return b"".join(decrypt(stream, key or keys().key))


def sealed(folder, cipher, data):
    """What openssl makes of it without streaming."""
    (folder / "c.pem").write_text(keys().certificate)
    words = ["-encrypt", "-binary", cipher, "-outform", "DER", "-recip", str(folder / "c.pem")]
    padding = ["-keyopt", "rsa_padding_mode:oaep", "-keyopt", "rsa_oaep_md:sha256"]
    return subprocess.run(["openssl", "cms", *words, *padding], input=data, capture_output=True, check=True, timeout=60).stdout


def test_it_holds_data_and_keys_and_only_the_records_key_opens_it(site):
    name = made(site)
    with tarfile.open(fileobj=io.BytesIO(archive(site, name)), mode="r:gz") as packed:
        assert packed.getnames() == ["etcd.db", "files.tar", "state-copy"]
        assert packed.extractfile("etcd.db").read() == site.data.read_bytes()
        with tarfile.open(fileobj=packed.extractfile("files.tar")) as files:
            [member] = files.getnames()
    assert f"/{member}" == f"{site.root}/pki/ca.key"
    assert b"very secret" not in (site.spool / f"{name}.tar.gz.cms").read_bytes()
    assert "PRIVATE" not in (site.own / "certificate.pem").read_text()
    from sloth.backup.generate_keys_and_sign import generate_backup_keys

    with pytest.raises(DecryptionError):
        archive(site, name, generate_backup_keys("shop").key)


def test_the_manifest_says_what_is_in_it_and_is_signed(site):
    name = made(site)
    signed = split_signature((site.spool / f"{name}.json").read_bytes())
    check_signature(signed.line, signed.signature, keys().signing_public, name)
    manifest = signed.manifest
    assert (manifest.name, manifest.cluster, manifest.node, manifest.kubernetes) == (name, "shop", "control-1", "v1.36.3")
    assert manifest.content == {"revision": 42, "hash": 123456, "keys": 9}
    assert manifest.etcd == "3.6.8"
    assert manifest.data_size == 30000
    assert manifest.sealed_for == compute_fingerprint(keys().certificate)
    assert manifest.archive_size == (site.spool / f"{name}.tar.gz.cms").stat().st_size
    with pytest.raises(KubernetesError) as caught:
        check_signature(signed.line.replace(b"42", b"43"), signed.signature, keys().signing_public, name)
    assert caught.value.code == "backup/forged"


def compacts(site, *revisions):
    site.data.with_name("data.compacts").write_text("".join(f"{revision}\n" for revision in revisions))


def test_a_snapshot_amid_a_compaction_is_taken_again(site):
    compacts(site, 11, 20, 20, 20)  # asked before and after each snapshot
    name = made(site)
    assert split_signature((site.spool / f"{name}.json").read_bytes()).manifest.compacted == 20
    assert site.data.with_name("data.compacts").read_text() == ""


def test_a_snapshot_that_never_fits_its_hash_is_no_backup(site):
    compacts(site, 1, 2, 3, 4, 5, 6)
    assert "no hash fits" in site.make(code=1).stderr
    assert list(site.spool.iterdir()) == []


@pytest.mark.parametrize("at", [30, 700, 5000, -30, -10])
def test_a_changed_archive_does_not_open(site, at):
    path = site.spool / f"{made(site)}.tar.gz.cms"
    data = bytearray(path.read_bytes())
    data[at] ^= 1
    with pytest.raises(DecryptionError):
        b"".join(decrypt(io.BytesIO(bytes(data)), keys().key))


@pytest.mark.parametrize("share", [0.0, 0.01, 0.5, 0.99])
def test_a_cut_archive_does_not_open(site, share):
    data = (site.spool / f"{made(site)}.tar.gz.cms").read_bytes()
    with pytest.raises(DecryptionError):
        b"".join(decrypt(io.BytesIO(data[: int(len(data) * share)]), keys().key))


@pytest.mark.needs("openssl")
def test_openssl_itself_opens_it(site, tmp_path):
    """Nobody needs sloth for that."""
    name = made(site)
    (tmp_path / "key.pem").write_text(keys().key.reveal())
    path = site.spool / f"{name}.tar.gz.cms"
    done = subprocess.run(
        ["openssl", "cms", "-decrypt", "-inform", "DER", "-in", str(path), "-inkey", str(tmp_path / "key.pem")],
        capture_output=True,
        check=True,
        timeout=60,
    )
    assert done.stdout == archive(site, name)


@pytest.mark.needs("openssl")
def test_what_openssl_seals_in_one_piece_opens_too(tmp_path):
    data = b"x" * 700000
    assert b"".join(decrypt(io.BytesIO(sealed(tmp_path, "-aes-256-gcm", data)), keys().key)) == data


@pytest.mark.parametrize("how", ["-aes-256-cbc", "-aes-128-gcm"])
@pytest.mark.needs("openssl")
def test_a_weaker_seal_is_refused(tmp_path, how):
    with pytest.raises(DecryptionError):
        b"".join(decrypt(io.BytesIO(sealed(tmp_path, how, b"x")), keys().key))


def test_noise_is_not_sealed():
    for data in (b"", b"\x30", b"\x30\x80", b"{}" * 500, b"\x30\x89" + b"\xff" * 20):
        with pytest.raises(DecryptionError):
            b"".join(decrypt(io.BytesIO(data), Secret("unused-key")))


def test_only_the_newest_stays_on_the_node(site):
    first = made(site)
    for path in site.spool.iterdir():
        path.rename(path.with_name(path.name.replace(first, "shop-20200101T000000Z")))
    second = made(site)
    assert sorted(path.name for path in site.spool.iterdir()) == [f"{second}.json", f"{second}.tar.gz.cms"]
    assert not (site.run / "work").exists()


def test_a_full_disk_is_said_before_and_leaves_the_last_one(site):
    name = made(site)
    before = {path.name: path.read_bytes() for path in site.spool.iterdir()}
    said = site.make(code=1, ETCD_SIZE=str(1 << 60)).stderr
    assert "No space left on device" in said
    assert {path.name: path.read_bytes() for path in site.spool.iterdir()} == before
    assert f"{name}.json" in before


@pytest.mark.parametrize("tool", ["openssl", "gzip", "tar"])
def test_a_disk_that_fills_up_in_the_middle_leaves_no_half_one(site, tool):
    broken = site.root / "bin" / tool
    broken.write_text(
        '#!/bin/sh\nfor word in "$@"; do case $word in *.part|*.tar.gz) echo half >"$word" ;; esac; done\n'
        "echo 'write error: No space left on device' >&2; exit 1\n"
    )
    broken.chmod(0o755)
    assert "No space left on device" in site.make(code=1).stderr
    assert [path.name for path in site.spool.iterdir() if not path.name.startswith(".")] == []
    assert not (site.run / "work").exists()


def test_an_etcd_that_does_not_answer_is_named(site):
    assert "etcd on this node does not answer: connection refused" in site.make(code=1, ETCD_DOWN="yes").stderr


def test_others_than_the_leader_make_none_by_themselves(site):
    assert "not the leader" in site.make("--if-leader", "--send", ETCD_LEADER="8").stdout
    assert list(site.spool.iterdir()) == []
    assert site.make(ETCD_LEADER="8").stdout.startswith("shop-")  # asked for, it does


def test_node_that_is_no_longer_the_leader_aborts_its_unfinished_uploads(site):
    (site.run / "uploads").mkdir(parents=True)
    (site.own / "send").write_text('echo "sender: $1"')
    assert "sender: --tidy" in site.make("--if-leader", "--send", ETCD_LEADER="8").stderr


def test_timer_gives_way_to_a_running_backup_and_a_command_waits_for_it(site):
    site.spool.mkdir(parents=True)
    command = ["flock", str(site.run / "lock"), "sh", "-c", "echo here; read x"]
    holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    holder.stdout.readline()
    try:
        assert "another backup" in site.make("--send", code=75).stderr
        manual = ThreadPoolExecutor().submit(made, site)
        eventually(lambda: "-> FLOCK  ADVISORY  WRITE" in Path("/proc/locks").read_text() or manual.done())
        assert not manual.done()
    finally:
        holder.communicate(b"\n", timeout=30)
    manual.result()


def test_a_folder_gets_it_only_if_the_right_one_is_there(site, tmp_path):
    """A mount point stays when its disk goes: then it is a folder of the node's own disk."""
    there = tmp_path / "a disk"
    (site.own / "send").write_text(send_to_folder(str(there)))
    for make in (lambda: None, there.mkdir, (there / "shop-20200101T000000Z.json").touch):
        make()
        before = list(there.glob("*"))
        assert "nothing is mounted" in site.make("--send", code=1).stderr
        assert list(there.glob("*")) == before
        assert not (site.run / "sent").exists()
    (there / MARK).touch()
    name = site.make("--send").stdout.split()[-1]
    assert {f"{name}.json", f"{name}.tar.gz.cms"} < {path.name for path in there.iterdir()}
    assert (site.run / "sent").read_text().split()[1] == name


def test_a_node_takes_nothing_away_from_a_folder(site, tmp_path):
    """Old backups go by `sloth backup prune` only, so that who takes over a node cannot delete them."""
    there = tmp_path / "disk"
    there.mkdir()
    for name in (MARK, "shop-20200101T000000Z.json", "shop-20200101T000000Z.tar.gz.cms", "others"):
        (there / name).write_text(name)
    (site.own / "send").write_text(send_to_folder(str(there)))
    before = {path.name: path.read_bytes() for path in there.iterdir()}
    site.make("--send")
    after = {path.name: path.read_bytes() for path in there.iterdir()}
    assert before.items() < after.items()


def test_a_node_asks_a_bucket_for_uploads_only(tmp_path):
    """Its key needs no right to delete, nor to read."""
    stub = tmp_path / "curl"
    stub.write_text(f'#!/bin/sh\nprintf "%s\\n" "$@" >>{tmp_path}/asked\necho " 200"\n')
    stub.chmod(0o755)
    for name in ("shop-1.tar.gz.cms", "shop-1.json"):
        (tmp_path / name).write_text("x")
    (tmp_path / "send").write_text(render_s3_upload("https://s3.example.com/b"))
    path = f"{tmp_path}{os.pathsep}{os.environ['PATH']}"
    subprocess.run(["sh", tmp_path / "send", "shop-1", tmp_path], check=True, env={"PATH": path}, timeout=60)
    words = (tmp_path / "asked").read_text().splitlines()
    assert [words[at + 1] for at, word in enumerate(words) if word == "-T"] == [
        f"{tmp_path}/shop-1.tar.gz.cms", f"{tmp_path}/shop-1.json",
    ]  # fmt: skip
    assert not {"-X", "--request", "-Q", "--quote"} & set(words)


@pytest.mark.parametrize("mount", ["mount -t tmpfs none {0}", "mount --bind {1} {0}"])
@pytest.mark.needs("mount")
def test_what_is_mounted_right_there_needs_no_mark(tmp_path, mount):
    """Real mounts, which only the script's own processes see."""
    there, other, spool = tmp_path / "there", tmp_path / "other", tmp_path / "spool"
    for folder in (there, other, spool):
        folder.mkdir()
    for suffix in (".tar.gz.cms", ".json"):
        (spool / f"shop-1{suffix}").write_text("x")
    (tmp_path / "send").write_text(send_to_folder(str(there)))
    if subprocess.run(["unshare", "-rm", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this machine lets nobody make a mount namespace")
    text = f"{mount.format(there, other)} && sh {tmp_path}/send && sh {tmp_path}/send shop-1 {spool} && ls {there}"
    done = subprocess.run(["unshare", "-rm", "sh", "-c", text], check=True, capture_output=True, text=True, timeout=60)
    assert done.stdout.split() == ["shop-1.json", "shop-1.tar.gz.cms"]


def test_an_odd_path_is_refused():
    with pytest.raises(ValueError, match="not a valid path"):
        program(Origin(cluster="c", node="n", distribution="d", kubernetes="v", etcd_flags="", paths=["etc/x"]))


@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
@pytest.mark.parametrize("prefix", ["shop/a", "{name}", "[1-2]", "our%20backups", "a+b=ü"])
def test_nodes_and_this_machine_write_to_the_same_key(tmp_path, monkeypatch, prefix):
    keys_written = []

    class Store(BaseHTTPRequestHandler):
        def do_PUT(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            keys_written.append(unquote(self.path))
            self.send_response(200)
            self.send_header("ETag", '"x"')
            self.end_headers()

        def log_message(self, *_):
            pass

    monkeypatch.setenv("AWS_ALLOW_HTTP", "true")
    monkeypatch.setenv("KEY", "key")
    with HTTPServer(("127.0.0.1", 0), Store) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        to = f"s3://b/{prefix}?region=eu&endpoint=http://127.0.0.1:{server.server_port}"
        spec = ClusterSpec(name="shop", backup=BackupSpec(to=to, access_key={"env": "KEY"}, secret_key={"env": "KEY"}))
        sending = build_upload_settings(spec)
        (tmp_path / "curlrc").write_text(sending.curl.reveal())
        for name in ("shop-1.tar.gz.cms", "shop-1.json"):
            (tmp_path / name).write_text("x")
        script = sending.program.replace(CURL, str(tmp_path / "curlrc"))
        subprocess.run(["sh", "-c", script, "send", "shop-1", tmp_path], check=True, timeout=60)
        open_location(parse_url(to), {"access_key_id": "a", "secret_access_key": "b"}).write("shop-1.json", b"x")
        server.shutdown()
    assert keys_written[1:] == [f"/b/{prefix}/shop-1.json"] * 2


def test_no_backup_is_made_if_etcd_cannot_tell_whether_the_key_was_replaced(site):
    assert "whether the backup key is valid" in site.make(code=1, ETCD_NO_QUORUM="yes").stderr
    assert list(site.spool.iterdir()) == []
