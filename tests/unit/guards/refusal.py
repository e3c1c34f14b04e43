"""Shared by the direct tests of guards, which need no process and no cluster."""

from contextlib import contextmanager

import pytest

from sloth.errors import SlothError


@contextmanager
def refused(code):
    with pytest.raises(SlothError) as caught:
        yield caught
    assert caught.value.code == code, caught.value
