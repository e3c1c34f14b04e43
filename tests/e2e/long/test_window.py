"""The window on the one server of the guide: a failed apt leaves the site up, and the next window updates and reboots."""

import json
import threading
import time
from contextlib import contextmanager
from functools import partial

import pytest

from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE
from tests.e2e.cluster import eventually
from tests.e2e.long.test_site_health import server  # noqa: F401
from tests.lab.apt_archive import Archive
from tests.realistic_lab.network import run

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
BOOT = "cut -d' ' -f22 /proc/1/stat"
ROUTE = """printf '[Service]\\nExecStart=ip route replace %s\\n[Install]\\nWantedBy=basic.target\\n' "$(ip route show default)" \\
  >/etc/systemd/system/route.service && systemctl enable -q route"""


@contextmanager
def visited(host):
    """Yield a list that gets the times at which the site did not respond with 200."""
    ended, failed = threading.Event(), []

    def visit():
        while not ended.wait(0.5):
            if host.request(options="--max-time 5", code=None) != "200":
                failed.append(time.monotonic())

    visitor = threading.Thread(target=visit)
    visitor.start()
    try:
        yield failed
    finally:
        ended.set()
        visitor.join()


def measure_reboot(host, order):
    """Return the seconds from the first failed request to the last. No maintenance run helps the site back."""
    boot = host.lab.inside("server", BOOT)

    def check_boot():
        assert host.lab.inside("server", BOOT) != boot

    with visited(host) as failed:
        order()
        eventually(check_boot, 300, every=2)
        host.wait_for_status("200")
        time.sleep(20)  # a site that falls over again counts too
        host.wait_for_status("200")
    return round(failed[-1] - failed[0] + 1)


def test_apt_fails_and_the_next_window_updates(server, capsys):  # noqa: F811
    inside = partial(server.lab.inside, "server")
    run("docker", "update", "--restart=always", server.lab.containers["server"])  # else a reboot switches it off
    inside(f'[ -z "$(ip route show default)" ] || {{ {ROUTE}; }}')
    archive = Archive(inside)
    archive.outdate("lab-ssl", postinst="[ ! -e /etc/lab-broken ] || exit 1; touch /run/reboot-required")
    inside("touch /etc/lab-broken")
    server.deploy()  # two pods of Miniflux would both migrate the empty database
    window = {"window": time.strftime("%-M %-H * * *", time.gmtime()), "updates": ["os"]}
    server.deploy(replicas=2, maintenance=window)
    pods = server.kubectl("get", "pods", "-o", "jsonpath={..metadata.uid}")
    with visited(server) as failed:
        (line,) = server.maintain(3)
    assert "Could not update the hosts" in line and "cordoned" not in line
    assert not failed and server.kubectl("get", "pods", "-o", "jsonpath={..metadata.uid}") == pods
    assert server.lab.kubectl("get", "nodes", "-o", "name", "--field-selector", "spec.unschedulable=true") == ""

    inside("rm /etc/lab-broken")
    state = json.loads(inside(f"cat {MAINTENANCE_STATE_FILE}"))
    inside(
        f"cat >{MAINTENANCE_STATE_FILE}", json.dumps({**state, "window": 0, "serial": state["serial"] + 1}) + "\n"
    )  # a week passes
    told = []
    in_window = measure_reboot(server, lambda: told.extend(server.maintain(1)))
    assert len(told) == 1 and "reboots now" in told[0] and "news" in told[0], told
    assert archive.version("lab-ssl") == "installed 2"
    assert ["(rebooted)" in line for line in server.maintain(2)] == [True]
    by_hand = measure_reboot(
        server, lambda: inside("systemd-run --on-active=1s --timer-property=AccuracySec=1s systemctl reboot")
    )
    with capsys.disabled():
        print(f"seconds without a response: {in_window} in the window, {by_hand} for a plain reboot")
