"""`send_to_folder`, for programs that import it from here: it is in `sloth.backup_store.scripts`."""

from sloth.backup_store.scripts import send_to_folder
from sloth.model.deprecation import moved_module

__all__ = ["send_to_folder"]

moved_module(__name__, "sloth.backup_store.scripts", since="0.1")
