"""`vault_in`, for programs that import it from here: it is in `sloth.state.connections`."""

from sloth.state.connections import vault_in

__all__ = ["vault_in"]
