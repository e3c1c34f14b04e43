"""The Markdown summary: what is said is there, and nothing that was said becomes markup."""

import io
import re

import pytest
from rich.console import Console

from sloth.cluster import render_ci_job_summary
from sloth.cluster.plan_table import show_plan
from sloth.engine.build_and_serialize_plan import parse_plan
from sloth.errors import ConfigError, ManyErrors, StepError
from sloth.model.secret import Secret
from tests.unit.terminal.test_plan_table import change, planned

COVERS = ("sloth/cluster/render_ci_job_summary.py",)

EVIL = "![x](http://192.0.2.1/) <img src=x> | `a` **b** \n# heading ``` ~~~ {{x}}"


def test_a_page_has_a_heading_with_the_outcome_and_the_duration():
    assert (
        render_ci_job_summary.render_summary("up", "demo", ["done"], ok=True, took="1.2 s")
        == "### ✅ sloth up demo\n\ndone\n\n1.2 s\n\n"
    )
    assert render_ci_job_summary.render_summary("up", "", [], ok=False, took="1 s").startswith("### ❌ sloth up\n")


def test_a_plan():
    data = planned(
        machines=[change("work-2", "create"), change("old-1", "delete"), change("w-1", "replace", cause=("image",))],
        steps=[("Mesh", "apply the peers", "cp-1", False)],
        create=1,
        delete=1,
        replace=1,
    )
    screen = Console(file=io.StringIO())
    show_plan(parse_plan(data), screen)
    *block, _, warning = render_ci_job_summary.plan_lines(parse_plan(data), ["<b>"])
    assert block == ["```text", *screen.file.getvalue().splitlines(), "```"]
    assert warning == "**Warning:** &lt;b&gt;"


def test_long_plan_keeps_its_deletions_and_its_end():
    machines = [*(change(f"p{number}-1", "create") for number in range(300)), change("old-1", "delete")]
    lines = render_ci_job_summary.plan_lines(parse_plan(planned(machines=machines)))
    assert len(lines) < 210 and "old-1" in lines[2] and "p299-1" in lines[-2]


def test_up_and_down():
    node = {"node": "cp-1", "role": "control-plane", "provider": "local", "address": "192.0.2.1", "mesh": "10.90.0.1"}
    data = {"changed": ["cp-1", "old-1"], "kubernetes": "v1.36.3", "api": "https://192.0.2.1:6443"}
    lines = render_ci_job_summary.up_lines(data, [node])
    assert lines[0] == "1 node Ready, Kubernetes v1.36.3, API `https://192.0.2.1:6443`. Changed: cp-1, old-1."
    assert "Removed: old-1." in lines
    assert "| cp-1 | control-plane | local | 192.0.2.1 | 10.90.0.1 | yes |" in lines
    assert render_ci_job_summary.up_lines({**data, "changed": []}, [node])[0].endswith("Changed: nothing.")
    lines = render_ci_job_summary.down_lines({"deleted": ["machine a", "network b"], "left": []})
    assert lines[0] == "2 deleted, 0 left."
    assert lines[-1] == "| network b |"


def test_a_long_table_is_cut_and_says_so():
    lines = render_ci_job_summary.down_lines({"deleted": [f"machine {n}" for n in range(250)], "left": []})
    assert len([line for line in lines if line.startswith("| machine")]) == 200
    assert lines[-1] == "… and 50 more."


def test_a_failure_has_evidence_hint_and_log():
    error = StepError("step/failed", "work-1: install failed", detail="a\nb", where="work-1", hint="sloth up")
    lines = render_ci_job_summary.failure_lines(error, "/var/log/x.log")
    assert lines[0] == "**work-1: install failed**"
    assert lines[2:6] == ["```text", "a", "b", "```"]
    assert "Next: `sloth up` · `step/failed`, see `sloth explain step/failed`" in lines
    assert lines[-1] == "Full log: `/var/log/x.log`"


def test_many_failures_are_listed_and_the_rest_counted():
    errors = [StepError("step/failed", f"node-{n} failed", hint="sloth up") for n in range(25)]
    lines = render_ci_job_summary.failure_lines(ManyErrors("many", errors))
    assert len([line for line in lines if line.startswith("**")]) == 20
    assert "… and 5 more." in lines


@pytest.mark.parametrize("text", [EVIL, "a|b", "`", "``` x", "<b>", "&lt;", "\\", "a\r\nb"])
def test_no_text_becomes_markup(text):
    cell = render_ci_job_summary.escape_markdown(text)
    assert "\n" not in cell
    assert "\r" not in cell
    assert not re.search(r"(?<!\\)(?:\\\\)*[`*|\[\]<>#!]", cell.replace("\\\\", ""))
    fence = re.match("`+", render_ci_job_summary.format_inline_code(text))[0]
    assert fence not in render_ci_job_summary.format_inline_code(text)[len(fence) : -len(fence)]
    block = render_ci_job_summary.format_code_block(text.splitlines())
    assert not any(line.strip().startswith(block[-1]) for line in block[1:-1])


def test_a_secret_is_masked_in_everything():
    secret = Secret("hunter2-hunter2-hunter2").reveal()
    error = ConfigError("config/x", f"it is {secret}", detail=secret, where=secret, hint=f"try {secret}")
    text = "\n".join(
        [
            *render_ci_job_summary.failure_lines(error, secret),
            render_ci_job_summary.escape_markdown(secret),
            render_ci_job_summary.format_inline_code(secret),
        ]
    )
    assert secret not in text
    assert "***" in text.replace("\\", "")
