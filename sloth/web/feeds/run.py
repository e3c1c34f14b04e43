"""The feed `run`, which streams the progress of one run."""

from __future__ import annotations

import asyncio
import time
from dataclasses import asdict
from typing import Any

import msgspec

from sloth.model.progress_event_types import Event
from sloth.web.live_feed_types import FeedRequest, Frames
from sloth.web.runs.authorize_and_read_run import open_run, read_run_detail
from sloth.web.runs.progress_board import ProgressBoard, parse_event_line
from sloth.web.runs.run_files import RunFolder, Start
from sloth.web.shared_server_state import Server

_PAUSE = 0.25  # seconds between two looks at the files
_SENT_EVENTS = 1000  # of a frame, the newest; /lines has all


class _Message(msgspec.Struct):
    run: str


class _RunFrameReader:
    def __init__(self, server: Server, folder: RunFolder, start: Start) -> None:
        self._server = server
        self._folder, self._start, self._board, self._offset = folder, start, ProgressBoard(), 0

    def read_frame(self) -> dict[str, Any]:
        run = read_run_detail(self._server, self._folder, self._start)  # before the lines: if it has ended, they are complete
        events: list[Event] = []
        while True:
            lines, self._offset = self._folder.read_lines(self._offset, _SENT_EVENTS)
            if not lines:
                break
            events += map(parse_event_line, lines)
            for event in events[-len(lines) :]:
                self._board.fold(event)
            del events[:-_SENT_EVENTS]
        return {"run": run.model_dump(mode="json"), "board": self._board.describe(), "events": list(map(asdict, events))}


async def follow_run(request: FeedRequest) -> Frames:
    """One run, live. It ends with the run.

        {"id": 1, "open": "run", "run": ID}

    A frame has `run` as /api/runs/{run} gives it, `events` since the last frame (at most 1,000), the server's time as `now`, and
    `board`: `phases`, `nodes` with their steps, `held` (the pods and disruption budgets that hold a drain) and `notes`.
    """
    reader = _RunFrameReader(request.server, *await open_run(request.server, request.caller, request.parse(_Message).run))
    shown = None
    while True:
        frame = await asyncio.to_thread(reader.read_frame)
        if frame["events"] or frame["run"] != shown:
            shown = frame["run"]
            yield {**frame, "now": time.time()}
        if frame["run"]["state"] != "running":
            return
        await asyncio.sleep(_PAUSE)
