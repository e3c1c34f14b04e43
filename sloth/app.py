"""`load` and `state_of`, for programs that import them from here: they are in `sloth.runtime.spec`."""

from sloth.runtime.spec import load, state_of

__all__ = ["load", "state_of"]
