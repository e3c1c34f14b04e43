"""No safety check depends on a terminal: a script never continues where a person would have been asked."""

import re

from tests.runner.suites import ROOT

COVERS = ("sloth/runtime/confirmation.py", "sloth/runtime/prompt_for_override_flags.py", "sloth/model/user_interaction.py")

PACKAGES = ("sloth", "providers", "distributions", "addons")
# Whether an output stream is a terminal decides only how text is shown.
TERMINAL_TEST = re.compile(
    r"\b(can_ask|can_answer|can_waive|askable_flags|is_terminal_only|is_interactive)\b|(?<!stdout\.)(?<!stderr\.)\bisatty\b"
)
# Before you add a module, read docs/decisions/0170-no-terminal-only-checks.md.
ALLOWED = {
    "defines the test": (
        "model/common_command_options.py",
        "model/user_interaction.py",
        "runtime/terminal_prompts_and_progress.py",
    ),
    "a script is refused": (
        "operations/nodes/action_cordon_drain_reboot.py",
        "runtime/refuse_forged_backups.py",
        "runtime/confirmation.py",
        "runtime/report_missing_requirements.py",
        "runtime/refuse_wrong_spec.py",
        "runtime/prompt_for_override_flags.py",
    ),
    "a script gets the default answer": (
        "cli/init.py",
        "operations/state/refresh.py",
    ),
    "reads a secret, which a script passes in another way": (
        "cli/kube/verbs/create_config.py",
        "cli/ui_accounts.py",
        "contracts/assume_aws_roles.py",
        "kube/credentials.py",
        "operations/state/choose_export_encryption_key.py",
        "operations/support/command.py",
        "runtime/build_ssh_logins.py",
        "runtime/find_backup_unlock_keys.py",
    ),
    "connects a session to the terminal": (
        "cli/app/one_off_job.py",
        "cli/app/logs_and_exec.py",
        "cli/app/psql.py",
        "cli/ask_dialogue.py",
        "cli/kube/verbs/exec.py",
        "ssh/interactive_shell.py",
    ),
    "formats output": (
        "add_options_to_hints.py",
        "operations/nodes/command_exec.py",
        "runtime/execute_and_print_outcome.py",
        "terminal/github_actions.py",
        "terminal/hidden_input.py",
        "terminal/word_wrap.py",
    ),
}


def test_only_the_listed_modules_test_for_a_terminal():
    files = [path for package in PACKAGES for path in (ROOT / package).rglob("*.py")]
    found = {path.relative_to(ROOT).as_posix() for path in files if TERMINAL_TEST.search(path.read_text("utf-8"))}
    assert found == {f"sloth/{name}" for names in ALLOWED.values() for name in names}
