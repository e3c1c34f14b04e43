"""Replaces this process with the pinned kubectl or helm, when a script under `sloth kube with` calls either by name."""

import os
import signal
import sys

from sloth.errors import SlothError
from sloth.kube.client import Client
from sloth.model.common_command_options import Options
from sloth.runtime.programs.find_kubectl_and_helm import find_program
from sloth.runtime.show_errors import report_error


def main(kubeconfig: str, name: str, *arguments: str) -> None:
    """Install the program `name`, and replace this process with that program."""
    try:
        with Client.from_kubeconfig(kubeconfig) as client:
            program = find_program(name, client)
    except SlothError as error:
        sys.exit(report_error(error, Options()))
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, which the program would inherit
    os.execvp(program, [name, *arguments])  # noqa: S606


if __name__ == "__main__":
    main(*sys.argv[1:])
