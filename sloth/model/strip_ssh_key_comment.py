"""Removes the comment from a public SSH key line."""


def strip_key_comment(line: str) -> str:
    """Return a public key without its comment, as `type base64`, for comparisons."""
    return " ".join(line.split()[:2])
