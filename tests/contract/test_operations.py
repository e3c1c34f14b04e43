"""The table of operations agrees with the command line, the page's API and a model's tools."""

import pytest
import typer
from pydantic import TypeAdapter, ValidationError

from sloth.assistant.tools.definitions import TOOLS
from sloth.cli.main import app
from sloth.errors import UsageError
from sloth.fleet.plans.allowed_operations import MAX_COUNT, MAX_NAMES, OPERATIONS, read_request
from sloth.model.change import RunOperation
from sloth.web import permissions
from sloth.web.runs.request_body_models import RunRequest, build_approval, parse_request

COVERS = (
    "sloth/fleet/plans/allowed_operations.py",
    "sloth/assistant/tools/definitions.py",
    "sloth/web/permissions.py",
    "sloth/web/runs/request_body_models.py",
    "sloth/model/change.py",
)

SAMPLES = {
    "nodes": ["a-1", "a-2"],
    "replace": ["b-1"],
    "force_budgets": ["x/y"],
    "pool": "p",
    "count": 7,
    "name": "n",
    "to": "1.2",
    "image": "example.com/shop:2",
    "setting": "workers.mail.replicas=2",
    "settings": ['env.A="1"'],
    "removals": ["memoryLimit"],
    "claims": ["shop/shop-db"],
    "backup": "demo-1",
    "at": "2027-01-31T14:05:00Z",
}
TEXTS = ["--yes", "a b", "a\n", "../a", "a" * 400]
BAD_VALUES = [*TEXTS, *([text] for text in TEXTS), ["a"] * (MAX_NAMES + 1), 0, MAX_COUNT + 1]
BODY = TypeAdapter(RunRequest)
# Their flag answers a question, or gives up pods. A plan never passes it.
LOSING_NO_VOLUMES = {"upgrade", "certs-rotate", "nodes-drain", "nodes-reboot", "app-restore"}
COMMANDS = [verb for verb, operation in OPERATIONS.items() if operation.command]
ON_APPLICATION = [verb for verb in COMMANDS if OPERATIONS[verb].on_application]


@pytest.fixture(scope="module")
def parse():
    """Let the real parser read a command line. Returns the command's options, and all values that it got."""
    root = typer.main.get_command(app)

    def read(words):
        command = root
        while words and words[0] in getattr(command, "commands", ()):
            command = command.commands[words.pop(0)]
        assert not hasattr(command, "commands")
        # Click caches a command's help option. Without the root's context, later tests would find only `--help`, and no `-h`.
        values = command.make_context("sloth", words, help_option_names=[]).params.values()
        return {option for parameter in command.params for option in parameter.opts}, flatten(values)

    return read


def flatten(values):
    return {str(item) for value in values for item in (value if isinstance(value, (list, tuple)) else [value])}


def sample(verb):
    samples = SAMPLES | ({"to": 3} if verb == "app-rollback" else {})
    return {parameter.name: samples[parameter.name] for parameter in OPERATIONS[verb].parameters}


@pytest.mark.parametrize("verb", COMMANDS)
def test_command_line_takes_what_the_table_writes(verb, parse):
    request = read_request(RunOperation(verb=verb, values=sample(verb)))
    operation = request.operation
    options, values = parse(request.build_command("saved.plan", lose_volumes=True))
    assert flatten(sample(verb)[each.name] for each in operation.parameters if each.is_passed) <= values
    assert operation.loses_volumes == ("--allow-data-loss" in options and verb not in LOSING_NO_VOLUMES)
    assert "--yes" in options or not operation.asks
    assert "create" in permissions.VERBS[operation.right]
    if operation.plan_command:
        _, values = parse(request.build_plan_command("saved.plan"))
        assert flatten(SAMPLES[name] for name in operation.plan_takes) <= values


@pytest.mark.parametrize("verb", ON_APPLICATION)
def test_only_a_plan_starts_an_operation_on_an_application(verb):
    with pytest.raises(ValidationError):
        BODY.validate_python({"verb": verb, **sample(verb)})
    for name in sample(verb):
        for bad in (*TEXTS, "image=other:1", "replicas=1,image=other:1", 0):
            with pytest.raises(UsageError):
                read_request(RunOperation(verb=verb, values={**sample(verb), name: bad}))


@pytest.mark.parametrize("verb", [verb for verb in COMMANDS if verb not in ON_APPLICATION])
def test_page_and_assistant_take_and_refuse_the_same(verb):
    values = sample(verb)
    body = BODY.validate_python({"verb": verb, **values})
    assert parse_request(body.model_dump()) == read_request(RunOperation(verb=verb, values=values))
    for name in (*values, "file"):
        for bad in BAD_VALUES:
            with pytest.raises(ValidationError):
                BODY.validate_python({"verb": verb, **values, name: bad})
            with pytest.raises(UsageError):
                read_request(RunOperation(verb=verb, values={**values, name: bad}))


def test_approval_is_a_command_but_no_operation(parse):
    approval = build_approval("3f9a", "ana", "Drain {nodes}", "nodes")
    assert {"3f9a", "ana"} <= parse(approval.build_command())[1]
    assert approval.title == "Drain {nodes}"
    assert "approve" not in {*OPERATIONS, *TOOLS["propose_operation"].schema["properties"]["verb"]["enum"]}
    with pytest.raises(ValidationError):
        BODY.validate_python(approval.as_dict())
