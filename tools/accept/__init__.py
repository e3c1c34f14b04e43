"""The acceptance run: one short-lived cluster in a real account. See docs/guide/accept.md."""
