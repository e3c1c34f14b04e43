"""The page of stable imports lists exactly the modules that the compatibility tests protect."""

import re

from tests.compat.conftest import RELEASES, released
from tests.packaging.test_docs import ROOT

UNRELEASED = {"sloth.fleet", "sloth.micro"}  # until the samples of the next release have them
UNRELEASED |= {f"sloth.micro.{name}" for name in ("app", "brokers", "client", "events", "registries", "testing", "tracing")}
UNRELEASED |= {f"sloth.kube.workloads.{name}" for name in ("deleting", "drain_rules", "log_lines", "triage")}


def test_page_lists_protected_modules():
    protected = {name.rpartition(".")[0] for release in RELEASES for name in released(release, "names")}
    assert set(re.findall(r"`(sloth\.[\w.]+)`", (ROOT / "docs/reference/python.md").read_text())) == protected | UNRELEASED
