"""`vault_in`, for programs that import it from here: it is in `sloth.state.connections`."""

from sloth.model.deprecation import moved_module
from sloth.state.connections import vault_in

__all__ = ["vault_in"]

moved_module(__name__, "sloth.state.connections", since="0.1")
