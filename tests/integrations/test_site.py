"""The documentation site, built by the real MkDocs. tests/packaging/test_docs.py checks the commands of the same pages."""

import hashlib
import os
import re
import shutil
import subprocess
import sys
from urllib.parse import unquote

import pytest

from tests.packaging.test_docs import PAGES, ROOT
from tests.tools import cache

PINS = ROOT / "integrations/site/requirements.txt"


def build(tree, site):
    def install(folder):
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
        subprocess.run([folder / "bin/pip", "install", "--quiet", "--require-hashes", "-r", PINS], check=True)

    mkdocs = cache(f"mkdocs-{hashlib.sha256(PINS.read_bytes()).hexdigest()[:12]}", install) / "bin/mkdocs"
    env = {**os.environ, "SLOTH_PYTHON": sys.executable}
    return subprocess.run([mkdocs, "build", "--site-dir", site], cwd=tree, env=env, capture_output=True, text=True, check=False)


def test_every_page_is_published_and_every_link_leads_somewhere(tmp_path):
    done = build(ROOT, tmp_path)
    assert done.returncode == 0, done.stderr
    for page in PAGES:
        built = tmp_path / str(page.relative_to(ROOT).with_suffix(".html")).replace("README", "index")
        html = built.read_text()
        links = set(re.findall(r'<\w[^<>]* (?:href|src)="(?![a-z]+:)([^"#]+)', html))
        assert [link for link in links if not (built.parent / unquote(link)).exists()] == [], page
        assert not re.search(r'<(script|link|img)[^>]+"https?:', html), f"{page} loads something from another host"
        assert not re.search(r"^\|[-| ]+\|$", re.sub(r"(?s)<pre.*?</pre>", "", html), re.M), f"{page}: a table is shown as text"
    commands = (tmp_path / "docs/reference/commands.html").read_text()
    assert 'id="sloth-backup-create"' in commands and 'id="sloth-kube-rollout-status"' in commands
    assert "<code>accessLog</code>" in (tmp_path / "addons/traefik/index.html").read_text()


@pytest.fixture
def tree(tmp_path):
    for name in ("README.md", "docs/README.md", "docs/new/page.md", "addons/new/README.md"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("# Title\n")
    shutil.copy(ROOT / "mkdocs.yml", tmp_path)
    shutil.copytree(PINS.parent, tmp_path / "integrations/site")
    return tmp_path


def test_new_pages_enter_the_navigation_by_themselves(tree):
    assert build(tree, tree / "site").returncode == 0
    home = (tree / "site/index.html").read_text()
    assert 'href="docs/new/page.html"' in home and 'href="addons/new/index.html"' in home


@pytest.mark.parametrize("link", ["gone.md", "docs/gone/", "docs/new/page.md#gone"])
def test_a_broken_link_fails_the_build(tree, link):
    (tree / "README.md").write_text(f"[text]({link})\n")
    done = build(tree, tree / "site")
    assert done.returncode == 1 and link in done.stderr
