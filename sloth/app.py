"""Re-exports `load` and `state_of` from `sloth.runtime.spec`, for programs that import them from this module."""

from sloth.runtime.spec import load, state_of

__all__ = ["load", "state_of"]
