"""What the verbs of `sloth volumes` do."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from sloth.errors import Interrupted
from sloth.model.options import Options, Outcome
from sloth.model.volume import Volume
from sloth.operations.volumes.phases import ListVolumes, ResetVolumes
from sloth.phases import looks
from sloth.runtime.context import run_context
from sloth.runtime.spec import known_spec


def show_volumes(options: Options) -> Outcome:
    """Run `volumes list`. Raises SlothError."""
    volumes: list[Volume] = []
    with run_context(options, known_spec(options), "volumes", lock=False) as context:
        cluster = context.run(
            [*looks.connect_phases(context.tools), ListVolumes(volumes.extend)], context.cluster(as_recorded=True)
        )
    data = {"cluster": cluster.spec.name, "volumes": [volume.as_dict() for volume in volumes]}
    return Outcome("Volumes", data=data, text="\n".join(map(str, volumes)) or f"{cluster.spec.name}: no local volumes")


def reset_volumes(options: Options, names: Sequence[str], *, lose_volumes: bool = False) -> Outcome:
    """Run `volumes reset`. Raises SlothError."""
    done: dict[str, str] = {}
    names = list(dict.fromkeys(names))
    with run_context(options, known_spec(options), "volumes-reset") as context:
        reset = ResetVolumes(context.tools.distribution, names, lose_volumes, done.update)
        try:
            cluster = context.run([*looks.phases(context.tools), reset], context.cluster(as_recorded=True))
        except Interrupted as error:
            left = [name for name in names if name not in done]
            error.hint = shlex.join(["sloth", "volumes", "reset", *left, *(["--lose-volumes"] if lose_volumes else [])])
            raise
    data = {"cluster": cluster.spec.name, "reset": names, "notes": list(done.values())}
    return Outcome("VolumesReset", data=data, text="\n".join([*done.values(), "next: sloth health"]))
