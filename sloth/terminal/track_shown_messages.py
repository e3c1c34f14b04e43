"""Tracks what a command has already shown to the user across all its runs, so that views print each message only once."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from sloth.model.progress_event_types import Event, NodeErrorWarning

WARNING = "warning: "


@dataclass
class OutputHistory:
    """The phases and warnings that one command has shown, and the warnings that it has postponed."""

    phases: set[str] = field(default_factory=set)
    warnings: set[str] = field(default_factory=set)
    postponed: dict[str, Event] = field(default_factory=dict)  # by title
    has_ending: bool = False  # whether somebody will release what is postponed

    def postpone(self, event: Event) -> bool:
        """Hold back a warning that the command's final output will probably repeat. Return whether it was held back."""
        if not (self.has_ending and isinstance(event.title, NodeErrorWarning)):
            return False
        self.postponed.setdefault(event.title, event)
        return True

    def release(self) -> list[Event]:
        """Return the postponed warnings, and forget them."""
        events, self.postponed = self.postponed, {}
        return list(events.values())

    def release_overdue(self, due: float) -> list[Event]:
        """Release the postponed warnings if the oldest is from before `due`, because a server never prints a final output."""
        is_overdue = any(event.at <= due for event in list(self.postponed.values())[:1])
        return self.release() if is_overdue else []

    def is_new_warning(self, text: str) -> bool:
        """Return whether the warning comes for the first time, and remember it."""
        is_new = text not in self.warnings
        self.warnings.add(text)
        return is_new


def unify_warning(event: Event) -> Event:
    """Turn a note that the Kubernetes client has worded as kubectl's `Warning:` into a warning."""
    if event.kind in ("note", "warning") and event.title.lower().startswith(WARNING):
        return replace(event, kind="warning", title=event.title[len(WARNING) :])
    return event
