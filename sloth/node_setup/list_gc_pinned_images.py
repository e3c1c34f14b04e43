"""Reads which images of a node are pinned against the kubelet's garbage collection."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.contracts.artifact_install_steps import FOLDER, PIN
from sloth.model.node_inspection_facts import Facts


@dataclass(frozen=True)
class NodeImage:
    """An image on a node that is pinned, or that sloth has unpinned."""

    ref: str
    digest: str
    labels: tuple[str, ...]  # `key=value`


def build_pinned_images_query(ctr: str, stamp: str) -> str:
    """Return shell text that prints the pinned images, and the archives that sloth put into K3s' or RKE2's import directory.

    A download leaves a note of such an archive. An upload is only listed in the `stamp` of the last preparation.
    """
    return (
        f'timeout 5 {ctr} images ls \'labels."{PIN}"\' 2>/dev/null | awk \'NR > 1 {{print "pin." $1 "=" $3, $NF}}\'\n'
        "for archive in /var/lib/rancher/*/agent/images/*.tar; do\n"
        '  [ -f "$archive" ] || continue\n'
        "  name=${archive##*/}\n"
        f'  if [ -e "{FOLDER}/${{name%.tar}}.binary" ]; then echo "archive.$archive=noted"\n'
        f'  elif grep -qsF "$archive " {stamp}; then echo "archive.$archive=stamped"; fi\n'
        "done\n"
    )


def parse_pinned_images(facts: Facts) -> list[NodeImage]:
    """Parse the pinned images from a node's facts. The list is empty if containerd did not respond."""
    rows = ((ref, *text.partition(" ")) for ref, text in facts.below("pin.").items())
    return [NodeImage(ref, digest, tuple(labels.split(","))) for ref, digest, _, labels in rows]


def strip_tag(ref: str) -> str:
    """Return the repository of `REPOSITORY:TAG`."""
    return ref.rpartition(":")[0]
