"""Reads an edit of a Secret whose values the editor did not show."""

from __future__ import annotations

from base64 import b64encode
from copy import deepcopy

from sloth.kube.applying.extract_and_encrypt_secrets import HIDDEN
from sloth.kube.wire import Object


def resolve_masked_values(original: Object, edited: Object, live: Object) -> tuple[Object, Object]:
    """Return the original and the edited Secret for the three-way merge, with all values moved under `data`.

    A value that the user did not edit is equal in both Secrets, so the merge keeps the live value. A mask under a new key stays a
    mask, and the client refuses the mask.
    """
    base, wanted = deepcopy(original), deepcopy(edited)
    shown, data, typed = base.get("data") or {}, wanted.get("data") or {}, wanted.get("stringData") or {}
    if not all(isinstance(values, dict) for values in (shown, data, typed)):
        return original, edited  # the server names the mistake
    _move_string_data_to_data(typed, data, shown)
    data |= {key: shown[key] for key, value in data.items() if value == HIDDEN and key in shown}
    if data:
        wanted["data"] = data
    if not typed:
        wanted.pop("stringData", None)
    # After a later write nobody knows what a mask stood for. It then differs from the live value, and the merge reports a clash.
    if base["metadata"].get("resourceVersion") in (None, live["metadata"]["resourceVersion"]):
        _reveal_replaced(shown, data, live.get("data") or {})
        _reveal_replaced(_get_annotations(base), _get_annotations(wanted), _get_annotations(live))
    return base, wanted


def _move_string_data_to_data(typed: Object, data: Object, shown: Object) -> None:
    """Move the values of `stringData` to `data`.

    Unchanged values are not encoded again, because a user who renames `data` to type one value does not mean the other values as
    plain text.
    """
    for key, value in list(typed.items()):
        if not isinstance(value, str):
            continue  # the server refuses it
        del typed[key]
        if key in shown and value in (HIDDEN, shown[key]):
            data.setdefault(key, shown[key])
        else:
            data[key] = b64encode(value.encode(errors="surrogatepass")).decode()


def _reveal_replaced(shown: Object, wanted: Object, stored: Object) -> None:
    for key, value in stored.items():
        if shown.get(key) == HIDDEN and wanted.get(key) != HIDDEN:
            shown[key] = value


def _get_annotations(item: Object) -> Object:
    return item["metadata"].get("annotations") or {}
