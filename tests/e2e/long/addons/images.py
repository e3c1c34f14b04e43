"""Images under the names of upstream's, with the paths, entry points and users of the projects' Dockerfiles."""

import tarfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from sloth.artifacts import write_oci_archive
from tests.e2e import traefik
from tests.e2e.long.addons import programs
from tests.tools import cache, debian_layer

BIN = "/usr/local/bin"


@dataclass(frozen=True)
class Image:
    """Programs over Debian packages. The entry point is the first program, unless it or `command` is given."""

    files: Mapping[str, Path] = field(default_factory=dict)
    user: str = ""
    packages: Sequence[str] = ()
    entrypoint: Sequence[str] = ()
    links: Mapping[str, str] = field(default_factory=dict)
    command: Sequence[str] = ()
    volumes: Sequence[str] = ()

    def write(self, ref, folder):
        own, archive = folder / "layer.tar", folder / "image.tar"
        write_oci_archive.write_layer(own, self.files)
        with tarfile.open(own, "a") as tar:
            for name, target in self.links.items():
                entry = tarfile.TarInfo(name.lstrip("/"))
                entry.type, entry.linkname = tarfile.SYMTYPE, target
                tar.addfile(entry)
        layers = [
            write_oci_archive.file_blob(write_oci_archive.LAYER, path)
            for path in ([debian_layer(*self.packages), own] if self.packages else [own])
        ]
        start = {"Cmd": self.command} if self.command else {"Entrypoint": self.entrypoint or [*self.files][:1]}
        start |= {"Volumes": {path: {} for path in self.volumes}} if self.volumes else {}
        config = {
            "architecture": "amd64",
            "os": "linux",
            "config": {**start, "Env": [f"{write_oci_archive.PATH}:/ko-app"], "User": self.user},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer.sha256}" for layer in layers]},
        }
        write_oci_archive.write_archive(
            archive,
            ref,
            config=write_oci_archive.bytes_blob(write_oci_archive.CONFIG, write_oci_archive.encode_canonical_json(config)),
            layers=layers,
        )
        own.unlink()
        return archive


def _velero(version):
    files = {"/velero": programs.VELERO.build(version), "/velero-restore-helper": programs.VELERO_HELPER.build()}
    return Image(files, "1002:1000")


def _velero_plugin(version):
    name = "velero-plugin-for-aws"
    files = {"/bin/cp-plugin": programs.VELERO_COPY.build(version), f"/plugins/{name}": programs.VELERO_PLUGIN.build(version)}
    return Image(files, "65532:65532", entrypoint=["cp-plugin", f"/plugins/{name}", f"/target/{name}"])


def _prometheus(version):
    major, minor, patch = version.removeprefix("v").split(".")
    return Image({"/bin/prometheus": programs.PROMETHEUS.build(f"v0.{major}{minor:0>2}.{patch}")}, "65534")


def _argocd(version):
    """Without Helm, Kustomize and the web interface."""
    parts = ("server", "repo-server", "application-controller", "applicationset-controller", "notifications")

    def wrapper(name, command):
        """Argo CD reads the messages of these, not their exit codes."""
        text = f'#!/bin/sh\n{command} "$@" 2>&1 || true\n'
        return {f"{BIN}/{name}-wrapper.sh": cache(f"{name}-wrapper", lambda path: path.write_text(text))}

    return Image(
        {f"{BIN}/argocd": programs.ARGOCD.build(version), **wrapper("gpg", "gpg"), **wrapper("git-verify", "git verify-commit")},
        "999",
        packages=["busybox-static", "git", "gpg", "gpg-agent", "tini"],
        entrypoint=["/usr/bin/tini", "--"],
        links={f"{BIN}/argocd-{part}": "argocd" for part in parts} | {"/usr/bin/cp": "busybox", "/usr/bin/ln": "busybox"},
    )


def _only(path, program, user=""):
    return lambda version: Image({path: program.build(version)}, user)


# Name in addon.yaml -> the image of a version. sloth builds the others itself.
IMAGES = {
    "argocd": _argocd,
    # Argo CD looks for Dex, but starts it only for single sign-on.
    "argocd-dex": lambda _: Image(packages=["busybox-static"], links={f"{BIN}/dex": "/usr/bin/busybox"}),
    "argocd-redis": lambda _: Image(packages=["redis-server"], entrypoint=["redis-server"]),
    "external-dns": _only("/ko-app/external-dns", programs.EXTERNAL_DNS),
    "headscale": _only("/ko-app/headscale", programs.HEADSCALE),
    "kustomize-controller": _only(f"{BIN}/kustomize-controller", programs.KUSTOMIZE_CONTROLLER, "65534:65534"),
    "prometheus": _prometheus,
    "registry": _only("/bin/registry", programs.REGISTRY),
    "registry-proxy": lambda _: Image(packages=["haproxy"]),
    "sealed-secrets-controller": _only(f"{BIN}/controller", programs.SEALED_SECRETS, "1001"),
    "source-controller": _only(f"{BIN}/source-controller", programs.SOURCE_CONTROLLER, "65534:65534"),
    "traefik": lambda _: Image({f"{BIN}/traefik": traefik.program()}, packages=["libc6"]),
    "velero": _velero,
    "velero-plugin-for-aws": _velero_plugin,
}
