"""Defines the grammar rules for questions. Earlier rules win."""

from __future__ import annotations

from sloth.assistant.english.change_rules import CONTAINER, REPLICAS
from sloth.assistant.english.match_sentence_to_rules import Rule

_SINCE = (
    r"(?:(?:since|--since|in|over|during|from|within)[ =])?(?:the )?(?:(?:last|past) )?"
    r"(?:(?P<span>\d+(?:\.\d+)?) ?(?P<unit>s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|weeks?)"
    r"|(?:(?<=last )|(?<=past )|an? )(?P<unit2>minute|hour|day|week)|(?P<unit3>today|yesterday))(?: ago)?"
)
BROKEN = (
    r"wrong|broken?|fail(?:s|ed|ing|ures?)?|crash\S*|dying|dies|died|dead|down|stuck|pending|unhealthy"
    "|unavailable|unreachable"
    r"|notready|not-ready|oom\S*|evicted|restarting|restarts|flapping|hang(?:s|ing)?|errors?|erroring"
    "|problems?|issues?|trouble"
    "|slow|degraded|sick|unschedulable|imagepullbackoff|errimagepull|terminating|misbehaving|acting up"
    r"|5\d\ds?|timing out"
    "|(?:not|never|no longer|stopped) (?:be |being |getting |yet )?(?:ready|running|run|work|working"
    r"|start\w*|com(?:e|ing) up|up|respond\w*|healthy"
    r"|available|reachable|schedul\w+|answer\w*|bound|serving)"
)
_SYMPTOMS = (
    r"containercreating|finish\w*|scaling|reach|access|anyone|nobody|nothing|users|returning|4\d\ds?|times? out|"
    f"{BROKEN}|not|no|never|ready|keeps?|kept|still|again|always|constantly|getting|killed|going on"
    "|happening|happened|looping"
    "|loop|state|status|running|working|work|start|starting|come up|endpoints|traffic|seems?|looks?|matter"
    "|up|anything|something"
    "|things?|reason|cause|out of memory|anymore|and|everything|full|scheduled|because|why|explain|caus(?:es"
    "|ing)|rollout|gives?|returns?|throws?"
    "|(?:that|which) (?:are|is|keep|do)"
)
_REACH = "reach|connect to|talk to|access|call|resolve|get to|communicate with|reaching|connecting to|talking to"
_AUXILIARY = "(?:can|does|is|will|not|able to)"
_NOBODY = r"(?:i|we|not|to|why|anyone|anybody|nobody|users|people)\b"
_ACCESS = (
    "(?P<verb>get|list|watch|create|update|patch|delete|read|see|view|access|edit|change|modify|write|remove|exec|impersonate)"
)

QUESTIONS = (
    Rule("help", ("help|commands|examples|what (?:can|do) (?:you|i) (?:do|ask|know)|hi|hello|hey",), (), "none"),
    Rule(
        "approve",
        ("^(?:approve|accept|confirm|yes|y|yep|ok|okay|do it|go ahead|apply it|run it|sure)",),
        (r"plan|[0-9a-f]{4,64}|do it",),
        "none",
    ),
    Rule("plans", ("plans|proposals|approvals?",), ("waiting|pending|open|needs?",), "none"),
    # A workload may be called `crashy` or `backup`.
    Rule("why", (r"^(?:what is (?:wrong|the matter|up|going on) with|diagnose|debug|troubleshoot) (?P<name>\S+)$",)),
    Rule(
        "why", (rf"^why (?:is|does|was|did|will)(?: not)? (?P<name>crash\S*|oom\S*|(?!not )(?:{BROKEN}))(?= \S)",), (_SYMPTOMS,)
    ),
    Rule(
        "scan",
        ("scan|security(?! ?context)|secure|insecure|vulnerab(?:le|ility|ilities)|cves?|cis|hardened|compliant|compliance",),
        ("run|how|security|scan|audit|findings?|issues?|problems?|known|benchmark|score|check|posture|report|pass|cis|cves?",),
        "none",
    ),
    Rule("who-can", ("who", "can|may|(?:is )?allowed to|has|have", _ACCESS), ("into|permissions?|rights?|to",), "needed"),
    Rule(
        "can-i",
        ("^(?:auth )?(?:can[ -]i|may i|am i allowed to|do i have (?:permission|the right) to)", _ACCESS),
        ("into",),
        "needed",
    ),
    Rule(
        "what-if",
        (
            "what if|what (?:would |will )?happens? (?:if|when)|if|simulate|survive|tolerate|afford|without|impact",
            "fails?|failed|failure|drain|reboot|dies|died|(?:goes|went|is) (?:down|away|offline|lost)|crashes|lose"
            "|lost|losing|loss|outage|breaks|down",
        ),
        (r"(?:availability )?zone (?P<zone>(?!~)\S+)", "and|if|happens?|survive|ok|fine|1|could"),
        "loose",
    ),
    Rule(
        "fit",
        ("fits?|room|capacity|headroom|space(?= for)|how many more|how far",),
        (
            r"(?P<cpu>[\d.]+m?) ?(?:cpus?|cores?)|(?P<cpu2>\d+m)",
            r"(?P<memory>[\d.]+) ?(?P<unit>[mg]i?b?)(?: of)?(?: memory| ram)?",
            rf"{REPLICAS}|\d+|more|left|enough|run|add|scale|like|and|into|still|could|another|free|spare|fits?",
        ),
    ),
    Rule(
        "reach",
        (rf"(?P<source>(?!{_NOBODY})[\w/.-]+) (?:{_AUXILIARY} ){{0,3}}(?:{_REACH}) (?P<destination>.+)",),
        (f"why|{_AUXILIARY}|how come|pods?",),
        "none",
    ),
    Rule(
        "why-drain",
        ("why|stuck|hangs?|hanging|blocks?|blocked|blocking", "drain|drained|draining"),
        (f"{_SYMPTOMS}|blocks?|blocked|blocking",),
    ),
    Rule(
        "logs",
        ("logs?|output|stdout|logged|logging",),
        (
            "(?P<previous>previous|--previous|-p|crashed|before (?:the|it) (?:crash|crashed|restart|restarted)|last crash)",
            _SINCE,
            r"(?:(?:last|tail|--tail)[ =])(?P<tail>\d+)(?: lines)?|(?P<tail2>\d+) lines",
            CONTAINER,
            "tail|(?P<errors>error)s?|recent|latest|last|read|fetch|lines|say|says|container|run",
        ),
    ),
    Rule("events", ("events?|(?P<warnings>warnings?)",), (_SINCE, "(?P<warnings>warnings?)|recent|latest|last|happened")),
    Rule(
        "drift",
        ("drift|drifted|drifting|out of sync|in sync|(?:differs?|different|differences?|match|matches)(?=.* (?:spec|git))",),
        ("spec|git|anything|config|configuration|between|and|detect",),
        "none",
    ),
    Rule(
        "changed",
        (
            "changed|changes|(?<=who )(?:deleted|scaled|restarted)|history|timeline|revisions|deployed|modified"
            r"|what happened(?! to\b)|(?<=thing )change|(?<=anyone )change|(?<=someone )change|what is new",
        ),
        (_SINCE, "who|when|recent|recently|lately|last|latest|(?:any|some)(?:thing|one)|rollout|just|before it broke"),
    ),
    Rule(
        "backups",
        ("backups|snapshots|backup|backed up",),
        ("when|last|latest|newest|recent|taken|made|old|exist|etcd|status|working|ok",),
        "none",
    ),
    Rule(
        "certificates",
        ("certs?|certificates?|tls",),
        ("when|expire[sd]?|expiry|expiring|expiration|valid|still|soon|long|status|ok|going|dates?",),
        "none",
    ),
    Rule(
        "forecast",
        (
            "forecasts?|predict|prediction|projection|trends?|run(?:ning)? out|(?:be|get|getting|run) full|fill(?:s"
            "|ing)? up|how long|go wrong|how full|(?:disk|storage) (?:usage|space)|space (?:is )?left"
            "|(?<=^when is the )disk full",
        ),
        ("when|until|till|disks?|space|memory|storage|full|etcd|last|soon|going|usage",),
        "loose",
    ),
    Rule(
        "suggest",
        (
            r"suggest|suggestion|suggestions|recommend|recommendation|recommendations|advice|optimise|optimi[sz]ations?|optimize|right-?siz\w+|save"
            r"|savings?|cheaper|waste|wasted|wasting|improve|improvements?"
            r"|over-?(?:provisioned|sized)|(?:reduce|cut|lower) (?:the |my |our )?(?:costs?|bill|spend)",
        ),
        ("money|savings?|where|costs?|could|should",),
        "loose",
    ),
    Rule(
        "cost",
        ("costs?|costing|spend|spending|spent|bill|price|pay|paying|expensive|money",),
        (
            "(?:by |per |each )?(?P<by>namespace|workload|deployment|app|pool|node)s?",
            "(?:per |a |this )?month|monthly|most|total|breakdown",
        ),
        "loose",
    ),
    Rule(
        "anomalies",
        ("anomaly|anomalies|anomalous|unusual|odd|strange|weird|spikes?",),
        ("anything|something|going|happening",),
        "none",
    ),
    Rule(
        "top",
        (
            "top|usage|utili[sz]ation|uses?|using|consumes?|consuming|consumption|eat(?:s|ing)|hogs|hogging|busiest|busy|load|hungry",
        ),
        (
            "(?P<resource>memory|mem|ram|cpu)",
            "(?P<what>nodes|pods|node$|pod$|(?<=which )(?:node|pod))",
            "most|highest|who|by|and|resources?|usage|consumers|sorted|up|use",
        ),
    ),
    Rule(
        "versions",
        ("versions?|outdated|up to date|upgrade",),
        (r"kubernetes|k8s|kubelet|nodes|running|run|runs|using|use|available|v?[\d.]+",),
        "none",
    ),
    Rule("images", ("images?|versions?|tag",), ("running|run|runs|using|uses?|used|deployed",), "needed"),
    Rule("describe", ("describe|inspect|details?|yaml|manifest|definition|info|information|config|configuration",), ("-o|as",)),
    Rule(
        "describe",
        (
            "^(?:what|which|how|show|list|get)",
            "ip(?: address)?|ports?|env(?:ironment)?(?: vars?| variables?)?|limits?|requests|probes?|old|age|often|many times",
        ),
        ("listen(?:s|ing)?|uses?|set|restarted|restarts",),
        "needed",
    ),
    Rule("health", ("^check|health",), ("everything|health|check|report|run",), "none"),
    Rule(
        "health",
        ("health|healthy|healthcheck|status|ok|okay|fine|well|alright|good|overview|summary|doing|how is|how are",),
        ("everything|things|nodes|health|status|overall|doing|going|looking",),
        "none",
    ),
    Rule("why", ("^(?P<bare>why|why not|why is that)$",), (), "none"),
    Rule(
        "why",
        (
            "why|how come|needs? attention|should (?:i )?worry|diagnose|debug|troubleshoot|investigate|analy[sz]e"
            f"|the matter|up with|going on|happened to|{BROKEN}",
        ),
        (f"{_SYMPTOMS}|pods|nodes$|deployments|workloads|services|apps|find",),
        "loose",
    ),
    Rule(
        "why",
        ("^(?:is|are|does|how is|check(?: if| whether)?)", "ok|okay|fine|healthy|ready|up|running|working|work|alive|well|doing"),
        (),
        "needed",
    ),
    Rule("why", ("health|^check",), (), "needed"),
    Rule(
        "pods",
        ("pods|where|(?:what|which) (?:is )?(?:runs|running)|(?:what|which) nodes? (?:is|are|does|runs?)",),
        ("running|runs?|scheduled|belong",),
        "needed",
    ),
    Rule("all-pods", ("(?:what|everything|all)(?: that)? (?:is )?(?:runs|running)|everything|^get all",), (), "none"),
    Rule("again", ("^(?:what about|how about|same for)",), (), "needed"),
    Rule(
        "show",
        (
            "^(?!what (?:is|are) an? |how (?:do|does|can|to) )(?:show|list|ls|get|display|see|view|what|which"
            "|how many|count|give me|find|status|are there|do (?:i|we) have)",
        ),
        (
            r"(?:-l|--selector|(?:with )?label(?:s|ed|led)?)[ =](?P<labels>\S+)",
            "exist|running|status|state|replicas|available|total",
        ),
        "needed",
    ),
    Rule("show", (r"^(?P<only>[\w./-]+)$",), (), "none"),
)
