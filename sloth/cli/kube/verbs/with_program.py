"""`sloth kube with`: runs any program against a cluster, with sloth's credentials and route."""

from __future__ import annotations

from typing import Annotated

from sloth.cli.kube.arguments import Argument, verb
from sloth.cli.kube.target import KubeTarget
from sloth.model.options import Outcome

Command = Annotated[list[str], Argument("-- PROGRAM", "The program and its arguments; `--` is optional.", ends_options=True)]


@verb("with", "sloth kube with kubectl get pods", "sloth kube with --cluster prod helm list -A")
def with_program(target: KubeTarget, command: Command) -> Outcome:
    """Run kubectl, helm, k9s or any other program on the cluster."""
    from sloth.runtime.programs.child_process import run_child
    from sloth.runtime.programs.environment import grant_access
    from sloth.runtime.programs.kubectl_helm import find_program

    with target.client() as client:
        program = find_program(command[0], client)
        with grant_access(client) as environment:
            if target.namespace:
                environment.pop("HELM_NAMESPACE", None)  # it would overrule the option
            return Outcome("", exit=run_child([program, *command[1:]], environment))
