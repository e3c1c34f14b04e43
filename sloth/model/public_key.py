"""Public SSH keys as lines of text."""


def bare(line: str) -> str:
    """A public key without its comment, for comparisons: `type base64`."""
    return " ".join(line.split()[:2])
