"""Builds the suite and its test images from Go modules and Debian packages, for nodes that cannot pull the images.

The required content of each image is defined in kubernetes/kubernetes, test/images/NAME/Dockerfile. All images share two large
layers.
"""

from __future__ import annotations

import datetime
import io
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath

from sloth.artifacts import write_oci_archive
from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.build_container_image import Image, cache_key, ensure_cached_layer
from sloth.artifacts.build_from_source import debian_layer
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.contracts.provider import Emit
from sloth.model.node_binary_and_image_types import Need
from sloth.operations.conformance.source_buildable_versions import require_recipe

_PROGRAMS = {
    "e2e.test": "k8s.io/kubernetes/test/e2e.test",
    "kubectl": "k8s.io/kubernetes/cmd/kubectl",
    "agnhost": "k8s.io/kubernetes/test/images/agnhost",
    "nnp": "k8s.io/kubernetes/test/images/nonewprivs",
    "sample-apiserver": "k8s.io/sample-apiserver",
    "ginkgo": "github.com/onsi/ginkgo/v2/ginkgo",
    "etcd": "go.etcd.io/etcd/server/v3",
}
_PACKAGES = (
    "bash", "bind9-dnsutils", "busybox-static", "coreutils", "curl", "diffutils", "findutils", "grep", "hostname", "iproute2",
    "libc-bin", "mount", "netbase", "netcat-openbsd", "nginx", "procps", "sed", "tar", "util-linux", "wget",
)  # fmt: skip
# bash is the shell: Debian's BusyBox would run its own `nc`, and drops variables with a dash in their name.
_LINKS = {
    "usr/bin/sh": "bash",
    "usr/bin/nc": "nc.openbsd",
    "agnhost-2": "agnhost",
    "usr/bin/sysctl": "../sbin/sysctl",
    "var/run": "/run",
    **{f"usr/bin/{name}": "busybox" for name in ("awk", "hexdump", "httpd", "ifconfig", "netstat", "ping", "route", "which")},
}
_USERS = {"root": 0, "user-defined-in-image": 1000, "nobody": 65534}
_GROUPS = "root:x:0:\nuser-defined-in-image:x:1000:\ngroup-defined-in-image:x:50000:user-defined-in-image\nnogroup:x:65534:\n"
_NGINX = "daemon off; user root; events {}\nhttp { access_log /dev/stdout; server { listen 80; root /usr/share/nginx/html; } }\n"


@dataclass(frozen=True)
class _Entry:
    """An entry of an image layer: a file with `content`, a link to `link`, or else a directory."""

    content: Path | bytes | None = None
    mode: int = 0o755
    link: str = ""


def build_images(store: Store, architecture: str, version: str, emit: Emit) -> dict[str, Image]:
    """Build the images, keyed by `NAME:TAG` as `e2e.test --list-images` names them. The first image has the shared layers.

    Raises MachinesError.
    """
    recipe = require_recipe(version)
    needs = [
        Need(name=name, version=recipe.version, kind="binary", source=recipe.folder, package=package, ldflags=recipe.ldflags)
        for name, package in _PROGRAMS.items()
    ]
    built = GoBuilder(store, Path(__file__).with_name("source"), emit, arch=architecture).build(needs)
    program = {artifact.name: _Entry(blob.path) for artifact, blob in built}
    layer = partial(_build_cached_layer, store)
    packages = ensure_cached_layer(
        store, cache_key(_PACKAGES, architecture), partial(debian_layer.write_layer, packages=_PACKAGES, arch=architecture)
    )
    empty = Image(name="", architecture=architecture, settings={"Env": [write_oci_archive.PATH]}, layers=(), diff_ids=())
    base = empty.extend(
        "",
        packages,
        layer({**_build_common_files(), "agnhost": program["agnhost"]}),
        layer(_build_certificate_files(), "certificate"),
    )

    def variant(command: list[str], entries: Mapping[str, _Entry] | None = None, field: str = "Entrypoint") -> Image:
        return base.extend("", *([layer(entries)] if entries else []), **{field: command})

    agnhost, shell = base.extend("", Entrypoint=["/agnhost"], Cmd=["pause"]), variant(["sh"], field="Cmd")
    tools = {f"usr/local/bin/{name}": program[name] for name in ("e2e.test", "ginkgo", "kubectl")}
    images = {
        **dict.fromkeys(recipe.agnhost, agnhost),
        **dict.fromkeys(recipe.shells, shell),
        **dict.fromkeys(recipe.nginx, variant(["nginx"], field="Cmd")),
        "kitten:1.8": variant(["/agnhost", "test-webserver"], _build_picture_files("kitten")),
        "nautilus:1.8": variant(["/agnhost", "test-webserver"], _build_picture_files("nautilus")),
        "nonewprivs:1.4": variant(["nnp"], {"usr/local/bin/nnp": _Entry(program["nnp"].content, 0o6755)}, "Cmd"),
        "sample-apiserver:1.29.2": variant(["/sample-apiserver"], {"sample-apiserver": program["sample-apiserver"]}),
    }
    return {
        **{f"e2e-test-images/{name}": image for name, image in images.items()},
        "pause:3.10.2": variant(["/agnhost", "pause"]),
        recipe.etcd: variant(["etcd"], {"usr/local/bin/etcd": program["etcd"]}, "Cmd"),
        f"conformance:{version}": variant(["sh"], tools, "Cmd"),
    }


def _build_common_files() -> dict[str, _Entry]:
    users = "".join(f"{name}:x:{number}:{number}::/:/bin/sh\n" for name, number in _USERS.items())
    texts = {"etc/passwd": users, "etc/group": _GROUPS, "etc/nginx/nginx.conf": _NGINX}
    return {
        **{name: _Entry(text.encode(), 0o644) for name, text in texts.items()},
        **{name: _Entry(link=target) for name, target in _LINKS.items()},
        **dict.fromkeys(("uploads", "run", "root", "home", "mnt", "var/lib/nginx", "var/log/nginx"), _Entry()),
        "tmp": _Entry(mode=0o1777),
    }


def _build_picture_files(name: str) -> dict[str, _Entry]:
    """Return the files by which tests identify an image. The test of image volumes expects the original image's OS name."""
    texts = {"data.json": f'{{"image": "{name}.jpg"}}\n', "etc/os-release": 'NAME="Debian, in place of Alpine Linux"\n'}
    return {path: _Entry(text.encode(), 0o644) for path, text in texts.items()}


def _build_certificate_files() -> dict[str, _Entry]:
    """Return a self-signed certificate and its key for `agnhost porter`. No test verifies the certificate."""
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=localhost")
    begin, end = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2020, 2120))
    certificate = x509.CertificateBuilder(name, name, key.public_key(), 1, begin, end).sign(key, SHA256())
    return {
        "localhost.crt": _Entry(certificate.public_bytes(Encoding.PEM), 0o644),
        "localhost.key": _Entry(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()), 0o644),
    }


def _build_cached_layer(store: Store, entries: Mapping[str, _Entry], key: str = "") -> Stored:
    """Build a layer, or reuse a cached one. The store names files by digest, so the entries' text identifies their content."""
    return ensure_cached_layer(store, cache_key("conformance", key or repr(entries)), partial(_write_layer, entries))


def _write_layer(entries: Mapping[str, _Entry], target: Path) -> None:
    folders = {str(parent): _Entry() for name in entries for parent in PurePosixPath(name).parents if parent.name}
    with tarfile.open(target, "w", format=tarfile.PAX_FORMAT) as tar:
        for name, entry in sorted({**folders, **entries}.items()):
            info = tarfile.TarInfo(name)
            data = entry.content.read_bytes() if isinstance(entry.content, Path) else entry.content or b""
            info.type = tarfile.SYMTYPE if entry.link else tarfile.DIRTYPE if entry.content is None else tarfile.REGTYPE
            info.mode, info.linkname, info.size = entry.mode, entry.link, len(data)
            tar.addfile(info, io.BytesIO(data))
