"""A project's file, and which of its files get into the image."""

import json
import os
import socket
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from sloth.artifacts.build_container_image import write_layer
from sloth.cli.main import app
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import SlothError
from sloth.files.env_file import read_secret_file
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from sloth.operations.micro import command
from sloth.operations.micro.dependencies.pinned_framework_libraries import read_pins
from sloth.operations.micro.deploy_settings import read_deploy_settings
from sloth.operations.micro.deployment.target_cluster import Target
from sloth.operations.micro.deployment.wait_for_pods import wait_for_gateway_response
from sloth.operations.micro.images import project_files
from sloth.operations.micro.load_project import describe_project, load_project
from sloth.operations.micro.read_local_env_variables import read_env_file, read_local_variables

COVERS = ("sloth/files/env_file.py",)

TABLE = '[tool.sloth.micro]\nservices = ["shop.users:Users"]\n'
PEM = "-----BEGIN {0}-----\nMIIEvQIBADANBgkqhkiG9w0BAQEFAASC\n-----END {0}-----\n"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def test_run_gets_no_database_of_the_deployment(tmp_path):
    deployed = 'deploy.env = {STORE = "postgresql://db.example/shop", DB_HOST = "db.example", PGHOST = "db", MODE = "fast"}'
    write(tmp_path, {"pyproject.toml": f'[project]\nname = "shop"\n{TABLE}{deployed}', ".env": "PGHOST=localhost"})
    assert read_local_variables(load_project(tmp_path)) == {"MODE": "fast", "PGHOST": "localhost"}


def test_a_project_is_found_from_below_as_windows_saves_it(tmp_path):
    (tmp_path / "pyproject.toml").write_text(f'[project]\nname = "My_Shop"\n{TABLE}', encoding="utf-8-sig", newline="\r\n")
    (tmp_path / "shop").mkdir()
    project = load_project(tmp_path / "shop")
    assert (project.name, project.folder, project.services) == ("my-shop", tmp_path, ("shop.users:Users",))


@pytest.mark.parametrize(
    ("text", "code", "told"),
    [
        ("[tool.other]", "micro/no-project", "has no table"),
        ("tool = 1", "micro/no-project", "has no table"),
        ("[tool.sloth.micro", "micro/invalid-project", "at end of document"),
        ('[tool.sloth.micro]\nservices = ["--help"]', "micro/invalid-project", "services[0]"),
        (TABLE + "servics = 1", "micro/invalid-project", "servics"),
        (TABLE + "deploy.replicas = 0", "micro/invalid-project", "replicas"),
        (TABLE + 'migrate = "alembic upgrade head"', "micro/invalid-project", "python -m alembic"),
        (TABLE + 'migrate = "python a.py && python b.py"', "micro/invalid-project", "without a shell"),
        (TABLE + "deploy.migration.replicas = 2", "micro/invalid-project", "runs once"),
        (TABLE + 'deploy.namespaces.a.prefix = "a"', "micro/invalid-project", "namespaces.a"),
        (TABLE + 'deploy.namespaces.a.namespace = "b"', "micro/invalid-project", "other namespaces"),
        (TABLE + 'deploy.services.users.env = {"a b" = "c"}', "micro/invalid-project", "env"),
        (TABLE + 'deploy.broker = "nats://ann:hunter2@nats"', "micro/invalid-project", "credentials"),
        (TABLE + 'deploy.broker = "nats://ann:hunter2/x@nats"', "micro/invalid-project", "credentials"),
    ],
)
def test_a_mistake_in_the_file_is_named(tmp_path, text, code, told):
    with pytest.raises(SlothError) as raised:
        read_deploy_settings(load_project(write(tmp_path, {"pyproject.toml": text})))
    assert raised.value.code == code
    assert told in raised.value.detail
    assert "hunter2" not in raised.value.detail


@pytest.mark.parametrize(
    ("spec", "words", "code", "told"),
    [
        (True, [], "kubeconfig/none", "beside"),
        (False, ["--env", "prod"], "usage/no-spec", "sloth init"),
        (False, [], "kube/no-config", "sloth init > sloth.yaml && sloth up"),
    ],
)
def test_a_folder_below_the_project_means_its_cluster(tmp_path, monkeypatch, spec, words, code, told):
    write(
        tmp_path,
        {"pyproject.toml": TABLE, "shop/users.py": "", **({"sloth.yaml": render_starter_spec("beside")} if spec else {})},
    )
    monkeypatch.chdir(tmp_path / "shop")
    env = {"KUBECONFIG": str(tmp_path / "none"), "SLOTH_DATA_DIR": str(tmp_path / "data")}
    done = CliRunner().invoke(app, ["micro", "undeploy", *words, "--output", "json"], env=env)
    [error] = json.loads(done.stdout)["errors"]
    assert error["code"] == code
    assert told in str(error)


def test_a_missing_dependency_names_the_command_that_installs_it(tmp_path, monkeypatch):
    metadata = '[project]\ndependencies = ["absent>=1", "sloth-micro", "own @ https://ann:hunter2@example.com/own.whl"]\n'
    monkeypatch.chdir(write(tmp_path, {"pyproject.toml": metadata + TABLE, "src/shop/users.py": "import absent"}))
    with pytest.raises(SlothError) as raised:
        describe_project(load_project(tmp_path))
    assert raised.value.hint == "sloth micro install"


def test_without_the_extra_a_verb_names_the_command_that_installs_it(monkeypatch):
    monkeypatch.setattr(command, "find_spec", lambda name: name != "granian")
    done = CliRunner().invoke(app, ["micro", "routes", "--output", "json"])
    [error] = json.loads(done.stdout)["errors"]
    assert (done.exit_code, error["code"], error["detail"]) == (2, "micro/extra-missing", "missing: granian")
    assert "install" in error["hint"]


@pytest.mark.parametrize("repository", ["none", "own", "ignoring"])
def test_the_image_gets_neither_ignored_files_nor_credentials(tmp_path, repository):
    key = create_key()
    wanted = {"pyproject.toml": TABLE, "shop/a.py": "", "shop/keep.log": "", "ca.pem": PEM.format("CERTIFICATE"), ":odd *": ""}
    wanted["jwks.json"] = public_jwks(key)
    secret = {"tls.pem": PEM.format("EC PRIVATE KEY"), "shop/prod.env": "A=b", "token.json": key, "a.KEY": ""}
    secret["account.json"] = json.dumps({"private_key": PEM.format("PRIVATE KEY")})
    others = {".gitignore": "*.log\r\n/build/\r\n", "shop/.gitignore": "!keep.log", "a.log": "", "build/a": "", ".env": "A=b"}
    others |= {".sloth/key": "", "env/pyvenv.cfg": "", "shop/__pycache__/a.pyc": "", "sloth.yaml": "a: b"}
    others |= {
        "being-rendered.yaml": "",
        "shop.yaml": project_files.EXPORT_HEADER,
        "chart/Chart.yaml": project_files.EXPORT_HEADER,
        "chart/values.yaml": "a",
    }
    folder = write(tmp_path / "shop", wanted | secret | others)
    if repository != "none":
        subprocess.run(["git", "init", "-q", folder if repository == "own" else tmp_path], check=True)
    write(tmp_path, {".gitignore": "*", "outside": ""})
    for name, target in {"out": "../outside", "up": "..", "settings": ".env", "alias": "shop", "loop": "loop"}.items():
        (folder / name).symlink_to(target)
    warnings = []
    assert project_files.select_project_files(folder, warnings.append).keys() == {*wanted, "alias/a.py", "alias/keep.log"}
    assert {line.split()[0] for line in warnings} == {*secret, "out", "up", "settings", "loop"}


def test_the_image_gets_no_login_of_a_package_index(tmp_path):
    private = dict.fromkeys(("pyproject.toml", "pip.conf", "requirements/dev.txt"), "https://ann:hunter2@example.com/simple")
    public = {"requirements.txt": "a @ git+https://example.com/a@v1\n--index-url https://${LOGIN}@example.com"}
    warnings = []
    assert project_files.select_project_files(write(tmp_path, private | public), warnings.append).keys() == public.keys()
    assert len(warnings) == len(private)


def test_too_much_code_is_refused_with_its_largest_files(tmp_path):
    os.truncate(write(tmp_path, {"pyproject.toml": TABLE, "dump": ""}) / "dump", project_files.LIMIT)
    with pytest.raises(SlothError) as raised:
        project_files.select_project_files(tmp_path, print)
    assert (raised.value.code, raised.value.detail.splitlines()[0]) == ("micro/code-too-large", "dump: 200 MiB")


def test_a_layer_does_not_depend_on_times_umask_or_order(tmp_path):
    write(tmp_path, {"a": "1", "b": "2"})
    write_layer(tmp_path / "first", {"app/a": tmp_path / "a", "app/b": tmp_path / "b"})
    os.utime(tmp_path / "a", (1, 1))
    (tmp_path / "b").chmod(0o600)
    write_layer(tmp_path / "second", {"app/b": tmp_path / "b", "app/a": tmp_path / "a"})
    assert (tmp_path / "first").read_bytes() == (tmp_path / "second").read_bytes()


def test_images_get_the_pins_of_services_but_not_those_of_the_commands():
    pins = read_pins()
    names = {line.partition("==")[0] for line in pins}
    assert names >= {"granian", "msgspec", "httpx2", "cryptography", "multidict", "opentelemetry-exporter-http-transport"}
    assert not names & {"paramiko", "pynacl", "pyrage", "typer", "pygments", "jsonschema", "uv", "python-dotenv"}
    assert all("--hash=sha256:" in block for block in pins.values())


@pytest.mark.parametrize(
    ("provider", "kind", "found"),
    [("kind://docker/a/b", "InternalIP", True), ("", "ExternalIP", True), ("", "InternalIP", False)],
)
def test_a_private_address_of_a_node_counts_only_if_the_node_is_on_this_machine(provider, kind, found):
    node = {"metadata": {}, "spec": {"providerID": provider}, "status": {"addresses": [{"type": kind, "address": "127.0.0.1"}]}}
    target = Target(SimpleNamespace(list=lambda *_: [node]), "cluster", None)
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert bool(target.find_node_port(server.getsockname()[1], target.nodes)) == found


def test_an_address_counts_only_when_more_than_its_forwarder_answers():
    with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor() as pool:
        server.settimeout(60)
        waiting = pool.submit(wait_for_gateway_response, f"http://127.0.0.1:{server.getsockname()[1]}")
        server.accept()[0].close()
        with server.accept()[0] as connection:
            assert connection.recv(100).startswith(b"GET /healthz ")
            connection.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            assert waiting.result()


def test_a_database_stays_out_of_the_image_whatever_its_name_unless_it_is_asked_for(tmp_path):
    write(
        tmp_path, {"pyproject.toml": TABLE, "empty.db": "", "data/PG_VERSION": "15", "cities.db": "", ".gitignore": "cities.db"}
    )
    warnings = []
    with closing(sqlite3.connect(tmp_path / "store")) as database:
        database.executescript("pragma journal_mode = wal; create table users (name)")
        assert project_files.select_project_files(tmp_path, warnings.append, ["cities.db"]).keys() == {
            "pyproject.toml",
            "cities.db",
        }
    assert {line.split()[0] for line in warnings} == {"empty.db", "data", "store", "store-wal", "store-shm"}
    with pytest.raises(SlothError, match="not among"):
        project_files.select_project_files(tmp_path, warnings.append, ["../cities.db"])


def test_an_env_file_is_read_as_windows_saves_it(tmp_path):
    (tmp_path / ".env").write_text('A=1\n# note\nexport B="two words"\nC=pa$$word', encoding="utf-8-sig", newline="\r\n")
    assert read_env_file(tmp_path) == {"A": "1", "B": "two words", "C": "pa$$word"}


@pytest.mark.parametrize(
    ("line", "told"),
    [(b"B: hunter2", ":3:"), (b"B:hunter2", ":3:"), (b'B="hunter2', ":3:"), (b"B=\0", ":3:"), (b"\xff", "UTF-8")],
)
def test_a_mistake_in_an_env_file_is_placed_and_not_quoted(tmp_path, line, told):
    (tmp_path / ".env").write_bytes(b"A=1\n\n" + line)
    with pytest.raises(SlothError, match=told) as raised:
        read_env_file(tmp_path)
    assert "hunter2" not in raised.value.summary + raised.value.detail


def test_the_shell_wins_within_the_values_of_an_env_file(tmp_path, monkeypatch):
    monkeypatch.setenv("DATABASE", "scratch")
    (tmp_path / ".env").write_text("DATABASE=real\nURL=sqlite:///${DATABASE}")
    assert read_env_file(tmp_path)["URL"] == "sqlite:///scratch"


def test_a_secret_gets_the_values_that_run_gets_and_none_of_the_shell(tmp_path, monkeypatch):
    text = 'export DB_A = "a b" # note\nDB_B=\'p#$w\'\nDB_C="1\n2"\nDB_D=${DB_A}/${DB_X:-x}\nDB_E=\n'
    (tmp_path / ".env").write_text(text, encoding="utf-8-sig", newline="\r\n")
    values = {"DB_A": "a b", "DB_B": "p#$w", "DB_C": "1\n2", "DB_D": "a b/x", "DB_E": ""}
    assert read_env_file(tmp_path) == values
    monkeypatch.setenv("DB_A", "laptop")
    monkeypatch.setenv("DB_X", "laptop")
    assert read_secret_file(tmp_path / ".env") == values


@pytest.mark.parametrize("line", ["B=${hunter2}", "hunter2", "hunter2/+==", 'B="hunter2', "B=${PATH}", "# hunter2"])
def test_a_secret_is_not_made_of_a_file_with_missing_values(tmp_path, line):
    with pytest.raises(SlothError, match=r":2:|no variables") as raised:
        read_secret_file(write(tmp_path, {"a.env": f"\n{line}"}) / "a.env")
    assert "hunter2" not in raised.value.summary + raised.value.detail
