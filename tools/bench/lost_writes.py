"""How many seconds of writes a database of the template `postgres` loses with its only server."""

from __future__ import annotations

import os
import statistics
import time

from tests.e2e.postgres_image import write_official_archive
from tests.realistic_lab.lab import realistic_lab
from tests.realistic_lab.orders import ENTRY, Orders

_WATCHED = 200  # seconds


def run() -> dict[str, object]:
    """Watch what the bucket lacks, then delete the server late in a cycle, and restore it."""
    with realistic_lab(("server", "spare")) as lab:
        lab.offer_image(write_official_archive(lab.folder), ("server", "spare"))
        lab.write_spec(["server"], {}, addons=[ENTRY])
        lab.laptop.type("sloth up --yes")
        orders = Orders(lab)
        orders.start_writing()
        lab.run_scheduled_backup()
        orders.wait_for_batch()
        lacking = []
        end = time.monotonic() + _WATCHED
        while time.monotonic() < end:
            lacking.append(time.time() - orders.list_batch_times()[-1])
            time.sleep(0.5)
        orders.wait_for_batch()
        time.sleep(22)
        killed = time.time()
        lab.destroy_hosts("server")
        lab.write_spec(["spare"], {}, addons=[ENTRY])
        lab.laptop.type("sloth backup restore --yes")
        figures = {"median": statistics.median(lacking), "worst": max(lacking), "lost": killed - orders.read_last_write()}
        return {"lost-writes": {**figures, "load": os.getloadavg()[1]}}
