"""What a command that worked tells to type next has the options that say which cluster is meant."""

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.execute_and_print_outcome import execute

COVERS = ("sloth/runtime/execute_and_print_outcome.py", "sloth/add_options_to_hints.py")


def test_the_next_line_names_the_cluster(capsys):
    done = Outcome("Backup", text="made\nnext: sloth backup verify")
    assert execute(Options(cluster="shop", state="s3://b/p"), lambda: done) == 0
    assert capsys.readouterr().out == "made\nnext: sloth backup verify --cluster shop --state s3://b/p\n"


def test_what_is_said_already_stays(capsys):
    execute(
        Options(cluster="shop"),
        lambda: Outcome("Up", text="next: sloth kubeconfig -f shop.yaml --merge\nnext: kubectl get nodes"),
    )
    assert capsys.readouterr().out == "next: sloth kubeconfig -f shop.yaml --merge\nnext: kubectl get nodes\n"
