"""Combines all grammar rules, and lists an example sentence for each intent."""

from __future__ import annotations

from sloth.assistant.english.change_rules import CHANGES
from sloth.assistant.english.question_rules import QUESTIONS

RULES = (*CHANGES, *QUESTIONS)
EXAMPLES = {
    "Ask": (
        "what is wrong", "why is shop/web not ready", "why can't web reach cart", "is the cluster healthy",
        "list deployments in shop", "pods on work-1", "describe web", "logs of web since 10 minutes", "previous logs of web",
        "events in shop", "top pods by memory", "which image does web run", "what changed in the last hour", "is there drift",
        "when will the disks be full", "anything unusual", "cost by namespace", "suggest savings", "what if work-1 fails",
        "how many more of web fit", "who can delete secrets in shop", "which versions run", "when do the certificates expire",
        "list backups", "which plans are waiting",
    ),
    "Ask about an application": (
        "list applications", "is the site up", "which version is running", "when was shop last deployed", "is the database ok",
        "logs of the worker", "when was the last backup",
    ),
    "Get a plan": (
        "fix web", "scale web to 5", "restart web", "roll back web", "set the image of web to nginx:1.27",
        "set LOG_LEVEL=debug on web", "set the memory limit of web to 512Mi", "autoscale web between 2 and 10",
        "expose web on port 80", "delete deployment shop/web", "pause web", "resume web", "label web team=shop",
        "cordon work-1", "uncordon work-1", "drain work-1", "reboot work-1", "replace node work-1", "add 2 workers",
        "remove 1 worker", "undo the last apply", "back up the cluster", "install metrics-server", "renew the certificates",
    ),
}  # fmt: skip
