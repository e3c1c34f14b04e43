"""Checks that the optional libraries for `sloth ui` are installed."""

from __future__ import annotations

from importlib.util import find_spec

_LIBRARIES = ("fastapi", "uvicorn", "argon2", "authlib", "joserfc", "limits")


def require_web_extra() -> None:
    """Raise UsageError if a library of the `web` extra is not installed."""
    if missing := [name for name in _LIBRARIES if not find_spec(name)]:
        from sloth.errors import UsageError
        from sloth.install_hints import suggest_extra_install

        detail = f"missing: {', '.join(missing)}"
        raise UsageError(
            "web/extra-missing", "the web UI needs the extra `web`", detail=detail, hint=suggest_extra_install("web")
        )
