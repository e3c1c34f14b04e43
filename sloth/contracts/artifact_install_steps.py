"""Builds the steps that install an artifact on a node. All distributions share these steps.

A binary is downloaded to a temporary file, verified against its pinned SHA-256 checksum and renamed. An image archive is
downloaded, verified and imported. Verified checksums are recorded in `/var/lib/sloth/artifacts`, so that the next run reads one
line instead of hashing 80 MB. If the nodes cannot reach a mirror, sloth uploads the files instead. Where possible, a node avoids
the upload by downloading the file from upstream (see `sloth.artifacts.node_download`).
"""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import PurePosixPath
from shlex import quote

from sloth.errors import StepError
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.node_step_types import Do, Retry, Step, Upload

FOLDER = "/var/lib/sloth/artifacts"
PIN = "io.cri-containerd.pinned"  # an image label; containerd ignores every value except `pinned`
PINNED, RELEASED = f"{PIN}=pinned", f"{PIN}=released"
# Otherwise containerd records a layer as unpacked before its files are on disk, and no later import repairs the empty files.
IMPORT = "images import --local --sync-fs"
_MARK = "sloth-error"  # the prefix of the stderr line that explains a failure
_LINE = re.compile(rf"^{_MARK} (artifacts/[a-z-]+) (\S+)(.*)$", re.MULTILINE)
_TIMEOUT = 900.0  # seconds, enough for 100 MB over a slow connection
_MIN_BYTES_PER_SECOND = 110_000  # bytes per second; larger artifacts get a proportionally longer timeout
_RETRY = Retry(attempts=2, delay=2.0, reason="a mirror may be restarting")
_HINT = "sloth mirror create"


def deliver(artifact: Artifact, delivery: Delivery, *, baked: bool = False) -> list[Step]:
    """Return the steps that install an artifact.

    With `baked`, the machine image should already contain the artifact, so a file with the right size or a container image with
    the right name is trusted.
    """
    if artifact.kind == "binary":
        return _build_binary_steps(artifact, delivery, baked)
    return _build_image_steps(artifact, delivery, baked)


def _build_binary_steps(artifact: Artifact, delivery: Delivery, baked: bool) -> list[Step]:
    path = artifact.path
    if not delivery.base and not baked:
        return [_build_upload_step(artifact, delivery, path)]
    stamp = f'"{artifact.sha256} $(stat -c %s:%Y {quote(path)} 2>/dev/null)"'
    remember = f"printf '%s\\n' {stamp} >{_get_stamp_path(artifact)}"
    if baked:
        have = f'[ -x {quote(path)} ] && [ "$(stat -c %s {quote(path)})" = {artifact.size} ]'
    else:
        have = f'[ "$(cat {_get_stamp_path(artifact)} 2>/dev/null)" = {stamp} ]'
    folder = quote(str(PurePosixPath(path).parent))
    install = f'chmod 755 "$part" && sync "$part" && mv -fT "$part" {quote(path)} && {remember}'
    known = f"if {_render_checksum_test(artifact, quote(path))}; then {remember}; exit; fi"
    download = _render_download_script(artifact, delivery)
    text = f"mkdir -p {FOLDER} {folder} || exit\n{known}\npart={quote(path)}.part-$$\n{download}\n{install}"
    return [replace(_build_install_step(f"install {path}", text, have, artifact), installs=path)]


def _build_image_steps(artifact: Artifact, delivery: Delivery, baked: bool) -> list[Step]:
    archive = f"{FOLDER}/{artifact.name}.tar"
    here = _render_image_exists_test(f"name=={quote(artifact.ref)}")
    have = here if baked else f'[ "$(cat {_get_stamp_path(artifact)} 2>/dev/null)" = {artifact.sha256} ] && {here}'
    if artifact.digest and not baked:  # older machine images contain the container image but no recorded checksum
        same = _render_image_exists_test(f"name=={quote(artifact.ref)},target.digest=={quote(artifact.digest)}")
        have = f"{{ {have} || {same}; }}"
    # Pin the image so that the kubelet does not garbage-collect it, because no registry may be available to pull it again.
    load = f'ctr -n k8s.io {IMPORT} --label {PINNED} "$part" >/dev/null && echo {artifact.sha256} >{_get_stamp_path(artifact)}'
    title = f"import {artifact.ref}"
    if not delivery.base and not baked:
        upload = replace(_build_upload_step(artifact, delivery, archive), have=have, mode=0o600)
        return [upload, replace(_build_install_step(title, f"part={archive}\n{load}", have, artifact), tidy=f"rm -f {archive}")]
    text = f"mkdir -p {FOLDER} || exit\npart={archive}.part-$$\n{_render_download_script(artifact, delivery)}\n{load}"
    return [_build_install_step(title, text, have, artifact)]


def _build_upload_step(artifact: Artifact, delivery: Delivery, path: str) -> Upload:
    can_download = delivery.nodes_download and artifact.origin == "upstream" and bool(artifact.url or artifact.digest)
    return Upload(
        path=path,
        source=delivery.local_path(artifact),
        sha256=artifact.sha256,
        timeout=_compute_timeout(artifact),
        download=artifact if can_download else None,
    )


def _render_image_exists_test(selector: str) -> str:
    return f"ctr -n k8s.io images ls -q {selector} 2>/dev/null | grep -q ."


def mark_delivered(image: Artifact) -> str:
    """Return a shell command that records a container image as installed, for use while a machine image is built.

    Nodes that boot from the machine image identify the container image by the recorded checksum.
    """
    return f"mkdir -p {FOLDER} && echo {image.sha256} >{_get_stamp_path(image)}"


def _compute_timeout(artifact: Artifact) -> float:
    """Scale a step's timeout to the artifact's size, because an archive of all images is ten times larger than a binary."""
    return max(_TIMEOUT, artifact.size / _MIN_BYTES_PER_SECOND)


def _build_install_step(title: str, text: str, have: str, artifact: Artifact) -> Do:
    step = Do(
        title=title,
        run=f"(\n{text}\n)",
        unless=have,
        timeout=_compute_timeout(artifact),
        retry=_RETRY,
        hint=_HINT,
        downloads=True,
    )
    return replace(step, is_placeholder=True) if artifact.is_placeholder else step


def _render_download_script(artifact: Artifact, delivery: Delivery) -> str:
    """Return a shell script that downloads and verifies `$part`, or prints a marked error line to stderr and exits."""
    if not delivery.base:
        return f"{_render_error_echo('artifacts/not-baked', artifact, 'is not in this machine image')}; exit 66"
    url = quote(f"{delivery.base.rstrip('/')}/{artifact.file}")
    missing = _render_error_echo("artifacts/missing-in-mirror", artifact, f"is not at {delivery.base}")
    unreachable = _render_error_echo(
        "artifacts/mirror-unreachable", artifact, f"cannot be fetched from {delivery.base} (curl: $code)"
    )
    return (
        "trap 'rm -f \"$part\"' EXIT\n"
        f'curl -fsS --connect-timeout 10 --speed-limit 1024 --speed-time 30 --retry 2 -o "$part" {url} || {{ code=$?\n'
        f"[ $code = 22 ] && {missing} || {unreachable}; exit 66; }}\n"
        f"{_render_checksum_test(artifact, _PART)} || "
        f"{{ {_render_error_echo('artifacts/digest-mismatch', artifact, _NOT_PINNED)}; exit 66; }}"
    )


_PART = '"$part"'
_NOT_PINNED = "has not the content that is pinned: sha256 $(sha256sum <\"$part\" | cut -d' ' -f1)"


def _render_checksum_test(artifact: Artifact, path: str) -> str:
    return f'[ "$(sha256sum <{path} 2>/dev/null)" = "{artifact.sha256}  -" ]'


def _render_error_echo(code: str, artifact: Artifact, text: str) -> str:
    return f'echo "{_MARK} {code} {artifact.file} {text}" >&2'


def _get_stamp_path(artifact: Artifact) -> str:
    return quote(f"{FOLDER}/{artifact.name}.{artifact.kind}")


def describe_wrong_download(artifact: Artifact, server: str) -> str:
    """Return the error line for a file that a node downloaded with the wrong checksum. `delivery_error` parses this line."""
    return f"{_MARK} artifacts/wrong-download {artifact.file} from {server} differs from its pin and was not installed"


def delivery_error(stderr: str, node: str) -> StepError | None:
    """Parse the stderr of a `deliver` step into an error that identifies the node and file. Return None if there is no error."""
    found = _LINE.search(stderr)
    if found is None:
        return None
    code, file, rest = found.groups()
    summary = f"{file}{rest} (wanted by {node})"
    evidence: dict[str, str] = {"detail": stderr, "where": node}
    if code == "artifacts/missing-in-mirror":
        return StepError("artifacts/missing-in-mirror", summary, hint=_HINT, **evidence)
    if code == "artifacts/digest-mismatch":
        hint = "delete that file from the mirror, then run `sloth mirror create`"
        return StepError("artifacts/digest-mismatch", summary, hint=hint, **evidence)
    if code == "artifacts/wrong-download":
        hint = "run the command again; if the error persists, do not trust that server or the node's proxy"
        return StepError("artifacts/wrong-download", summary, hint=hint, **evidence)
    if code == "artifacts/not-baked":
        hint = f"delete the machine {node}, then run `sloth up` to recreate it"
        return StepError("artifacts/not-baked", summary, hint=hint, **evidence)
    hint = "serve the mirror on an address that the nodes can reach: --bind"
    return StepError("artifacts/mirror-unreachable", summary, hint=hint, **evidence)
