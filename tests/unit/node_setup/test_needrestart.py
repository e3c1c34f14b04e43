"""needrestart evaluates its settings as Perl, and skips a unit whose name matches a key of `override_rc` with the value 0."""

import subprocess

import pytest

from sloth.node_setup.prepare_operating_system import host_packages
from tests.unit.phases.driving import node


@pytest.mark.needs("perl")
def test_the_units_of_a_node_are_excluded_and_the_hosts_settings_stay():
    settings = host_packages(node("a-1"), {})[-1].content
    program = f"""use strict; our %nrconf = (override_rc => {{qr(^dbus) => 0}});
        {settings}
        my $table = $nrconf{{override_rc}};
        for my $unit (@ARGV) {{ print "$unit " if grep {{ "$unit.service" =~ /$_/ && !$table->{{$_}} }} keys %$table }}"""
    skipped = ["sloth-pod-network", "sloth-api-balancer", "sloth-backup", "k3s", "rke2-agent", "dbus"]
    done = subprocess.run(
        ["perl", "-e", program, *skipped, "haproxy", "k3s-exporter"], capture_output=True, text=True, check=True
    )
    assert done.stdout.split() == skipped
