"""The host of a site's single database is lost: sloth states the real loss, and the restore alone brings the site back."""

import re
import time
from datetime import datetime

import pytest

from tests.e2e.cluster import eventually
from tests.realistic_lab.three_servers import HOSTS, ThreeServers, three_servers

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs


class SingleDatabase(ThreeServers):
    """One control-plane host and two workers, without a bucket."""

    def write_spec(self, replicas=1):
        entry = self.describe_entry(replicas)
        del entry["values"]["bucket"], entry["values"]["env"]["BUCKET"]
        self.lab.write_spec(self.hosts, {}, addons=[entry])

    def _upload(self, name):
        self.writes.uploads[name] = time.time()


def test_the_restore_is_the_only_step():
    with three_servers(SingleDatabase, spares=()) as site:
        site.publish(replicas=1)
        site.lab.wait_for_first_backup()
        node = site.kubectl("get", "pod", "git-db-0", "-o", "jsonpath={.spec.nodeName}")
        with site.visit():
            time.sleep(90)
            site.lab.destroy_hosts(HOSTS[int(node[-1]) - 1])

        def check_status():
            assert "from before its node was found down" in site.laptop.type("sloth status", code=None)

        eventually(check_status, 600, every=30)
        said = site.laptop.type("sloth recover --yes", code=None)
        (command,) = re.findall(r"^next: (sloth volumes restore .*)$", said, re.MULTILINE)
        site.laptop.type(f"{command} --yes")
        eventually(lambda: site._write_row("afterwards"), 60, every=2)
        rows = site.writes.rows
        lost = [rows[name] for name in rows.keys() - site.read_rows()]
        print(f"lost {len(lost)} of {len(rows)} rows, from {time.strftime('%T', time.gmtime(min(lost, default=0)))} on")
        (stated,) = set(re.findall(r"every write up to (.*?) \(", said))
        assert all(at >= datetime.fromisoformat(stated.replace(" UTC", "Z")).timestamp() for at in lost)
