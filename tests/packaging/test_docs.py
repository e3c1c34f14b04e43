"""What the pages say is so: links lead somewhere, commands and names exist, tables equal the code."""

import pkgutil
import re
import subprocess
import tomllib
from functools import cache
from itertools import takewhile
from pathlib import Path
from textwrap import dedent

import pytest

from sloth import errors
from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import find
from sloth.config.validate_spec import build_published_schema
from tests.contract.test_error_codes import ENTRY, FAMILIES
from tests.runner.suites import SUITES

COVERS = ("docs", "README.md", "CONTRIBUTING.md", "Makefile")

ROOT = Path(__file__).resolve().parents[2]
PAGES = sorted(
    [
        *(ROOT / name for name in ("README.md", "CONTRIBUTING.md")),
        *(ROOT / "docs").rglob("*.md"),
        *(path for kind in ("providers", "distributions", "addons") for path in (ROOT / kind).glob("*/README.md")),
    ]
)
LINK = re.compile(r"!?\[[^\]]*\]\(([^)\s]+)\)")
FENCE = re.compile(r"^ *[`~]{3}[a-z]*\n(.*?)^ *[`~]{3}$", re.M | re.S)  # indented in a list
SPAN = re.compile(r"(?<!`)`([^`\n]+)`(?!`)")
TOP = ("sloth", "providers", "distributions", "addons", "templates", "tests", "tools", "docs", "integrations", "requirements")
PLACEHOLDER = re.compile(r"\b(?!README)[A-Z]{3,}\b|cirrus")  # cirrus is the cloud that write-a-cloud.md invents
CODES = set(ENTRY.findall((ROOT / "docs/reference/errors.md").read_text()))


def named(path):
    return str(path.relative_to(ROOT))


def prose(path):
    """A page without its code, in which nothing is a link."""
    return SPAN.sub("", FENCE.sub("", path.read_text()))


def anchors(path):
    """Anchors of a page's headings, as Markdown renderers make them."""
    headings = re.findall(r"^#+ (.+)$", FENCE.sub("", path.read_text()), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def find_blocks(text):
    """Return the code blocks, without the indentation of a list around them."""
    return [dedent(block) for block in FENCE.findall(text)]


def code(path):
    """Every line of code of a page: of its blocks and its spans."""
    text = path.read_text()
    blocks = find_blocks(text)
    return [line for block in blocks for line in block.splitlines()] + SPAN.findall(FENCE.sub("", text))


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_relative_links_lead_somewhere(page):
    broken = []
    for link in LINK.findall(prose(page)):
        if re.match(r"[a-z]+:", link):
            continue
        target, _, anchor = link.partition("#")
        path = (page.parent / target).resolve() if target else page
        if not path.exists() or (anchor and anchor not in anchors(path)):
            broken.append(link)
    assert broken == []


def test_every_page_of_docs_is_linked():
    """From README or from another page; a link to its folder counts."""
    linked = set()
    for page in PAGES:
        for link in LINK.findall(prose(page)):
            path = (page.parent / link.partition("#")[0]).resolve()
            linked |= {path} if path.is_file() else set(path.glob("*.md")) if path.is_dir() and path != page.parent else set()
    assert [named(path) for path in (ROOT / "docs").rglob("*.md") if path not in linked] == []


@pytest.mark.parametrize(
    ("index", "folder"),
    [
        ("docs/README.md", "docs/guide"),
        ("docs/reference/README.md", "docs/reference"),
        ("docs/decisions/README.md", "docs/decisions"),
    ],
)
def test_indexes_list_every_page(index, folder):
    page = ROOT / index
    listed = {page, *(page.parent / link for link in LINK.findall(prose(page)))}
    assert [named(path) for path in (ROOT / folder).glob("*.md") if path not in listed] == []


def test_guides_use_the_words_of_the_field():
    """See docs/decisions/0092-screens.md. DNS records, a token's claims and the verbs are other words."""
    old_words = re.compile(
        r"\b((the|cluster's) record|(a|each|new) claims?|(a|the) place(?! of)|authorit(y|ies)"
        r"|living nodes?|stray folders?|lineage|the (Pulumi )?engine)\b",
        re.I,
    )
    guides = [ROOT / name for name in ("README.md", "docs/README.md", "docs/quick-start.md", "docs/install.md")]
    guides += [*ROOT.glob("docs/guide/*.md"), *ROOT.glob("docs/clouds/*.md")]
    found = []
    for page in guides:
        words = re.sub(r"\]\(\S+?\)|[\[*]", "", prose(page)).split()  # without emphasis and the targets of links
        found += [f"{named(page)}: {match[0]}" for match in old_words.finditer(" ".join(words))]
    assert found == []


@cache
def command():
    from typer.main import get_command

    from sloth.cli.main import app

    return get_command(app)


def options(verb):
    return {name for parameter in verb.params for name in (*parameter.opts, *parameter.secondary_opts)} | {"--help", "-h"}


def wrong(line):
    """What of a `sloth …` command line does not exist; nothing if all of it does."""
    words = re.split(r"[#|>;,…]| — ", line)[0].split()[1:]
    if words[:1] == ["kube"]:
        return wrong_kube(words[1:])
    found, group = command(), ""
    while words and hasattr(found, "commands") and not words[0].startswith(("-", "…")):
        if words[0] not in found.commands:
            return f"no verb `{group}{words[0]}`"
        group += f"{words[0]} "
        found = found.commands[words.pop(0)]
    return missing(group.strip(), words, options(found))


def wrong_kube(words):
    """The same of what stands behind `sloth kube`."""
    name, rest = find(words)
    if name == "with":
        rest = list(takewhile(lambda word: word not in ("kubectl", "helm", "k9s", "sh", "velero"), rest))
    if name in VERBS:
        return missing(f"kube {name}", rest, Parser(VERBS[name]).options)
    unknown = [word for word in rest if not word.startswith(("-", "…"))]
    return f"no verb `{' '.join(['kube', *name.split(), unknown[0]])}`" if unknown else ""


def missing(verb, words, known):
    """The options that a verb does not have."""
    words = words[: words.index("--")] if "--" in words else words
    found = [word for word in words if re.match(r"--?[a-z]", word) and not _known(word.split("=")[0].rstrip("."), known)]
    return f"`{verb}` has no {', '.join(found)}" if found and found != ["--install-completion"] else ""


def _known(word, options):
    """Short options may stand together: `-it`."""
    together = re.fullmatch(r"-[a-z]{2,}", word)
    return word in options or bool(together and {f"-{letter}" for letter in word[1:]} <= options)


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_commands_exist(page):
    commands = [line.strip().removeprefix("$ ") for line in code(page)]
    found = {line: wrong(line) for line in commands if re.match(r"sloth( [a-z-]|$)", line) and "create|serve" not in line}
    assert {line: what for line, what in found.items() if what} == {}


def test_wrong_commands_are_noticed():
    assert wrong("sloth upp") == "no verb `upp`"
    assert wrong("sloth mirror make --bind 1.2.3.4") == "no verb `mirror make`"
    assert wrong("sloth kube frobnicate") == "no verb `kube frobnicate`"
    assert wrong("sloth kube exec -ix pod") == "`kube exec` has no -ix"
    assert wrong("sloth up --yess") == "`up` has no --yess"
    assert wrong("sloth ssh work-1 -- ls --color") == wrong("sloth mirror create --from-source   # once") == ""


def test_blocks_in_lists_are_found():
    text = "1. Write:\n\n   ```yaml\n   spec:\n     pools: []\n   ```\n\n```\nsloth up\n```\n"
    assert find_blocks(text) == ["spec:\n  pools: []\n", "sloth up\n"]


def subclasses(kind):
    return [kind, *(each for child in kind.__subclasses__() for each in subclasses(child))]


def test_exit_codes_are_those_of_the_code():
    rows = dict(re.findall(r"^\| (\d+) \| (.+?) \|$", (ROOT / "docs/reference/exit-codes.md").read_text(), re.M))
    kinds = [
        kind for kind in subclasses(errors.SlothError) if kind.__module__ == "sloth.errors" and kind is not errors.SlothError
    ]
    news = {"0", "1", "3", "4", "5"}  # 1: no; 3: there is something to do; 4 and 5: what was looked at is not well, or not known
    assert set(rows) == {*news, *(str(kind.exit) for kind in kinds)}


def assert_exist(pattern, exists):
    """Assert `exists(name)` for each name in backticks that the pattern's group finds."""
    missing = {f"{named(page)}: {name}" for page in PAGES for name in _find(pattern, page) if not exists(name)}
    assert not missing, "\n".join(sorted(missing))


def _find(pattern, page):
    return [match[1] for span in _read_spans(page) for match in re.finditer(pattern, span)]


@cache
def _read_spans(page):
    return SPAN.findall(FENCE.sub("", page.read_text()))


@cache
def list_files():
    """Also new files, but nothing that a build left behind."""
    listed = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    return [name for name in listed.splitlines() if (ROOT / name).is_file()]


@cache
def read_code():
    names = [name for name in list_files() if not name.endswith((".md", ".png", ".json")) and "/golden/" not in name]
    return "\n".join((ROOT / name).read_text(errors="replace") for name in names)


def test_paths_from_the_root_exist():
    def exists(path):
        is_name = path in CODES or any(path == suite.name for suite in SUITES)
        return is_name or any(ROOT.glob(PLACEHOLDER.sub("*", path).rstrip("/")))

    assert_exist(rf"^((?:{'|'.join(TOP)})/[\w./*-]*)$", exists)


def test_partial_paths_of_python_files_exist():
    def exists(path):
        return PLACEHOLDER.search(path) or any(f"/{name}".endswith(f"/{path}") for name in list_files())

    assert_exist(r"^(\w[\w/]*\.py)$", exists)


def test_named_tests_exist():
    assert_exist(r"^(test_\w+)…?$", lambda name: f"def {name}" in read_code())


def test_python_names_can_be_imported():
    def exists(name):
        try:
            return name.endswith(".NAME") or pkgutil.resolve_name(name) is not None
        except (ImportError, AttributeError):
            return False

    files = "yaml|yml|lock|d|path|dev|schema|sloth|agents"  # a file, a setting of the editor, a group of entry points
    assert_exist(rf"^(sloth\.(?!(?:{files})\b)\w+(?:\.\w+)*)(?:\(.*)?$", exists)


def test_modules_to_run_exist():
    def exists(name):
        path = ROOT / name.replace(".", "/")
        return path.with_suffix(".py").exists() or (path / "__main__.py").exists()

    assert_exist(r"python -m ((?:tests|tools)[\w.]+)", exists)


def test_variables_are_in_the_code():
    known = set(re.findall(r"SLOTH_[A-Z0-9_]+", read_code()))
    assert_exist(r"\b(SLOTH_[A-Z0-9_]+)", lambda name: name in known)


def test_make_targets_exist():
    rules = re.findall(r"^(?:GROUPS := )?([a-z][\w -]*)(?::|$)", (ROOT / "Makefile").read_text(), re.M)
    targets = {word for rule in rules for word in rule.split()}
    assert_exist(r"^make ([a-z][a-z0-9 -]*)", lambda words: set(words.split()) <= targets)


def test_error_codes_exist():
    def exists(code):
        return code in {*CODES, *(suite.name for suite in SUITES)} or (ROOT / code).exists() or (ROOT / "sloth" / code).exists()

    assert_exist(rf"^((?:{'|'.join(FAMILIES)})/[a-z0-9-]+)$", exists)


def test_spec_fields_exist():
    spec = build_published_schema()["properties"]["spec"]

    def exists(field):
        node = spec
        for key in field.split("."):
            if key.isupper() or "properties" not in node:  # a placeholder, or a free map
                return True
            if key not in node["properties"]:
                return False
            node = node["properties"][key]
        return True

    # Kubernetes' objects have a `spec` too, with other fields.
    assert_exist(rf"^spec\.((?:{'|'.join(spec['properties'])})(?:\.\w+)+)", exists)


def test_tiers_match_import_contract():
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"]
    layers = next(contract["layers"] for contract in contracts if contract["type"] == "layers")
    enforced = {name: tier for tier, layer in enumerate(layers, 1) for name in re.findall(r"sloth\.(\w+)", layer)}
    rows = re.findall(r"^\| (\d+) \| (.+?) \|", (ROOT / "docs/contributing/code-map.md").read_text(), re.M)
    assert {name: int(tier) for tier, folders in rows for name in re.findall(r"`sloth/(\w+)", folders)} == enforced
