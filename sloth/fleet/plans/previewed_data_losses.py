"""Lists the data losses that a preview has shown. Approving the preview allows these losses, but none that appear later."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.engine.build_and_serialize_plan import parse_plan
from sloth.model.user_interaction import digest_losses


def list_shown_losses(envelope: Mapping[str, Any]) -> list[str]:
    """Return the digests of the losses in a command's plan, question or refusal."""
    if envelope.get("errors"):
        return digest_losses(error["detail"] for error in envelope["errors"])
    if envelope["kind"] == "DryRun":
        return digest_losses([*envelope["data"]["lines"], (envelope["data"]["refusal"] or {}).get("detail", "")])
    if envelope["kind"] == "Plan":
        return digest_losses(parse_plan(envelope["data"]).list_losses())
    return digest_losses(loss["text"] for loss in envelope["data"].get("losses", ()))
