"""Regenerate `sloth/config/schema/kubelet-MINOR.json`, for the minor versions that sloth installs: `make kubelet`.

It takes k8s.io/kubelet from the Go proxy, which checks it against the checksum database.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).parent
TARGET = HERE.parents[1] / "sloth" / "config" / "schema"


def fields(version: str) -> str:
    """The schema for `0.36.0`, one line a field."""
    with tempfile.TemporaryDirectory() as name:
        (Path(name) / "main.go").write_bytes((HERE / "main.go").read_bytes())
        modules = [f"k8s.io/{module}@v{version}" for module in ("kubelet", "apimachinery")]
        env = {**os.environ, "GOFLAGS": "-mod=mod"}
        for words in (["mod", "init", "fields"], ["get", *modules], ["mod", "tidy"]):
            subprocess.run(["go", *words], cwd=name, env=env, check=True, capture_output=True)
        schema = json.loads(subprocess.run(["go", "run", "."], cwd=name, env=env, check=True, capture_output=True).stdout)
    lines = ",\n".join(f"  {json.dumps(key)}: {json.dumps(value)}" for key, value in sorted(schema["properties"].items()))
    return f'{{"type": "object", "additionalProperties": false, "properties": {{\n{lines}\n}}}}\n'


for minor in sys.argv[1:]:
    (TARGET / f"kubelet-{minor}.json").write_text(fields(f"0{minor[1:]}.0"), "utf-8")
