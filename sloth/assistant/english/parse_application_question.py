"""Recognizes the applications, the parts and the topic of a question by their words, in any order."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from sloth.assistant.english.match_everyday_task import Task, find_task
from sloth.assistant.english.match_sentence_to_rules import FILLER_WORDS, QUESTION_WORDS, compile_word_pattern
from sloth.assistant.english.normalization import correct_typo, normalize_sentence
from sloth.assistant.english.question_rules import BROKEN
from sloth.health.applications.verdict import Verdict

# The earlier topic wins: `did the backup fail` is about backups.
_TOPICS = {
    "logs": "logs?|logged|logging|output|tracebacks?|exceptions?"
    r"|(?:any|recent|latest|last|show|the) (?:(?:5(?:\d\d|xx) )?errors|5\d\ds)",
    "backups": r"back-?ups?|back(?:ed|ing)? up|snapshots?|restor\w+|(?:my|our) data",
    "certificate": "certs?|certificates?|ssl|tls|https",
    "versions": r"versions?|(?:re)?deploy(?:s|ed|ing)?(?: history)?|(?:last|latest|recent|the|my) deployment|deployment history"
    r"|release[sd]?|ship(?:ped)?|push(?:ed)?|roll(?:ed)?[ -]?(?:back|out)|revert|updated?|build|commit|(?:went|go|is) live$",
    "describe": "env|environment|variables?|vars?|settings",
    "top": "memory|ram|cpu|usage|resources|load|top",
    "address": "urls?|domains?|address(?:es)?|links?|hostnames?",
    "processes": "replicas?|instances?|copies|processes|parts|restart",
    "why": f"why|{BROKEN}|offline|up|online|reachable|respond(?:s|ing)?",
    "summary": "status|state|summary|overview|info|health|healthy|ok|okay|fine|good|alive|live|work(?:s|ing)?|doing",
}
_ROLES = {
    "worker": "(?:background )?workers?|queues?|background",
    "job": "(?:cron ?)?jobs?|crons?|schedule[ds]?|nightly|tasks?",
    "database": "databases?|dbs?|postgres(?:ql)?|p?sql",
    "web": "(?:web ?)?sites?|(?:web ?)?apps?|applications?|homepage|customers?|visitors?",
}
_FILLERS = (
    f"{FILLER_WORDS}|{QUESTION_WORDS}|it|its|that|when|who|where|last|latest|newest|recent(?:ly)?|previous|next|today|tonight|yesterday|night"
    "|overnight|morning|week|time|ago|still|yet|ever|run|runs|running|ran|succeed(?:ed)?|successful(?:ly)?|finish(?:ed)?|go|went"
    r"|through|out|use[sd]?|using|often|long|old|expires?|valid|safe|prod|production|(?:any|every)thing|new"
)
_OFTEN_MISTYPED = (
    *("backup", "certificate", "database", "deploy", "deployed", "deployment"),
    *("migration", "postgres", "restart", "restore", "rollback", "version"),
)
_CLUSTER = "cluster|kubernetes|k8s|kubelet|etcd|nodes?|machines?|namespaces?|control plane"


@dataclass(frozen=True)
class ApplicationQuestion:
    """A parsed question about applications.

    `applications` are the applications that the text names, directly, by a domain or by the name of one of their `processes`.
    """

    applications: Sequence[Verdict]
    processes: Sequence[str]
    roles: Sequence[str]
    topic: str
    role_words: Sequence[str]  # each may also be the name of another object
    unknown: Sequence[str]
    is_about_cluster: bool
    task: Task | None


def parse_application_question(text: str, known: Sequence[Verdict]) -> ApplicationQuestion:
    """Take names, topics and roles out of the text, and keep the words that remain."""
    rest = re.sub(r"https?://([^\s/:]+)\S*", r"\1", normalize_sentence(text).lower())
    rest = " ".join(correct_typo(word, _OFTEN_MISTYPED) for word in rest.split())
    sentence = rest

    def take(pattern: str) -> list[str]:
        nonlocal rest
        found = [each[0] for each in compile_word_pattern(pattern).finditer(rest)]
        rest = compile_word_pattern(pattern).sub("~", rest)
        return found

    named = [app for app in known if take("|".join(map(re.escape, (app.name, f"{app.namespace}/{app.name}", *app.domains))))]
    parts = [(app, process) for app in named or known for process in app.processes if process.role != "web"]
    parts = [(app, process) for app, process in parts if re.search(_build_name_pattern(process.about.name, process.name), rest)]
    for _, process in parts:
        take(_build_name_pattern(process.about.name, process.name))
    topics = [topic for topic, pattern in _TOPICS.items() if take(pattern)]
    roles = {role: words for role, pattern in _ROLES.items() if (words := take(pattern))}
    is_about_cluster = bool(compile_word_pattern(_CLUSTER).search(rest))
    take(_FILLERS)
    return ApplicationQuestion(
        applications=named or [app for app in known if any(app is owner for owner, _ in parts)],
        processes=[process.about.name for _, process in parts],
        roles=list(roles),
        topic=next(iter(topics), ""),
        role_words=[word for words in roles.values() for word in words],
        unknown=[word for word in rest.split() if word != "~"],
        is_about_cluster=is_about_cluster,
        task=find_task(" ".join([sentence, *(process.role for _, process in parts)])),
    )


def _build_name_pattern(workload: str, process: str) -> str:
    """Return a pattern that matches the names of a process, such as `emails` for `mail`.

    The name `db` is omitted, because `db` is the role of every database.
    """
    names = re.escape(workload) if process == "db" else f"{re.escape(workload)}|e?{re.escape(process.removesuffix('s'))}(?:s|er)?"
    return rf"(?<!\S)(?:{names})(?!\S)"
