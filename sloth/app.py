"""`load` and `state_of`, for programs that import them from here: they are in `sloth.runtime.spec`."""

from sloth.model.deprecation import moved_module
from sloth.runtime.spec import load, state_of

__all__ = ["load", "state_of"]

moved_module(__name__, "sloth.runtime.spec", since="0.1")
