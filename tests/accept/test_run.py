"""The acceptance run with a stand-in for sloth: refusals, failures, signals and secrets."""

import base64
import io
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.config.load import load_recorded_spec
from tests.accept.reports import SITE_STEPS, list_steps, read_cluster_name, read_report
from tests.accept.site import serve_site
from tests.cli.test_init_file import IDS
from tools.accept.run import main
from tools.accept.spec import add_site, apply_settings, describe_price, read_first_spec

HERE = Path(__file__).parent
LOCAL = ["--provider", "local", "--yes"]
TOKEN = "k7Qw2Zr9Lm4Xv8Tb"


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setenv("HCLOUD_TOKEN", TOKEN)
    monkeypatch.setenv("CLUSTER_HCLOUD_TOKEN", TOKEN)
    monkeypatch.setattr("tools.accept.commands._PAUSE", 0)
    monkeypatch.setattr("tools.accept.commands._ATTEMPTS_PER_MINUTE", 1)


@pytest.fixture(autouse=True)
def installed(monkeypatch):
    """Stand in for the downloads, on a machine that has no plugin."""
    names = []
    monkeypatch.setattr("sloth.pulumi.cli_binary.find_cli", lambda _cache: None)
    monkeypatch.setattr("sloth.pulumi.plugins.is_plugin_available", lambda *_: False)
    monkeypatch.setattr("sloth.pulumi.install.install_plugin", lambda sdk, **_: names.append(sdk.plugin))
    return names


@pytest.fixture(autouse=True)
def site(isolated, monkeypatch):
    with serve_site() as port:
        monkeypatch.setattr("tools.accept.site._HTTPS", port)
        yield


def stand_in(faults):
    """Return the program. `faults`: first words of a command -> shell code that runs before its usual answer."""
    cases = "".join(f'"{words}"*) {code} ;;\n' for words, code in faults.items())
    Path("fault.sh").write_text(f'case "$*" in\n{cases}esac\n')
    Path("commands").touch()
    return ["sh", str(HERE / "sloth.sh"), os.getcwd()]


def run_in_own_group(faults, stderr=subprocess.DEVNULL):
    code = f"import sys; from tools.accept.run import main; sys.exit(main({LOCAL}, {stand_in(faults)}))"
    code = f"import signal; signal.signal(signal.SIGHUP, signal.SIG_DFL); {code}"  # the tests may run under nohup
    env = {**os.environ, "PYTHONPATH": str(HERE.parents[1])}
    return subprocess.run([sys.executable, "-c", code], env=env, stderr=stderr, start_new_session=True, check=False).returncode


def commands():
    return Path("commands").read_text().splitlines()


def type_in(monkeypatch, text, terminal=True):
    stdin = io.StringIO(text)
    stdin.isatty = lambda: terminal
    monkeypatch.setattr(sys, "stdin", stdin)


def assert_nothing_created():
    assert set(commands()) <= {"plan --output json"}
    assert not list(Path("data").glob("accept/*"))


def assert_deleted():
    assert not Path("server").exists()
    assert "Nothing is left." in read_report()
    assert not list(Path("data").glob("accept/*"))


def assert_can_be_deleted_later():
    assert "Nothing is left" not in read_report()
    spec = Path(re.search(r" down --file (\S+)", read_report())[1])
    assert read_cluster_name() in spec.read_text()


def test_confirmed_run_passes_and_touches_only_its_own_cluster(monkeypatch):
    type_in(monkeypatch, "y\n")
    assert main(["--provider", "hcloud"], stand_in({})) == 0
    assert list_steps("passed") == [*SITE_STEPS[:2], "client's address", *SITE_STEPS[2:]]
    assert all(f"--cluster {read_cluster_name()}" in line for line in commands() if line.startswith("kube"))
    assert_deleted()


def test_two_runs_have_different_names():
    for _ in range(2):
        main(LOCAL, stand_in({"up": "fail"}))
    assert len(list(Path("build/accept").iterdir())) == 2


@pytest.mark.parametrize(("typed", "terminal"), [("n\n", True), ("\n", True), ("", True), ("y\n", False)])
def test_price_is_shown_and_nothing_is_created_without_a_yes(typed, terminal, monkeypatch, capsys):
    type_in(monkeypatch, typed, terminal)
    assert main(["--provider", "hcloud"], stand_in({})) == 2
    assert "3 x cx23 in fsn1, 3 x cx33 in fsn1: about 0.045 EUR an hour" in capsys.readouterr().err
    assert_nothing_created()


@pytest.mark.parametrize(("sizes", "text"), [(["cx33", "cx43"], "0.120 EUR"), (["cx33", "cx99"], "unknown price")])
def test_price_of_several_sizes_is_never_too_low(sizes, text):
    document = read_first_spec("shop", "hcloud", "kubeadm")
    apply_settings(document["spec"], {"providers": {"hcloud": {"size": sizes}}}, "hcloud")
    assert text in describe_price(load_recorded_spec(document).spec)


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("--provider nowhere", "nowhere"),
        ("--provider ssh", "creates no machines"),
        ("--provider aws --distribution eks", "managed service"),
        ("--provider local --distribution k9s", "k9s"),
        ("--provider azure", "ARM_TENANT_ID"),
        ("--provider hcloud", "HCLOUD_TOKEN"),
        ("--provider local --settings missing.yaml", "missing.yaml"),
        ("--provider local --reports fault.sh/reports", "fault.sh"),
    ],
)
def test_bad_input_is_refused(words, reason, monkeypatch, capsys):
    monkeypatch.delenv("HCLOUD_TOKEN")
    monkeypatch.delenv("ARM_TENANT_ID", raising=False)
    assert main([*words.split(), "--yes"], stand_in({})) == 2
    assert reason in capsys.readouterr().err
    assert_nothing_created()


@pytest.mark.parametrize(
    "settings",
    ["{metadata: {name: shop}, spec: {}}", "spec: {network: {}}", "spec: {providers: 1}", "spec: {access: 1}", "[", ""],
)
def test_settings_that_are_invalid_or_could_name_another_cluster_are_refused(settings):
    Path("settings.yaml").write_text(settings)
    assert main([*LOCAL, "--settings", "settings.yaml"], stand_in({})) == 2
    assert_nothing_created()


def test_failed_plan_creates_nothing():
    assert main(LOCAL, stand_in({"plan": "fail"})) == 2
    assert_nothing_created()


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
@pytest.mark.parametrize("provider", sorted(set(registry.names("providers")) - {"ssh"}))
def test_spec_is_valid_without_settings(provider, distribution, monkeypatch):
    for name, value in IDS.items():
        monkeypatch.setenv(name, value)
    document = read_first_spec("accept-01234567", provider, distribution)
    add_site(document, provider)
    spec = load_recorded_spec(document).spec
    assert {pool.provider for pool in spec.pools} == {provider}
    assert spec.kubernetes.distribution == distribution


@pytest.mark.parametrize(
    ("command", "fault", "step"),
    [
        ("up", 'touch "$world/server"; fail', "up"),
        ("up", "echo not JSON", "up"),
        ("kube wait", "exit 15", "up"),
        ("kube exec", "exit 1", "pod with a volume"),
        ("nodes add", "kill -KILL $$", "one more node"),
        ("backup verify", "fail", "backup"),
        ("backup restore", "fail", "restore"),
        pytest.param("backup restore", "answer {}", "restore", id="restore-succeeds-without-the-data"),
    ],
)
def test_failure_ends_the_checks_and_the_cluster_is_deleted(command, fault, step):
    assert main(LOCAL, stand_in({command: fault})) == 1
    assert list_steps("failed") == [step]
    assert list_steps("passed") == [*SITE_STEPS[: SITE_STEPS.index(step)], "down", "last look"]
    assert_deleted()


def test_down_is_tried_again_and_its_failure_still_counts():
    assert main(LOCAL, stand_in({"down": 'mkdir "$world/once" && fail'})) == 1
    assert_deleted()


@pytest.mark.parametrize(
    ("fault", "text"),
    [
        ("fail", "Unknown."),
        ("answer {}", "Unknown."),
        ('test -e "$world/server" || fail', "Unknown."),
        ("""answer '{"deleted": [], "left": ["disk 7"]}'""", "- disk 7"),
        ("""answer '{"deleted": ["disk 7"], "left": []}'""", "- disk 7"),
    ],
)
def test_nothing_left_is_never_reported_without_proof(fault, text):
    record = Path("data/clusters/record")
    record.mkdir(parents=True)
    assert main(LOCAL, stand_in({"down": fault})) == 1
    assert text in read_report()
    assert_can_be_deleted_later()
    assert record.exists()
    assert not any("--force" in line for line in commands())


@pytest.mark.parametrize("name", ["INT", "TERM", "HUP"])
def test_signal_stops_the_command_and_another_does_not_stop_the_deletion(name):
    send = f"kill -s {name} -- -$PPID"  # to the run's process group, as a terminal does
    # With progress, like sloth: Python handles a signal that comes just before a read only when that read returns.
    wait = f"trap 'touch \"$world/heard\"; exit 130' INT; {send}; for i in $(seq 600); do echo . >&2; sleep 0.1; done"
    assert run_in_own_group({"nodes add": wait, "down": f"{send}; sleep 0.1"}) == 130
    assert Path("heard").exists()
    assert list_steps("interrupted") == ["one more node"]
    assert_deleted()


def test_cluster_is_deleted_although_nobody_reads_the_output():
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as broken:
        run_in_own_group({"down": "echo progress >&2"}, stderr=broken)
    assert_deleted()


def test_killed_run_leaves_the_command_that_deletes_its_cluster():
    assert run_in_own_group({"nodes add": "kill -KILL $PPID"}) == -9
    assert_can_be_deleted_later()


@pytest.mark.parametrize("fault", ['fail "$(cat "$world/leak")"', 'cat "$world/leak" >&2; exit 1'])
def test_report_and_progress_have_no_secret(fault, tmp_path, capsys):
    Path("token").write_text("Fr0mAF1le99")
    Path("settings.yaml").write_text(f"spec: {{providers: {{hcloud: {{token: {{file: {tmp_path}/token}}}}}}}}")
    secrets = [TOKEN, base64.b64encode(TOKEN.encode()).decode(), "Fr0mAF1le99", "abcdef.0123456789abcdef", "hunter2"]
    Path("leak").write_text("evidence {} {} {} {} password={}".format(*secrets))
    assert main(["--provider", "hcloud", "--yes", "--settings", "settings.yaml"], stand_in({"up": fault})) == 1
    for text in (read_report(), capsys.readouterr().err):
        assert "evidence" in text
        assert [secret for secret in secrets if secret in text] == []


def test_a_new_machine_gets_the_plugin_before_the_plan(installed):
    assert main(["--provider", "hcloud", "--yes"], stand_in({"plan": "fail no"})) == 2
    assert installed == ["hcloud"]


def test_an_empty_log_fails_the_run():
    assert main(LOCAL, stand_in({"kube logs": "exit 0"})) == 1
    assert list_steps("failed") == ["logs"]
    assert_deleted()


def test_the_cluster_is_that_of_init_with_the_application():
    main(["--provider", "hcloud", "--yes"], stand_in({"up": 'cp sloth.yaml "$world/used"; fail'}))
    used = yaml.safe_load(Path("used").read_text())["spec"]
    first = yaml.safe_load(CliRunner().invoke(app, ["init", "shop", "--provider", "hcloud"]).stdout)["spec"]
    assert [used["addons"].pop()["name"] for _ in range(2)] == ["shop", "local-path"]
    assert first.items() <= used.items()


def test_a_warning_of_status_does_not_hide_the_local_site():
    assert main(LOCAL, stand_in({"status": "trap 'exit 1' EXIT"})) == 0


def show_page(text):
    return f'echo {text} >"$world/next"; mv "$world/next" "$world/page"'


@pytest.mark.parametrize(
    ("fault", "step", "evidence"),
    [
        ({"up": show_page("404 none")}, "site", "HTTP 404"),
        ({"up": ': >"$world/ca"'}, "site", "secret/shop-tls has no"),
        ({"up": show_page("200 10.244.1.1")}, "client's address", "10.244.1.1"),
        ({"nodes reboot": "fail"}, "site during reboots", "cloud/refused"),
        (
            {"nodes reboot": f'{show_page("502 -")}; until [ -e "$world/sent-502" ]; do sleep 0.1; done; {show_page("200 -")}'},
            "site during reboots",
            "HTTP 502",
        ),
    ],
)
def test_what_a_visitor_would_notice_fails_the_run(fault, step, evidence):
    assert main(["--provider", "hcloud", "--yes"], stand_in(fault)) == 1
    assert list_steps("failed") == [step]
    assert evidence in read_report()
    assert_deleted()
