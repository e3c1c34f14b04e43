"""Resources by their path, as Google's and Azure's APIs keep them."""


class ApiError(Exception):
    """A cloud's refusal of a request."""

    def __init__(self, status, code, message):
        super().__init__(message)
        self.status = status
        self.code = code


class Tree(dict):
    """Maps a path to its resource."""

    def children(self, collection):
        return [item for path, item in self.items() if parent_of(path) == collection]

    def remove(self, root):
        """Delete a resource and all below it."""
        for path in [path for path in self if is_within(path, root)]:
            del self[path]


def parent_of(path):
    return path.rpartition("/")[0]


def name_of(path):
    return path.rpartition("/")[2]


def collection_of(path):
    """Return the kind of a resource: `zones/a/disks/data` -> `disks`."""
    return name_of(parent_of(path))


def is_within(path, root):
    return f"{path}/".startswith(f"{root}/")


def strings_in(value):
    """Yield every string of a JSON value."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        yield from strings_in(list(value.values()))
    elif isinstance(value, list):
        for item in value:
            yield from strings_in(item)
