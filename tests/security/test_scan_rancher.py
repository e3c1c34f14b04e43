"""`sloth scan` on nodes of K3s and RKE2, or of their stand-ins, beside kube-bench's profiles for them."""

import os
import secrets

import pytest

from sloth import registry
from sloth.security.node_probe import build_probe_script
from tests.e2e import distributions
from tests.e2e.cluster import Bed
from tests.security import kube_bench, recorded

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(1800)]


@pytest.mark.parametrize("name", ["k3s", "rke2"])
def test_every_control_is_checked(tmp_path, name):
    version = distributions.mirror(name, tmp_path / "mirror")
    bed = Bed(tmp_path, f"scan-{secrets.token_hex(3)}")
    kubernetes = f"  kubernetes: {{distribution: {name}, version: {version}}}\n"
    bed.write(workers=0, extra=f"{kubernetes}  artifacts: {{source: mirror, mirror: {tmp_path}/mirror}}\n")
    try:
        bed.up()
        if os.environ.get("SLOTH_TEST_RECORD"):
            plugin = registry.distribution(name)
            question = build_probe_script(plugin.cis_layout(), plugin.kubelet_unit("control-plane"), control_plane=True)
            verdicts = kube_bench.run(bed.container("control-1"), name)
            recorded.save(name, bed.inside("control-1", question), {n: x.status for n, x in verdicts.items() if x.automated})
        report = bed.json("scan", "--fail-on", "never")["data"]
    finally:
        bed.destroy()
    statuses = {each["number"]: each["status"] for each in report["controls"]}
    assert "not-checked" not in statuses.values()
    assert {statuses[number] for number in ("1.1.13", "1.2.7", "1.3.7", "1.4.2", "2.2", "2.5", "4.1.5", "4.2.1")} == {"pass"}
