"""Help, `list`, a spec as an argument, completion, and the answers to other tools' habits."""

import json
import re
import shlex
from pathlib import Path

import pytest
from typer._click.exceptions import UsageError
from typer.main import get_command
from typer.testing import CliRunner

from sloth.cli import other_tool_aliases
from sloth.cli.find_command_in_arguments import split_command_line
from sloth.cli.main import app
from sloth.cli.suggest_corrected_command import explain_usage_error
from sloth.config.describe_field import describe_field
from sloth.runtime.help_text import format_command_help
from tools.release.manual import list_commands

COVERS = (
    "sloth/cli/other_tool_aliases.py",
    "sloth/cli/find_command_in_arguments.py",
    "sloth/cli/suggest_corrected_command.py",
    "sloth/cli/help.py",
    "sloth/cli/root_command.py",
    "sloth/cli/main.py",
    "sloth/cli/lazy_groups.py",
    "sloth/cli/list_clusters.py",
    "sloth/cli/completion.py",
    "sloth/runtime/help_text.py",
    "sloth/model/cli_command_catalogue.py",
    "sloth/config/detect_spec_or_plan_file.py",
)

ROOT = get_command(app)
MISTAKES = """
create cluster -> up
create cluster --name other -> this directory has a spec; for another cluster, run `sloth init other` in a new directory
force-unlock 1234 -> unlock
create cluster --config a.yaml --name demo -> up --file a.yaml --cluster demo
down \u2013dry-run -> down --dry-run
status \u2013c demo -> status --cluster demo
addons enable ingress -> addons add traefik
create cluster --config kind.yaml -> init --from kind.yaml
cluster create demo --agents 2 -> help pools.count
apply -c sloth.yaml -> up --file sloth.yaml
up -c sloth.yaml -> up --file sloth.yaml
apply -f app.yaml -> kube apply -f app.yaml
up app.yaml -> kube apply -f app.yaml --dry-run=server
validate -f kind.yaml -> init --from kind.yaml
up a.yaml -f sloth.yaml -> up --file a.yaml --file sloth.yaml
up -d -> up
up demo -> up
destroy -auto-approve -> down
destroy -target=work-1 -> down --help
down other --yes --allow-data-loss -> down --cluster other
down --dryrun -> down --dry-run
-c other destory -> down --cluster other
delete cluster --name other -> down --cluster other
delete pod web -> kube delete pod web --dry-run=server
delete node work-1 -> nodes remove work-1 --dry-run
create secret generic db --from-literal=a=b -> kube create --help
-n shop get pods -> kube get pods -n shop
-f sloth.yaml kube delete -> kube --help
plan -out=a.json -> plan --out a.json
version -> --version
nodes -> nodes list
upgrade 1.37 -> upgrade plan --to 1.37
addon enable traefik -> addons add traefik
addons add traefik zzzz -> addons list
help destroy -> help down
xyzzy -> --help
"""


def test_help_is_short_and_all_has_the_rest(sloth, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    short = sloth("--help").stdout
    assert short == sloth("help").stdout
    assert len(short.splitlines()) <= 40 and max(map(len, short.splitlines())) <= 80
    assert set(ROOT.commands) <= set(re.findall(r"\w+", short))
    assert sorted(re.findall(r"^  ([a-z]+)  ", sloth("help", "--all").stdout, re.M)) == sorted(ROOT.commands)
    for name, command in list_commands(ROOT, ""):
        text = format_command_help(command, name.strip())
        assert max(map(len, text.splitlines())) <= 80
        assert not re.search("--lose-volumes|--target", text)


@pytest.mark.parametrize(
    ("topic", "same"),
    [
        ("nodes add", "nodes add --help"),
        ("addons install", "addons add --help"),
        ("ui users", "ui users --help"),
        ("kube get", "kube get --help"),
        ("state/locked", "explain state/locked"),
        ("pools count", "explain pools.count"),
        ("ssh", "ssh --help"),
        ("local", "providers show local"),
    ],
)
def test_help_takes_every_kind_of_word(sloth, topic, same):
    assert sloth("help", *topic.split()).stdout == sloth(*same.split()).stdout != ""


def test_idle_options_are_hidden_and_accepted(sloth):
    assert "--cluster" not in sloth("explain", "--help").stdout
    assert sloth("explain", "pools", "--cluster", "demo").exit_code == 0


@pytest.mark.parametrize(
    "line", ["-f a.yaml -o json config show", "-fa.yaml config --json show", "--file=a.yaml -ojson config show"]
)
def test_common_options_may_come_first(world, sloth, line):
    world.spec.rename("a.yaml")
    assert json.loads(sloth(*line.split()).stdout)["data"]["metadata"]["name"] == "demo"


def test_mistakes_get_one_harmless_step(world, envelope):
    Path("kind.yaml").write_text("kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n")
    Path("app.yaml").write_text("apiVersion: v1\nkind: Service\n---\napiVersion: v1\nkind: Pod\n")
    Path("a.yaml").write_text(world.spec.read_text())
    wanted = dict(line.split(" -> ") for line in MISTAKES.strip().splitlines())
    hints = {}
    for typed in wanted:
        code, document = envelope(*shlex.split(typed))
        [error] = document["errors"]
        assert code == (10 if error["code"] == "config/invalid" else 2)
        hints[typed] = error["hint"].removeprefix("sloth ").replace(" --output json", "")
    assert hints == wanted
    assert world.machines.survey() == []


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("up -f prod.yaml", "`prod.yml`?"),
        ("up prod.yaml", "`prod.yml`?"),
        ("down -f prod", "`prod.yml`?"),
        ("down -f prod2.yml", "correct the path"),
        ("validate --file=~/prod.yml", "/prod.yml`?"),
        ("up -f http://127.0.0.1/sloth.yaml", "download the file"),
        ("create cluster --config prod.yml --name dev", "`metadata.name` to dev"),
        ("start -d docker -p dev", "sloth init dev"),
        ("start -p old", "sloth start --cluster old"),
    ],
)
def test_hint_fits_the_files_that_exist(world, envelope, monkeypatch, line, hint):
    monkeypatch.setenv("HOME", str(Path.cwd()))
    world.spec.rename("prod.yml")
    without_spec = world.state.folder.with_name("old")
    without_spec.mkdir(parents=True)
    (without_spec / "record.sloth").write_text("noise")
    assert hint in envelope(*line.split())[1]["errors"][0]["hint"]


@pytest.mark.parametrize(
    ("pasted", "hint"),
    [
        ("${NAME}", "expands no variables"),
        ("\u201cdemo\u201d", "curly quotes"),
        ("my\u2013demo", "typographic dash"),
        ("demo\ncloud_token: abcdefgh", "environment variables"),
    ],
)
def test_pasted_text_gets_its_remedy(world, envelope, pasted, hint):
    world.spec.write_text(f"metadata:\n  name: {pasted}\nspec:{world.spec.read_text().partition('spec:')[2]}")
    assert hint in envelope("validate")[1]["errors"][0]["hint"]


def test_dry_run_of_a_hint_stays_an_option():
    error = explain_usage_error(ROOT, ["delete", "pod", "--", "web"], UsageError("no such command"))
    assert error.hint == "sloth kube delete pod --dry-run=server -- web"


def test_habits_lead_to_commands_and_fields():
    for ours in set(other_tool_aliases.COMMANDS.values()):
        assert ours.startswith("--") or not split_command_line(ROOT, ours.split()).is_group
    assert all(describe_field(path)["description"] for path in set(other_tool_aliases.FIELDS.values()))


def test_content_tells_spec_from_plan(world, sloth, envelope):
    assert sloth("plan", "sloth.yaml", "--out", "saved.yaml").exit_code == 0
    Path("cut.yaml").write_text(Path("saved.yaml").read_text()[:200])
    assert envelope("up", "cut.yaml")[1]["errors"][0]["code"] == "plan/unreadable"
    assert sloth("up", "saved.yaml").exit_code == 0
    Path("plan.json").write_text(world.spec.read_text(), encoding="utf-16")
    world.spec.unlink()
    assert [sloth(verb, "plan.json").exit_code for verb in ("validate", "up")] == [0, 0]


def test_list_shows_a_cluster_beside_a_damaged_one(world, sloth, envelope):
    assert envelope("list")[1]["data"] == {"clusters": []}
    sloth("up")
    damaged = world.state.folder.with_name("broken")
    damaged.mkdir()
    (damaged / "record.sloth").write_text("noise")
    record = world.state.load()
    broken, demo = envelope("list")[1]["data"]["clusters"]
    assert broken["error"].startswith("state/") and broken["nodes"] is None
    assert demo["folder"] == str(world.spec.parent)
    row = ["demo", str(len(record.leases)), record.kubernetes_version, record.leases[0].provider]
    assert sloth("list").stdout.splitlines()[2].split()[:4] == row


def test_names_are_completed(world, sloth):
    def complete(line):
        env = {"_SLOTH_COMPLETE": "complete_bash", "COMP_WORDS": f"sloth {line}", "COMP_CWORD": str(line.count(" ") + 1)}
        done = sloth(env=env)
        assert (done.exit_code, done.stderr) == (0, "")
        return done.stdout.split()

    assert "work-1" in complete("ssh ")
    sloth("up")
    for line, name in {
        "-c ": "demo", "status --cluster d": "demo", "kube get pods --cluster ": "demo", "-c demo nodes drain ": "work-1",
        "up --target ": "work-1", "nodes add ": "work", "addons install tr": "traefik", "init --template ": "ci",
        "providers show l": "local", "help nodes a": "add", "heal": "health", "up --lose": "--lose-volumes",
    }.items():  # fmt: skip
        assert name in complete(line), line
    for broken in ("{", "[]", "spec: {pools: 3}", "spec: {pools: [{name: $(id)}, 4]}"):
        world.spec.write_text(broken)
        assert complete("nodes add ") == []


def test_unknown_addon_lists_the_names_once(world, sloth):
    world.spec.write_text(f"{world.spec.read_text()}  addons: [zzzz]\n")
    assert sloth("validate").output.count("traefik") == 1


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_prints_the_script(shell):
    done = CliRunner().invoke(app, ["completion", shell])
    assert done.exit_code == 0 and f"_SLOTH_COMPLETE=complete_{shell}" in done.stdout
