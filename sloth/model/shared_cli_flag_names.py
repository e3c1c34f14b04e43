"""The spellings of flags that several commands share."""

from collections.abc import Iterable

DATA_LOSS = ("--allow-data-loss", "--lose-volumes")  # pipelines that were copied from earlier templates pass the second
DRY_RUN = ("--dry-run",)
YES = ("--yes", "-y")
SECRETS = ("--show-secrets",)
NODE = ("--node", "--target")
OUTPUT_FORMAT = ("--output", "-o")
JSON = ("--json",)
OUTPUT_PATH = ("--out",)
RESTORE_SECRET = "--put-back"  # noqa: S105  a flag; with "secret" in its name, the argument would be masked in hints

ALLOW_DATA_LOSS = DATA_LOSS[0]  # the one spelling in hints


def allows_data_loss(words: Iterable[str]) -> bool:
    """Tell whether a command line has either spelling of `--allow-data-loss`."""
    return any(word in DATA_LOSS for word in words)
