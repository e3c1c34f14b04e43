"""Command lines that select a cluster in the wrong way."""

import json
import re
import shlex

import pytest

COVERS = (
    "sloth/runtime/load_spec_and_state.py",
    "sloth/runtime/cli_command.py",
    "sloth/cli/forwarded_arguments.py",
    "sloth/runtime/detect_misread_options.py",
)

WIDE = {"COLUMNS": "200"}


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("status demo", "--cluster demo"),
        ("backup list demo", "--cluster demo"),
        ("status prod.yaml", "--file prod.yaml"),
        ("status --cluster demo more", ""),
        ("status --cluster=demo more", ""),
        ("status more -c demo", ""),
        ("status -f sloth.yaml more", ""),
        ("status one two", ""),
        ("status --env prod more", ""),
        ("status -- --cluster", ""),
        ("scan --context demo more", ""),
        ("ui demo", "--cluster demo"),
        ("ui --cluster demo more", ""),
        ("backup verify one two", ""),
        ("plan demo", "--cluster demo"),
        ("config show demo", "--cluster demo"),
        ("providers list demo", ""),
    ],
)
def test_extra_argument_gets_advice_only_if_it_helps(sloth, line, advice):
    done = sloth("--json", *line.split())
    document = json.loads(done.stdout)
    assert done.exit_code == 2
    assert document["errors"][0]["hint"].removesuffix(" --json").endswith(advice or "--help")


def test_unknown_cluster_leads_to_the_list_of_clusters(world, envelope):
    assert envelope("backup", "list", "--cluster", "shop")[1]["errors"][0]["hint"] == "sloth state list"
    assert envelope("state", "list")[0] == 0


def test_named_cluster_without_spec_is_not_sent_to_init(world, envelope):
    world.spec.unlink()
    assert "--file with the spec of shop" in envelope("validate", "--cluster", "shop")[1]["errors"][0]["hint"]


@pytest.mark.parametrize("line", ["up", "plan", "validate", "nodes add work", "nodes replace work-1 -y", "backup restore -y"])
def test_spec_of_another_cluster_is_refused(world, envelope, line):
    code, document = envelope(*line.split(), "--cluster", "shop")
    assert (code, document["errors"][0]["code"]) == (2, "usage/other-cluster")
    assert world.machines.survey() == []


def test_next_commands_keep_the_options(world, sloth, tmp_path):
    world.spec.rename("prod.yaml")
    options = ["-f", "prod.yaml", "--state-dir", str(tmp_path / "other"), "--cluster", "demo"]
    done = sloth("plan", "--out", "my plan", *options, env=WIDE)
    for command in ("up", "kubeconfig"):
        words = shlex.split(re.search(r"^next: sloth (.*)", done.stdout, re.M)[1])
        assert words[0] == command and set(options) <= set(words)
        done = sloth(*words)
        assert done.exit_code == 0, done.output


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("app psql shop -c 'select 1'", "app psql shop -- -c 'select 1'"),
        ("app psql shop -At -c 'select 1' --env test", "app psql shop --env test -- -At -c 'select 1'"),
        ("app psql -f dump.sql", "app psql -- -f dump.sql"),
        ("app exec -it shop -- sh", "app exec shop -- sh"),
        ("app exec -it shop sh", "app exec shop -- sh"),
        ("app exec ls -l", "app exec -- ls -l"),
        ("app run shop python -c 'print(1)'", "app run shop -- python -c 'print(1)'"),
        ("ssh cp-1 ls -l -c prod", "ssh cp-1 --cluster prod -- ls -l"),
        ("nodes exec ls -l --pool work", "nodes exec --pool work -- ls -l"),
        ("nodes exec uptime --pol work", "nodes exec uptime --pool work"),
        ("nodes exec --node work-1 grep -v x /etc/hosts", "nodes exec --node work-1 -- grep -v x /etc/hosts"),
        ("app rollback shop 1", "app rollback shop --to 1 --dry-run"),
        ("app rollback 1", "app rollback --to 1 --dry-run"),
        ("addons rollback shop 1", "addons rollback shop --to 1 --dry-run"),
        ("backup restore --at latest", "volumes restore --help"),
    ],
)
def test_mistake_in_a_newer_command_names_what_to_type(world, sloth, line, hint):
    world.spec.write_text(world.spec.read_text() + "  addons: [{name: shop, use: app, values: {image: 'shop:1'}}]\n")
    done = sloth(*shlex.split(line))
    assert (done.exit_code, f"next: sloth {hint}\n" in done.stderr) == (2, True), done.output
    assert sloth("validate").exit_code == 0


@pytest.mark.parametrize(
    ("fields", "hint"),
    [
        ("    - {name: more, role: worker, provider: local, autoscale: true}", "`autoscale: {min: 0, max: 10}`"),
        ("  addons: [{name: shop, use: app, values: {image: 'shop:1', env: [A=b]}}]", "`env: {LOG_LEVEL: info}`"),
        ("  addons: [{name: api, values: {image: 'shop:1'}}]", "add `use: app` to this entry"),
        ("  addons: [{name: shop, use: app, image: 'shop:1'}]", "move it below `values`"),
    ],
)
def test_mistake_in_the_spec_names_what_to_write(world, sloth, fields, hint):
    world.spec.write_text(f"{world.spec.read_text()}{fields}\n")
    done = sloth("validate")
    assert (done.exit_code, hint in done.stderr) == (10, True), done.output
