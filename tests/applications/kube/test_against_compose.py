"""Random texts mean the same to sloth as to the real Docker Compose, unless sloth refuses them."""

import json
import random
import subprocess

from sloth.errors import ConfigError
from sloth.files.env_file import read_secret_file
from tests.applications.kube.containers import render_containers, start
from tests.tools import conda

COVERS = ("sloth/files/env_file.py", "sloth/files/expand_dollar_variables.py", "sloth/applications")

PLAIN = ["a", "b7", "-", "--x", "=", "/", ":", "é", " ", ".", "@"]
ODD = [*"$'\"\\#{}()*~`&;|<>\t", "$$", "\\\\", "\\n", "\\0101", "\\'", '\\"', " #", "\n", "\n  ", "\n-", "$1", "$(x)", "\xa0"]
FORMS = ["$N", "${N}", "${N:-W}", "${N-W}", "${N:+W}", "${N+W}", "${N:?W}", "${N?W}", "$${N}"]


def draw_text(dice, names, depth=0):
    def draw_piece():
        kind = dice.random()
        if kind < 0.25 and depth < 3:
            return dice.choice(FORMS).replace("N", dice.choice(names)).replace("W", draw_text(dice, names, depth + 1))
        return dice.choice(ODD if kind < 0.45 else PLAIN)

    return "".join(draw_piece() for _ in range(dice.randrange(4)))


def draw_quoted(dice, names):
    quote = dice.choice(["", "", "'", '"'])
    return quote + draw_text(dice, names) + quote


def draw_case(dice, number):
    """Return an `envFile` and values. All cases share Compose's `.env`, so each case has its own names."""
    names, lines = [f"UNSET{number}_"], []
    for name in (f"A{number}_", f"B{number}_"):
        lines.append(f"{dice.choice(['', 'export '])}{name}{dice.choice(['=', '=', ' = '])}{draw_quoted(dice, names)}\n")
        names += [name, name]
    words = [draw_quoted(dice, names) for _ in range(2)]
    values = [
        {"env": {dice.choice(["X", names[-1]]): draw_text(dice, names), "Y": draw_text(dice, names)}},
        {"command": " ".join(["run", *words])},
        {"command": words, "entrypoint": [draw_text(dice, names)]},
    ]
    return "".join(lines), dice.choice(values)


def ask_compose(folder, services):
    (folder / ".env").write_text("".join((folder / service["env_file"]).read_text() for service in services.values()))
    (folder / "compose.yaml").write_text(json.dumps({"name": "shop", "services": services}))
    program = conda("docker-compose", "5.5.1") / "docker-compose"
    printed = subprocess.check_output([program, "config", "--format", "json"], cwd=folder, env={"HOME": str(folder)})
    return json.loads(printed.replace(b"$$", b"$"))["services"]  # its output is escaped again


def test_accepted_texts_equal_those_of_compose(tmp_path):
    dice, services, ours = random.Random(1), {}, {}
    for number in range(600):
        text, values = draw_case(dice, number)
        file = tmp_path / f"{number}.env"
        file.write_text(text)
        try:
            secrets = read_secret_file(file, strict=True)
            variables, words = start(render_containers(values, secrets)["shop"], secrets)
        except ConfigError:
            continue
        # Compose has no shell: it cuts a line off at its first operator, and refuses a line with a parenthesis.
        has_parenthesis = isinstance(values.get("command"), str) and {"(", ")"} & set(values["command"])
        if words[:2] != ["sh", "-ec"] and not has_parenthesis:
            renamed = {"environment" if key == "env" else key: value for key, value in values.items()}
            services[f"s{number}"] = {"image": "shop:1", "env_file": file.name, **renamed}
            ours[f"s{number}"] = (text, values, variables, words)
    assert len(ours) > 150
    for name, service in ask_compose(tmp_path, services).items():
        text, values, *got = ours[name]
        assert got == [service["environment"], [*(service["entrypoint"] or ()), *(service["command"] or ())]], (text, values)
