"""Release servers and registries on loopback, in the forms of the real ones, behind an HTTPS proxy that passes nothing on.

Sources of the forms: dl.k8s.io and GitHub redirect to other hosts; the projects' release scripts name the files (for runc's
signed list, opencontainers/runc script/release_sign.sh); registry.k8s.io answers `/v2/` itself and redirects the rest; Docker Hub
wants a token (distribution/distribution, docs/content/spec/auth) and redirects blobs to a host that refuses credentials.
"""

import base64
import datetime
import gzip
import hashlib
import io
import json
import re
import ssl
import tarfile
import threading
from collections import Counter
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from sloth.model.kubernetes_version_rules import parse_version_numbers

HUB, HUB_AUTH, HUB_BLOBS = "registry-1.docker.io", "auth.docker.io", "production.cloudflare.docker.com"
MIRROR = "mirror.example.com"  # of any registry
_K8S_BACKEND = "europe-west3-docker.pkg.dev"
_ASSETS = {"dl.k8s.io": "cdn.dl.k8s.io", "github.com": "release-assets.githubusercontent.com"}
_CHANNELS = {"update.k3s.io": "+k3s", "update.rke2.io": "+rke2"}  # rancher/channelserver
_HOSTS = (*_CHANNELS, *_ASSETS, *_ASSETS.values(), "registry.k8s.io", _K8S_BACKEND, HUB, HUB_AUTH, HUB_BLOBS, MIRROR)
_DOCKER = "application/vnd.docker."
_ARCHIVES = {  # first word of the name -> members
    "containerd": {f"bin/{name}": name for name in ("containerd", "containerd-shim-runc-v2", "ctr")},
    "cni": {f"./{name}": f"cni-{name}" for name in ("bridge", "firewall", "host-local", "loopback", "portmap")},
    "etcd": {f"{{stem}}/{name}": name for name in ("etcdctl", "etcdutl")},
}


@dataclass(frozen=True)
class Request:
    host: str
    path: str
    authorization: str
    body: str
    client: str = ""  # its address


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def _sha256(data):
    return hashlib.sha256(data).hexdigest()


def _tar(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(data), 0o755
            archive.addfile(entry, io.BytesIO(data))
    return out.getvalue()


def _gzip(data):
    return gzip.compress(data, compresslevel=0, mtime=0)


class Internet:
    """`program(name)` gives a program's bytes, `image(name)` an image's configuration and layers."""

    def __init__(self, program=str.encode, image=lambda name: ({"os": "linux", "architecture": "amd64"}, [])):
        self.requests = []
        self.sent = Counter()  # address of a client -> bytes of the bodies that it got
        self.refusals = {}  # part of `HOST/PATH` -> status, or status and headers
        self.altered = {}  # address of a client -> end of the paths for which it gets other content
        self.limited = {}  # address of a client -> host whose rate limit it has used up
        self.hub_pulls_left = None  # of an address that all clients share; None = no limit
        self.pushes = {}  # repository -> how often its tags were pushed again; earlier content stays
        self.accounts = {}  # Docker Hub's: `Authorization` header or identity token -> user
        self.mirror_login = ""  # the `Authorization` header that the mirror requires
        self.announced = []  # the newest release of each minor and distribution
        self.env = {}  # what leads a program here
        self._program, self._image = program, image
        self.blobs = {}  # digest -> media type and content
        self.assets, self._indexes = {}, {}
        self._lock = threading.Lock()

    def pulled(self, host=None):
        """Names of the images whose manifests were asked for."""
        found = (re.search(r"([^/]+)/manifests/", each.path) for each in self.requests if host in (None, each.host))
        return {each[1] for each in found if each}

    def answer(self, request):
        with self._lock:
            self.requests.append(request)
            for part, refusal in self.refusals.items():
                if part in request.host + request.path:
                    return (refusal, {}, b"") if isinstance(refusal, int) else (*refusal, b"")
            if self.limited.get(request.client) == request.host and "/manifests/" in request.path:
                return 429, {"Retry-After": "21600"}, b""  # docs.docker.com, "Docker Hub pull usage and limits"
            if request.client in self.altered and request.path.endswith(self.altered[request.client]):
                return 200, {}, b"other content"
            if request.host in _ASSETS:
                return 302, {"Location": f"https://{_ASSETS[request.host]}{request.path}"}, b""
            if request.host in _CHANNELS or request.path.startswith("/release/stable"):
                return self._newest(request)
            if request.host in _ASSETS.values():
                return 200, {}, self._release_file(*request.path.split("/")[-2:])
            return self._token(request) if request.host == HUB_AUTH else self._registry(request)

    def _newest(self, request):
        if request.host in _CHANNELS:
            own = [version for version in self.announced if _CHANNELS[request.host] in version]
            channels = [{"id": "testing"}, *({"id": version.rpartition(".")[0], "latest": version} for version in own)]
            files = {"/v1-release/channels": json.dumps({"type": "collection", "data": channels})}
        else:
            own = [version for version in self.announced if "+" not in version]
            files = {f"/release/stable-{version[1:].rpartition('.')[0]}.txt": version for version in own}
            if own:
                files["/release/stable.txt"] = max(own, key=parse_version_numbers)
        return (200, {}, files[request.path].encode()) if request.path in files else (404, {}, b"")

    def _release_file(self, folder, name):
        if name == "SHA256SUMS":
            return self._sums(*(f"etcd-{folder}-linux-{arch}.tar.gz" for arch in ("arm64", "amd64")))
        if name == "runc.sha256sum":
            signature = b"-----BEGIN PGP SIGNATURE-----\n\niQ==\n-----END PGP SIGNATURE-----\n"
            return b"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + self._sums("runc.arm64", "runc.amd64") + signature
        stem, _, suffix = name.rpartition(".")
        if suffix in ("sha256", "sha256sum"):
            return self._sums(stem) if "." in stem else _sha256(self._asset(stem)).encode()
        return self._asset(name)

    def _sums(self, *names):
        return "".join(f"{_sha256(self._asset(name))}  {name}\n" for name in names).encode()

    def _asset(self, name):
        if "arm64" in name:
            return b"for another machine"
        if name not in self.assets:
            members = _ARCHIVES.get(name.partition("-")[0], {})
            files = {path.format(stem=name.removesuffix(".tar.gz")): self._program(each) for path, each in members.items()}
            self.assets[name] = _gzip(_tar(files)) if files else self._program(name.removesuffix(".amd64"))
        return self.assets[name]

    def _token(self, request):
        form = parse_qs(request.body)
        if form:
            complete = form.keys() >= {"client_id", "service", "scope"} and form["grant_type"] == ["refresh_token"]
            user = self.accounts.get(form["refresh_token"][0]) if complete else None
            return (200, {}, json.dumps({"access_token": user}).encode()) if user else (400, {}, b"")
        user = self.accounts.get(request.authorization) if request.authorization else "anonymous"
        return (200, {}, json.dumps({"token": user}).encode()) if user else (401, {}, b"")

    def _registry(self, request):
        host, path = request.host, request.path.partition("?")[0]
        found = re.fullmatch(r"/v2/(.+)/(manifests|blobs)/(.+)", path)
        if host == HUB and not request.authorization.startswith("Bearer "):
            scope = f',scope="repository:{found[1]}:pull"' if found else ""
            return 401, {"WWW-Authenticate": f'Bearer realm="https://{HUB_AUTH}/token",service="registry.docker.io"{scope}'}, b""
        if host == MIRROR and request.authorization != self.mirror_login:
            return 401, {"WWW-Authenticate": 'Basic realm="mirror"'}, b""
        if not found:
            return 200 if path == "/v2/" else 404, {}, b""
        repository, kind, reference = found.groups()
        if host == "registry.k8s.io" or (host, kind) == (HUB, "blobs"):
            return 307, {"Location": f"https://{HUB_BLOBS if host == HUB else _K8S_BACKEND}{path}"}, b""
        if host == HUB_BLOBS and request.authorization:
            return 400, {}, b""
        blob = self.blobs.get(reference if reference.startswith("sha256:") else self._index(repository))
        if not blob:
            return 404, {}, b""
        is_counted = (host, kind) == (HUB, "manifests") and self.hub_pulls_left is not None
        return self._count_pull(*blob) if is_counted else (200, {"Content-Type": blob[0]}, blob[1])

    def _count_pull(self, media_type, manifest):
        """Source: docs.docker.com, "Docker Hub pull usage and limits"."""
        if not self.hub_pulls_left:
            return 429, {"Retry-After": "21600"}, b""
        self.hub_pulls_left -= 1
        return 200, {"Content-Type": media_type, "ratelimit-remaining": f"{self.hub_pulls_left};w=21600"}, manifest

    def _index(self, repository):
        key = repository, self.pushes.get(repository, 0)
        if key not in self._indexes:
            config, own = self._image(repository.rpartition("/")[2])
            # As in released images: layers that all share, one that deletes a file, and one that differs with each push.
            layers = [_tar({"opt/a": b"a", "opt/b": b"b"}), _tar({"opt/.wh.a": b""}), *own, _tar({"opt/c": repr(key).encode()})]
            rootfs = {"type": "layers", "diff_ids": [f"sha256:{_sha256(layer)}" for layer in layers]}
            config = json.dumps({**config, "rootfs": rootfs, "history": []}).encode()
            manifest = self._manifest(
                "distribution.manifest.v2+json",
                config=self._blob("container.image.v1+json", config),
                layers=[self._blob("image.rootfs.diff.tar.gzip", _gzip(layer)) for layer in layers],
            )
            platforms = [{**manifest, "platform": {"os": "linux", "architecture": "amd64"}}]
            self._indexes[key] = self._manifest("distribution.manifest.list.v2+json", manifests=platforms)["digest"]
        return self._indexes[key]

    def _manifest(self, kind, **fields):
        return self._blob(kind, json.dumps({"schemaVersion": 2, "mediaType": _DOCKER + kind, **fields}).encode())

    def _blob(self, kind, data):
        digest = f"sha256:{_sha256(data)}"
        self.blobs[digest] = _DOCKER + kind, data
        return {"mediaType": _DOCKER + kind, "digest": digest, "size": len(data)}


def _tls(folder):
    """A server's context for all hosts; its certificate, which is its own authority, is `authority.pem`."""
    key, now, day = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test")])
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
    builder = builder.add_extension(x509.SubjectAlternativeName(map(x509.DNSName, _HOSTS)), critical=False)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    pem = serialization.Encoding.PEM
    (folder / "authority.pem").write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(pem))
    (folder / "key.pem").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "authority.pem", folder / "key.pem")
    return context


@contextmanager
def serving(internet, folder, address="127.0.0.1"):
    """Serve until the block ends. A program with `internet.env` reaches no other server over https."""
    folder.mkdir()
    tls = _tls(folder)

    class Handler(BaseHTTPRequestHandler):
        disable_nagle_algorithm = True

        def do_CONNECT(self):
            self.send_response(200)
            self.end_headers()
            with suppress(OSError), tls.wrap_socket(self.connection, server_side=True) as tunnel:
                Handler(tunnel, self.client_address, self.server)

        def do_GET(self):
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            client = self.client_address[0]
            request = Request(self.headers["Host"], self.path, self.headers.get("Authorization", ""), sent, client)
            status, headers, body = internet.answer(request)
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(body))}.items():
                self.send_header(name, value)
            self.end_headers()
            if self.command != "HEAD":
                internet.sent[client] += len(body)
                self.wfile.write(body)

        do_HEAD = do_POST = do_GET

        def log_message(self, *_):
            pass

    class Server(ThreadingHTTPServer):
        request_queue_size = 64

    with Server((address, 0), Handler) as server:
        routes = {"https_proxy": f"http://{address}:{server.server_port}", "no_proxy": "127.0.0.1,localhost"}
        internet.env = {**routes, **{name.upper(): value for name, value in routes.items()}}
        internet.env |= {"SSL_CERT_FILE": str(folder / "authority.pem"), "DOCKER_CONFIG": str(folder / "docker")}
        internet.env["SLOTH_VERSION_CHECK"] = "on"
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield internet
        finally:
            server.shutdown()
            thread.join()
