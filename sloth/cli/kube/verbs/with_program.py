"""`sloth kube with`: runs any program against a cluster, with sloth's credentials and route."""

from __future__ import annotations

from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, verb
from sloth.model.common_command_options import Outcome

Command = Annotated[list[str], Argument("-- PROGRAM", "The program and its arguments; `--` is optional.", ends_options=True)]


@verb("with", "sloth kube with kubectl get pods", "sloth kube with --cluster prod helm list -A")
def with_program(target: KubeTarget, command: Command) -> Outcome:
    """Run kubectl, helm, k9s or any other program on the cluster."""
    from sloth.runtime.programs.child_process import run_child
    from sloth.runtime.programs.find_kubectl_and_helm import find_program
    from sloth.runtime.programs.grant_cluster_access import grant_access

    with target.client() as client:
        program = find_program(command[0], client)
        with grant_access(client) as environment:
            if target.namespace:
                environment.pop("HELM_NAMESPACE", None)  # it would overrule the option
            return Outcome("", exit=run_child([program, *command[1:]], environment))
