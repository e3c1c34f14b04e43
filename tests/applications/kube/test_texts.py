"""What `$`, quotes and line breaks mean in an application's texts, and the limits of its variables."""

import json
import subprocess

import pytest
from typer.testing import CliRunner

from sloth.applications.command_splitting import convert_for_app_run, split_command
from sloth.cli.main import app as command_line
from sloth.errors import ConfigError
from sloth.files.env_file import read_secret_file
from sloth.manifests.render_template_addon import read_template_source
from sloth.model.spec import AddonSpec
from tests.applications.kube.containers import render_containers, start

COVERS = (
    "sloth/files/env_file.py",
    "sloth/files/expand_dollar_variables.py",
    "sloth/runtime/check_addon_files.py",
    "sloth/config/rules/applications.py",
    "sloth/manifests/render_template_addon.py",
)

SECRETS = {"KEY": "plum$(PORT)$$71", "PHRASE": "two words", "EMPTY": "", "BOTH": "secret"}
BASE = {"port": 80, "database": "postgres", "envFile": "a.env"}
ENV = {"OPTIONS": "-a -b", "BOTH": "public", "PASSWORD": {"database": "password"}}
HEAD = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: prod}
spec:
  pools: [{name: node, role: control-plane}]
  addons:
"""


@pytest.fixture
def sloth(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(entries, *words, env_file="KEY=plum-Harbour-71\n"):
        (tmp_path / "a.env").write_text(env_file)
        (tmp_path / "sloth.yaml").write_text(
            HEAD + "".join(f"  - {json.dumps(entry, indent=4)[:-1]}    }}\n" for entry in entries)
        )
        return CliRunner().invoke(command_line, words or ["validate"], env={"COLUMNS": "500"})

    return run


def app(name="shop", **values):
    return {"name": name, "use": "app", "namespace": "shop", "values": {"image": "shop:1", **values}}


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("${KEY}", SECRETS["KEY"]),
        ("$$$KEY/$PORT", f"${SECRETS['KEY']}/80"),
        ("$${KEY} $$(KEY) $(KEY) 5$ $1", "${KEY} $(KEY) $(KEY) 5$ $1"),
        ("${UNSET:-${EMPTY:-a}}${EMPTY-b}${KEY:+c}${UNSET+d}", "ac"),
        ("postgres://a:${PASSWORD}@db ${DATABASE_URL:?}", "postgres://a:db-password@db db-url"),
    ],
)
def test_one_rule_holds_for_every_text_and_no_pod_spec_has_a_secret(text, wanted):
    values = BASE | {"env": ENV | {"A": text}, "entrypoint": [text], "command": [text], "migrate": f"'{text}'"}
    values |= {
        "workers": {"a": {"command": [text], "env": {"A": text}}},
        "jobs": {"b": {"schedule": "@daily", "command": [text]}},
    }
    containers = render_containers(values, SECRETS)
    assert len(containers) == 4 and "plum" not in json.dumps(containers)
    for container in containers.values():
        variables, words = start(container, SECRETS)
        assert [variables["A"], *words] == [wanted] * 3


def test_variable_may_repeat_a_secret_and_a_worker_has_its_own_values():
    env = {"KEY": "${KEY}", "URL": "${KEY}@${HOST}", "HOST": "a", "PHRASE": "${PHRASE}!"}
    containers = render_containers({"env": env, "workers": {"b": {"command": "run", "env": {"HOST": "b"}}}}, SECRETS)
    site, worker = (start(each, SECRETS)[0] for each in containers.values())
    assert (site["KEY"], site["PHRASE"]) == (SECRETS["KEY"], "two words!")
    assert (site["URL"], worker["URL"]) == (f"{SECRETS['KEY']}@a", f"{SECRETS['KEY']}@b")


@pytest.mark.parametrize(
    ("line", "wanted"),
    [
        ("run\n  --keep yes\n--password a\n  /data\n", ["run", "--keep", "yes", "--password", "a", "/data"]),
        ("--rule 'a && b > *' \"c|d\" \\* pa$$word", ["--rule", "a && b > *", "c|d", "*", "pa$word"]),
        ('run $OPTIONS "$OPTIONS" "${PHRASE}" $EMPTY -p $PORT', ["run", "-a", "-b", "-a -b", "two words", "-p", "80"]),
        ('sh -c "a $$HOME &&\nb"', ["sh", "-c", "a $HOME &&\nb"]),
        ('a "$KEY" \\\n  --b && c $$HOME 2>&-', ["sh", "-ec", 'a "$KEY" \\\n  --b && c $HOME 2>&-']),
        ("run -j $(nproc)", ["sh", "-ec", "exec run -j $(nproc)"]),
    ],
)
def test_line_gets_a_shell_only_for_what_a_shell_would_see(line, wanted):
    assert start(render_containers(BASE | {"env": ENV, "command": line}, SECRETS)["shop"], SECRETS)[1] == wanted


@pytest.mark.parametrize(
    ("values", "told"),
    [
        ({"env": {"A": "${UNSET}"}}, "`env.A` has a reference ${UNSET}"),
        ({"env": {"A": "pa$word"}}, "a reference ${NAME}"),
        ({"env": {"A": "${A}"}}, "without a value"),
        ({"env": {"A": "${EMPTY:?}"}}, "without a value"),
        ({"env": {"A": "${a.b}"}}, "no valid reference"),
        ({"env": {"A": "${KEY"}}, "no valid reference"),
        ({"env": {"A": "$B", "B": "$A"}}, "circle"),
        ({"env": {f"A{number}": f"$A{number + 1}" for number in range(900)}}, "chain"),
        ({"env": ENV | {"A": "$BOTH"}}, "one value as a secret variable and another"),
        ({"entrypoint": ["$UNSET"]}, "`entrypoint`"),
        ({"migrate": "a && b $HOME"}, "`migrate`"),
        ({"workers": {"a": {"command": "run", "env": {"B": "$UNSET"}}}}, "`workers.a.env.B`"),
        ({"jobs": {"a": {"schedule": "@daily", "command": ["$UNSET"]}}}, "`jobs.a`"),
        ({"health": "/$UNSET"}, "`health`"),
        ({"health": "/$KEY"}, "secret variable"),
        ({"command": "a && run\n  --password b"}, "option as a command"),
        ({"command": "migrate\nseed"}, "another command"),
        ({"command": "a && b '$KEY'"}, "would not resolve"),
        ({"command": "run $PHRASE"}, "change the command's words"),
        ({"command": "run $A", "env": {"A": "a;b"}}, "change the command's words"),
        ({"command": "$EMPTY"}, "is empty"),
        ({"command": "run ${KEY:-'} a'"}, "not closed"),
        *(({"command": line}, "read differently") for line in ("rm *.log", "ls ~", 'a "$(b)"', "a \\\n b", 'a "\\d"')),
        ({"env": {"A": "é" * 66_000}}, "`env.A` exceeds the limit of 128 KiB"),
        ({"env": {"A": "a" * 100_000}, "command": ["$A"] * 1000}, "`command` exceeds the limit of 128 KiB"),
        ({"env": {"A": "a" * 100_000}, "workers": dict.fromkeys("abcde", "run")}, "`env.A` exceeds the limit of 512 KiB"),
        ({"env": {f"A{number}": 1 for number in range(1001)}}, "limit of 1000 variables"),
    ],
)
def test_text_without_a_certain_meaning_is_refused(values, told):
    with pytest.raises(ConfigError) as caught:
        render_containers(BASE | values, SECRETS)
    assert told in caught.value.summary and "plum" not in caught.value.summary + caught.value.hint


def test_validate_names_each_line_with_and_without_an_env_file(sloth, tmp_path):
    for more in ({}, {"envFile": "a.env"}):
        done = sloth([app(env={"A": "${ONE}", "B": "b"}, command=["$TWO"], **more)])
        lines = (tmp_path / "sloth.yaml").read_text().splitlines()
        places = [f"sloth.yaml:{number}:" for number, line in enumerate(lines, 1) if "${ONE}" in line or '"command"' in line]
        assert done.exit_code and len(places) == 2 and all(place in done.output for place in places), done.output


def test_manifests_show_references_that_the_env_file_decides(sloth):
    entry = app(envFile="a.env", env={"SECRET_KEY": "${KEY}", "MODE": "${MODE:-fast}", "URL": "https://a:${KEY}@b"})
    shown = sloth([entry], "addons", "show", "shop", "--manifests").output
    assert "value: $(KEY)" in shown and "value: fast" in shown and "https://a:$(KEY)@b" in shown and "plum" not in shown


def test_manifests_hide_a_command_with_a_secret(sloth):
    done = sloth([app(command="run --password=plum-Harbour-71 --now")], "addons", "show", "shop", "--manifests")
    assert done.exit_code == 0 and "plum" not in done.output


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("A=1\n" * 200_000, "a.env exceeds the limit of 512 KiB"),
        ("A=1\n" + "A=${A}${A}\n" * 40, "a.env:18: A exceeds the limit of 128 KiB"),
        (f"A={'a' * 100_000}\nB={'$A' * 100_000}\n", "a.env:2: B exceeds the limit of 128 KiB"),
        (f"A={'a' * 100_000}\n" + "".join(f"B{number}=$A\n" for number in range(9)), "a.env:6: B4 exceeds the limit of 512"),
        ("A=pa$$word\n", "write one `$`"),
        ("A=pa$word\n", "no line above sets"),
        ("A= # note\n", "comment"),
        ("A=a\t# note\n", "comment"),
        ('A="it\\\'s"\n', "backslash"),
    ],
    ids=lambda value: value[:20],
)
def test_validate_reads_the_env_file(sloth, text, told):
    done = sloth([app(envFile="a.env")], env_file=text)
    assert done.exit_code and told in done.output and "word" not in done.output


def test_secret_of_a_service_cannot_grow_without_a_limit_either(tmp_path):
    (tmp_path / "a.env").write_text("A=1\n" + "A=${A}${A}\n" * 40)
    with pytest.raises(ConfigError, match="128 KiB"):
        read_secret_file(tmp_path / "a.env")


def test_single_quotes_keep_backslashes(tmp_path):
    (tmp_path / "a.env").write_text("A='\\\\server\\share'\nB='it\\'s' # note\nC=$B-${D:-d} # note\n")
    assert read_secret_file(tmp_path / "a.env", strict=True) == {"A": "\\\\server\\share", "B": "it's", "C": "it's-d"}


def read_source(tmp_path, secret="a", **values):
    (tmp_path / "a.env").write_text("PORT=81\nKEY=a\nLEVEL=a\n")
    entry = AddonSpec(name="shop", use="app", namespace="shop", secrets={"TOKEN": {}}, values={"image": "shop:1", **values})
    return read_template_source(entry, tmp_path.joinpath, lambda _: secret, lambda _: False)


def test_only_a_secret_that_is_hidden_gets_a_warning(tmp_path):
    source = read_source(tmp_path, port=80, envFile="a.env", env={"KEY": "${KEY}", "LEVEL": "b"})
    assert [warning.split()[3] for warning in source.warnings] == ["LEVEL", "PORT"]


def test_secret_reference_has_the_limit_of_a_variable(tmp_path):
    with pytest.raises(ConfigError, match="TOKEN exceeds the limit of 128 KiB"):
        read_source(tmp_path, secret="a" * 200_000)


@pytest.mark.parametrize(
    ("first", "second", "told"),
    [
        (app("wiki", volume="/data"), {"name": "wiki-data", "use": "postgres", "namespace": "shop"}, "PersistentVolumeClaim"),
        (app("wiki", workers={"mail": "run"}), app("wiki-mail"), "Deployment"),
        (app("wiki"), {"name": "wiki-env", "use": "postgres", "namespace": "shop"}, "Secret"),
    ],
)
def test_two_entries_cannot_have_one_object(sloth, first, second, told):
    for entries in ([first, second], [second, first]):
        assert f"wiki and {second['name']} both need the {told} {second['name']}" in sloth(entries).output
    assert sloth([first, second | {"namespace": "other"}, app("wiki-api")]).exit_code == 0


def test_mount_path_has_no_reference(sloth):
    assert "has a reference in the path" in sloth([app(volume="/data/${NAME}")]).output


@pytest.mark.parametrize("command", [["printf", "%s|", "$KEY", 'a$$b"`$('], "printf %s'|' '$KEY' 'a$$b\"`$('"])
def test_hint_repeats_a_migration_with_its_references(command):
    printed = subprocess.check_output(convert_for_app_run(command), env={"KEY": "a b", "PATH": "/usr/bin:/bin"}, text=True)
    assert printed == 'a b|a$b"`$(|'


def test_job_of_a_service_keeps_the_options_on_further_lines():
    assert split_command("python -m jobs\n  --all\n") == ["python", "-m", "jobs", "--all"]
    assert split_command("python -m jobs $DAY\n  --all") == ["sh", "-ec", "exec python -m jobs $DAY --all"]


def test_default_of_a_compose_file_does_not_replace_the_url_of_the_database(sloth):
    env = {"DATABASE_URL": "${DATABASE_URL:-postgresql://postgres@postgres/app}"}
    assert "replaces the URL" in sloth([app(port=80, database="postgres", env=env)]).output
    assert sloth([app(port=80, env=env)]).exit_code == 0
