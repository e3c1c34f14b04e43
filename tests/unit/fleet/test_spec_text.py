"""The text of a spec on its way to the editor and back."""

import asyncio
import os
from dataclasses import replace
from types import SimpleNamespace
from uuid import uuid4

import pytest

from sloth.cluster.write_spec_and_read_drafts import write_spec_files
from sloth.config.load import load
from sloth.errors import ConfigError, SlothError
from sloth.fleet.acting_user import OWNER
from sloth.fleet.plans.dry_runs import dry_run_operation
from sloth.fleet.plans.spec_editor import list_diff_lines, prepare_edit, read_files_for_editor
from sloth.fleet.spec_source import find_spec
from sloth.model.change import EditSpec
from sloth.model.common_command_options import Options
from sloth.terminal.json_view import list_individual_errors

COVERS = ("sloth/cluster/write_spec_and_read_drafts.py",)

SECRET = "Tr0ub4dor9xq"
SPEC = """# Größe: small
apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  pools:
    - {name: cp, role: control-plane, count: 1}
    - {name: work, role: worker, count: 2}  # enough
  addons:
    - name: db
      chart: ./db
      values:
        user: shop
"""
MORE = ("count: 2", "count: 3")
PASSWORD = "password: SECRET"


@pytest.fixture
def file(tmp_path):
    return tmp_path / "sloth.yaml"


def write(file, values):
    file.write_text(SPEC + "".join(f"        {line}\n" for line in values.replace("SECRET", SECRET).split("\n")))


def retype(file, *changes):
    (shown,) = read_files_for_editor(load([file]))
    text = shown.text
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    return replace(shown, text=text)


def edit(file, *changes, by_owner=True):
    return prepare_edit(load([file]), retype(file, *changes), by_owner=by_owner)


def compare(file, *changes):
    return list_diff_lines(edit(file, *changes), retype(file, *changes))


def refuse(function, *values, **named):
    with pytest.raises(SlothError) as caught:
        function(*values, **named)
    assert SECRET not in str(vars(caught.value))
    return caught.value.code


@pytest.mark.parametrize(("mark", "encoding"), [("", "utf-8"), *(("\ufeff", x) for x in ("utf-8", "utf-16-le", "utf-16-be"))])
@pytest.mark.parametrize("text", [SPEC.rstrip(), SPEC.replace("\n", "\r\n"), SPEC.replace("\n", "\r\n", 3) + "---\n"])
def test_only_the_typed_bytes_change(file, text, mark, encoding):
    file.write_bytes((mark + text).encode(encoding))
    assert edit(file, MORE).texts == {str(file): (mark + text).replace(*MORE).encode(encoding)}


def test_links_and_mode_stay(file):
    target = file.with_name("target.yaml")
    target.write_text(SPEC)
    target.chmod(0o640)
    file.symlink_to(target)
    made = edit(file, ("  # enough", ""))
    write_spec_files(made.texts, made.before)
    assert file.samefile(target) and target.stat().st_mode & 0o777 == 0o640
    assert target.read_text() == SPEC.replace("  # enough", "")


@pytest.mark.parametrize(
    "values",
    [
        PASSWORD,
        "password: 'it''s SECRET'",
        'password: "\\x41SECRET"',
        "password: !!str SECRET",
        "password: one\n  SECRET",
        "password: >-  # folded\n  one\n\n  SECRET\nnext: 1",
        "password: |\n  SECRET\n  two",
        "first: &word SECRET\npassword: *word",
        "password: SECRET  # SECRET since May\nnote: use SECRET here",
        "env: [{name: DB_PASSWORD, value: SECRET}]",
        "args: [--password, SECRET]",
        "url: postgres://shop:SECRET@db/shop",
        "config: |\n  port = 1\n  password = SECRET",
        "# password: SECRET",
        "## password: 'SECRET'",
        "# - name: DB_PASSWORD\n#   value: SECRET",
        "# former settings\n# password: |\n#   SECRET",
        "password: SECRET  # shown as (withheld-1)",
    ],
)
def test_secrets_are_not_shown_and_survive(file, values):
    write(file, values)
    changes = (MORE, ("user: shop", "user: shop  # beside the secret"))
    assert edit(file, MORE, by_owner=False).texts[str(file)].decode() == file.read_text().replace(*MORE)
    made = edit(file, *changes)
    assert made.texts[str(file)].decode() == file.read_text().replace(*changes[0]).replace(*changes[1])
    assert SECRET not in str([read_files_for_editor(load([file])), made.notes, compare(file, *changes)])


def test_references_are_shown(file):
    text = (
        SPEC
        + "      secrets:\n        password: {env: DB_PASSWORD}\n        token: {file: db.txt}\n        # token: {env: TOKEN}\n"
    )
    file.write_text(text)
    assert read_files_for_editor(load([file]))[0].text == text


def test_owner_replaces_a_secret_or_edits_around_it(file):
    write(file, "password: 48151623\nconfig: |\n  port = 1\n  password = SECRET")
    made = edit(file, ("(withheld-1)", "N3wer9secret"), ("port = 1", "port = 2"), ("  addons:\n", "  addons:\n    - kured\n"))
    assert made.loaded.spec.addons[1].values == {
        "user": "shop",
        "password": "N3wer9secret",
        "config": f"port = 2\npassword = {SECRET}\n",
    }
    assert "N3wer9secret" not in str([made.notes, compare(file, ("(withheld-1)", "N3wer9secret"))])


@pytest.mark.parametrize(
    ("values", "old", "new"),
    [
        (PASSWORD, "password:", "greeting:"),
        (PASSWORD, "# enough", "# (withheld-1)"),
        (PASSWORD, "(withheld-1)", "(withheld-2)"),
        (PASSWORD, "(withheld-1)", "(withheld-1"),
        (PASSWORD, "(withheld-1)", "&word (withheld-1)\n        greeting: *word"),
        (PASSWORD, "password: (withheld-1)", "(withheld-1): 1"),
        ("password: 'SECRET #2'", "'", ""),
        ("password: 'SECRET: 2'", "'", ""),
        ("# password: SECRET", "password: ", ""),
    ],
)
def test_edit_that_would_show_or_damage_a_secret_is_refused(file, values, old, new):
    write(file, values)
    assert refuse(edit, file, (old, new)) == "config/masked-value"


def watch_member(files, old, new):
    """Return all that a member sees of an edit, up to the editor's next text."""
    for path in files:
        os.utime(path, (1, 1))
    shown = read_files_for_editor(load(files))
    typed = replace(shown[-1], text=shown[-1].text.replace(old, new))
    try:
        made = prepare_edit(load(files), typed, by_owner=False)
    except SlothError as error:
        return str([shown, vars(error)])
    write_spec_files(made.texts, made.before)
    return str([shown, made.notes, list_diff_lines(made, typed), [each.text for each in read_files_for_editor(load(files))]])


@pytest.mark.parametrize("values", [[PASSWORD], ["# password: SECRET"], [f"{PASSWORD}  # SECRET", "port: 1"]])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        MORE,
        ("enough", "GUESS"),
        ("user: shop", "user: shop\n        # note: GUESS"),
        ("count: 2", "count: 2, labels: {note: GUESS}"),
        ("count: 2", "count: GUESS"),
        ("count: 2", "count: *GUESS"),
        ("count: 2", "count: 'GUESS"),
        ("count: 2", 'count: "\\UFFFFFFFF GUESS"'),
        ("count: 2", "GUESS: 2"),
        ("name: work", "name: GUESS"),
        ("(withheld-1)", "GUESS"),
    ],
)
def test_member_sees_the_same_whether_a_guess_is_right_or_wrong(tmp_path, values, old, new):
    guess = str(uuid4().int)[:12]  # new each time, and first wrong: the masker never forgets
    files = [tmp_path / f"{number}.yaml" for number in range(len(values))]
    seen = []
    for secret in (SECRET, guess):
        for path, text in zip(files, values, strict=True):
            write(path, text.replace("SECRET", secret))
        seen.append(watch_member(files, old, new.replace("GUESS", guess)))
    assert seen[0] == seen[1] and SECRET not in seen[0]


def test_member_writes_text_once_the_secrets_are_references(file):
    write(file, PASSWORD)
    assert "{env: NAME}" in watch_member([file], "enough", "plenty")
    file.write_text(SPEC + "      secrets: {password: {env: DB_PASSWORD}}\n")
    assert "# plenty" in watch_member([file], "enough", "plenty")


@pytest.mark.parametrize("values", [{"pools.work.labels.note": SECRET}, {f"pools.work.labels.{SECRET}": "1"}])
def test_member_cannot_save_a_guess_through_the_assistant(file, tmp_path, values):
    write(file, PASSWORD)
    options = Options(files=(file,), state_dir=tmp_path)
    member = SimpleNamespace(is_owner=False)
    scope = SimpleNamespace(options=options, actor=member, cluster=SimpleNamespace(name_in_source="demo"))
    assert refuse(asyncio.run, dry_run_operation(scope, EditSpec(values=values), tmp_path)) == "web/spec-field"


def test_text_copied_from_the_page_is_no_valid_spec(file):
    write(file, PASSWORD)
    file.write_text(read_files_for_editor(load([file]))[0].text)
    assert refuse(load, [file]) == "config/masked-value"


@pytest.mark.parametrize("values", ["password: SECRET: [", "password: !SECRET", "password: *SECRET", "\tpassword: SECRET"])
def test_broken_file_is_not_quoted(file, tmp_path, values):
    write(file, values)
    assert refuse(find_spec, Options(files=(file,), state_dir=tmp_path), "demo").startswith("config/")


def test_new_secret_in_the_file_outdates_the_text(file):
    write(file, PASSWORD)
    os.utime(file, (1, 1))
    (shown,) = read_files_for_editor(load([file]))
    write(file, "password: SECRET2")
    assert refuse(prepare_edit, load([file]), shown, by_owner=True) == "config/changed-meanwhile"


def test_member_edits_only_the_overlay_and_is_judged_by_its_effect(file):
    file.write_text(SPEC)
    overlay = file.with_name("prod.yaml")
    overlay.write_text("{}")
    loaded = load([file, overlay])
    base, last = read_files_for_editor(loaded)
    made = prepare_edit(loaded, replace(last, text="spec: {pools: [{name: work, count: 5}]}"), by_owner=False)
    assert list(made.texts) == [str(overlay)] and made.loaded.spec.pools[1].count == 5
    assert list(prepare_edit(loaded, base, by_owner=True).texts) == [str(file)]
    for typed in (base, replace(last, text="spec: {addons: null}")):
        assert refuse(prepare_edit, loaded, typed, by_owner=False) == "web/spec-field"
    assert refuse(prepare_edit, loaded, replace(last, file=str(file.with_name("other"))), by_owner=True) == "web/spec-field"


def test_plan_of_the_assistant_is_judged_before_its_rehearsal(file, tmp_path):
    file.write_text(SPEC + "      enabled: false\n")
    options = Options(files=(file,), state_dir=tmp_path)
    scope = SimpleNamespace(options=options, actor=OWNER, cluster=SimpleNamespace(name_in_source="demo"))
    rehearsal = dry_run_operation(scope, EditSpec(values={"addons.db.enabled": True}), tmp_path)
    assert refuse(asyncio.run, rehearsal) == "web/spec-field"


@pytest.mark.parametrize("edited", [0, 1])
@pytest.mark.parametrize("values", [(PASSWORD, "note: use SECRET"), ("# SECRET since May", PASSWORD)])
def test_secret_of_one_file_is_withheld_in_the_others(file, values, edited):
    files = [file, file.with_name("overlay.yaml")]
    for path, text in zip(files, values, strict=True):
        write(path, text)
    loaded = load(files)
    shown = read_files_for_editor(loaded)
    typed = replace(shown[edited], text=shown[edited].text + "# more\n")
    made = prepare_edit(loaded, typed, by_owner=True)
    assert SECRET not in str([shown, list_diff_lines(made, typed)])
    assert made.texts == {typed.file: files[edited].read_bytes() + b"# more\n"}


def test_diff_does_not_confirm_a_guess_at_a_secret(file):
    write(file, PASSWORD)
    for guess in (SECRET, "Tr0ub4dor8xq"):
        assert f"+# Größe: {guess}" in compare(file, ("small", guess))


def test_misspelled_metadata_is_reported_with_its_line(tmp_path):
    file = tmp_path / "sloth.yaml"
    file.write_text("spec: {pools: [{name: control, role: control-plane}]}\nmetadata: {name: demo}\n")
    with pytest.raises(ConfigError) as caught:
        edit(file, ("metadata:", "metdata:"))
    assert any(each.where == f"{file}:2:1" and "`metadata`" in each.hint for each in list_individual_errors(caught.value))
    with pytest.raises(ConfigError):
        edit(file, ("metadata: {name: demo}", ""))
    assert refuse(edit, file, ("metadata:", "metdata:"), by_owner=False) == "web/spec-field"
