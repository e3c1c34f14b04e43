"""`send_to_folder`, for programs that import it from here: it is in `sloth.backup_store.scripts`."""

from sloth.backup_store.scripts import send_to_folder

__all__ = ["send_to_folder"]
