"""A DNS pod is deleted only if all are on one node, and a ready one stays."""

import subprocess

import pytest

from sloth.phases.nodes.rolling.spread_dns import move_crowded_pod

COVERS = ("sloth/phases/nodes/rolling/spread_dns.py",)


@pytest.mark.parametrize(
    ("pods", "is_moved"),
    [
        ("x a True ,y a True ", True),
        ("x a True ,y a True ,z b True 2027-01-01T00:00:00Z", True),
        ("x a True ,y b True ", False),
        ("x a False ,y a True ", False),
        ("x a True 2027-01-01T00:00:00Z,y a True ", False),
        ("x a True ,y a True ,z   ", False),
        ("", False),
    ],
)
def test_only_a_spare_pod_moves(pods, is_moved):
    step = move_crowded_pod("kubectl")
    kubectl = f'kubectl() {{ case "$*" in *" get "*) echo "{pods}" | tr , "\\n" ;; *delete*) echo "$5" ;; esac; }}'
    script = f"{kubectl}; {step.unless} || {{ {step.run}; }}"
    assert subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout == ("y\n" if is_moved else "")
