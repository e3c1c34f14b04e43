"""Re-exports `load` and `state_of` from `sloth.runtime.load_spec_and_state`, for programs that import them from this module."""

from sloth.runtime.load_spec_and_state import load, state_of

__all__ = ["load", "state_of"]
