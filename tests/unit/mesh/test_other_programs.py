"""What programs that do not run in these tests need of the mesh's files."""

import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
TAILNET = ROOT / "sloth/mesh/tailscale/files/sloth-tailnet"


def test_no_rules_that_crash_the_nft_of_kube_proxy():
    """nft 1.0.6 crashes on these in any table if nft 1.1.3 wrote them (kubernetes/kubernetes issue 136786)."""
    crashing = re.compile(r"\btype (ipv[46]_addr|inet_service|inet_proto|ifname|mark)\b|\bv?map \{(?!.*\$_)")  # not Perl's
    folders = ("templates/mesh", "templates/cloud", "sloth/mesh", "sloth/node_setup")
    paths = [path for each in folders for path in (ROOT / each).rglob("*") if path.is_file() and path.suffix != ".pyc"]
    paths = [path for path in paths if path.suffix != ".pl" or "nft" in path.read_text()]
    assert TAILNET in paths
    assert [f"{path.name}: {found[0]}" for path in paths if (found := crashing.search(path.read_text()))] == []


@pytest.mark.parametrize(
    ("key", "passed"),
    [
        ("tskey-auth-a", "tskey-auth-a"),
        ("tskey-client-a", "tskey-client-a?ephemeral=false"),
        ("tskey-client-a?preauthorized=true", "tskey-client-a?preauthorized=true&ephemeral=false"),
        ("tskey-client-a?ephemeral=true", "tskey-client-a?ephemeral=true"),
        ("tskey-client-a?preauthorized=true&ephemeral=true", "tskey-client-a?preauthorized=true&ephemeral=true"),
    ],
)
def test_oauth_secret_makes_devices_that_outlast_an_outage(tmp_path, key, passed):
    """tailscale/tailscale, feature/oauthkey: without that attribute they are ephemeral."""
    (tmp_path / "settings").write_text("NAME=a SERVER=https://example.com TAGS=tag:a\n")
    text = TAILNET.read_text().replace("@FOLDER@", str(tmp_path)).replace("@STATE@", str(tmp_path))
    (tmp_path / "script").write_text(text.replace("@COMMAND@", "sh -c cat sh"))
    done = subprocess.run(["sh", tmp_path / "script", "login"], input=f"{key}\n", capture_output=True, text=True, check=True)
    assert done.stdout == passed
