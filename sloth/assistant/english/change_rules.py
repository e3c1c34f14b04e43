"""Defines the grammar rules for sentences that request a change. Earlier rules win."""

from __future__ import annotations

from functools import partial

from sloth.assistant.english.match_sentence_to_rules import Rule

_change_rule = partial(Rule, changes=True)

REPLICAS = "replicas?|instances?|copies|copy|pods?"
_MACHINES = "worker nodes?|nodes?|workers?|machines?|servers?"
_NEW = "(?:more|new|extra|additional)"
_POOL = (
    r"(?:(?:to|from|in) )?(?:the )?(?:(?:node ?)?pool (?P<pool>(?!to\b)[a-z][\w-]*)|(?P<pool2>(?!(?:the|to"
    r"|from)\b)[\w-]+) pool)"
)
_CLUSTER = "(?:(?:to|from) )?(?:the |my |our |this )?(?:whole )?cluster"
_SET = "set|change|update|make|put|configure|adjust|switch"
_REMOVE = "delete|remove|rm|destroy|kill|drop|get rid of|tear down|erase"
_UP = "increase|raise|bump|grow|up|out"
_DOWN = "decrease|reduce|lower|shrink|down"
_DIRECTION = f"(?P<up>{_UP})|(?P<down>{_DOWN})"
CONTAINER = r"(?:container |-c |--container[ =])(?P<container>(?!(?:image|of|to)\b)[\w-]+)"
_PAIRS = r"(?P<pairs>[\w./-]+=\S*(?: (?:and )?[\w./-]+=\S*)*)"
_VARIABLE = r"(?-i:[A-Z][A-Z0-9_]+)"
_ENV = "env vars?|environment variables?|env variables?|env|environment|variables?|var"
_VERSION = r"v\d[\w.-]*|\d+\.\d[\w.-]*|latest"
_AMOUNT = r"(?P<amount>\d+(?:\.\d+)?) ?(?P<unit>[kmg]i?b?|megabytes?|gigabytes?|gigs?|megs?|millicores?)?"

CHANGES = (
    _change_rule(
        "undo",
        ("undo|revert|take back|reverse",),
        ("last|latest|previous|most recent|apply|change|edit|plan|that|it|this",),
        "none",
    ),
    _change_rule("undo", ("roll ?back", "(?:last|latest|previous) (?:apply|change|edit|plan)"), (), "none"),
    _change_rule(
        "rollback",
        ("roll ?back|revert|undo|roll(?=.* back)|go back|downgrade",),
        (
            r"(?:to )?(?:revision |rev |--to-revision[ =])(?P<revision>\d+)",
            "(?:to )?(?:the |its )?(?:previous|prior|last|earlier|old) (?:version|revision|release|rollout|deploy"
            "|deployment|image)|to previous",
            "back|rollout",
        ),
    ),
    _change_rule(
        "pool-size",
        (f"scale|resize|{_SET}|grow|shrink", _POOL, r"to (?P<count>\d+)"),
        (f"{_MACHINES}|count|size|up|down",),
        "none",
    ),
    _change_rule(
        "pool-size",
        (f"scale|resize|{_SET}", rf"(?:the )?(?:workers|nodes) to (?P<count>\d+)|to (?P<count2>\d+) (?:{_MACHINES})"),
        (_CLUSTER, "number|up|down"),
        "none",
    ),
    _change_rule(
        "add-nodes",
        (
            "add|create|provision|spin up|(?:give|get) me|grow|scale (?:up|out)|another",
            rf"(?:by )?(?P<count>\d+) (?:{_NEW} )?(?:{_MACHINES})|(?:an? |another )?(?:{_NEW} )?(?:{_MACHINES})(?<!s)",
        ),
        (_CLUSTER, _POOL, r"to (?P<pool>[a-z][\w-]*)"),
        "none",
    ),
    _change_rule("add-nodes", (rf"(?P<count>\d+) {_NEW} (?:{_MACHINES})",), (_CLUSTER, _POOL), "none"),
    _change_rule(
        "add-nodes",
        ("grow|increase|scale(?=.* (?:up|out) )", rf"by (?P<count>\d+)(?: (?:{_MACHINES}))?", f"{_POOL}|{_CLUSTER}"),
        ("up|out",),
        "none",
    ),
    _change_rule(
        "remove-nodes",
        (rf"(?P<count>\d+) (?:(?:less|fewer) (?:{_MACHINES})|(?:{_MACHINES}) (?:less|fewer))",),
        (_CLUSTER, _POOL),
        "none",
    ),
    _change_rule(
        "remove-nodes",
        ("shrink|reduce|scale(?=.* down )", rf"by (?P<count>\d+)(?: (?:{_MACHINES}))?", f"{_POOL}|{_CLUSTER}"),
        ("down",),
        "none",
    ),
    _change_rule(
        "remove-nodes",
        (f"{_REMOVE}|take away|shrink|scale (?:down|in)", rf"(?:by )?(?:(?P<count>\d+)|an?) (?:{_MACHINES})"),
        (_CLUSTER, _POOL, r"from (?P<pool>[a-z][\w-]*)"),
        "none",
    ),
    _change_rule(
        "scale-by",
        (f"(?P<up>add)|(?P<down>{_REMOVE})", rf"(?<!to )(?:(?P<count>\d+)|an?|another) (?:more |extra )?(?:{REPLICAS})"),
        ("to|from",),
    ),
    _change_rule("scale-by", (_DIRECTION, r"by (?P<count>\d+)"), (f"scale|{REPLICAS}|number",)),
    _change_rule(
        "scale-by",
        (rf"(?P<count>\d+) (?:(?P<up>more|extra)|(?P<down>less|fewer)) (?:{REPLICAS})",),
        ("give|get|run|needs?|start",),
    ),
    _change_rule("scale-by", (rf"(?P<count>\d+) (?P<up>more) (?P<name>\S+) (?:{REPLICAS})",), ("add|run|start|spin up",)),
    _change_rule("scale", (rf"^(?:run )?(?P<count>\d+) (?P<name>(?!more|less|fewer)\S+) (?:{REPLICAS})$",)),
    _change_rule("scale-double", ("double",), (f"{REPLICAS}|number",), "needed"),
    _change_rule(
        "autoscale",
        (
            "auto-?scale|auto scale|autoscaling|autoscaler|hpa|scale(?=.* (?:automatically|between))",
            r"(?:between |from )?(?P<least>\d+)(?: and | to |-|\.\.)(?P<most>\d+)|(?:max|maximum|--max|up to"
            r"|at most)[ =](?P<most2>\d+)",
        ),
        (
            r"(?:min|minimum|--min|at least)[ =](?P<least>\d+)",
            r"(?:at |when |above )?(?:cpu )?(?P<percent>\d+) ?(?:%|percent)(?: cpu)?"
            r"|--cpu(?:-percent)?[ =](?P<percent2>\d+)%?",
            f"{REPLICAS}|automatically|enable|add|create|set up|set|an?|to|with|and|target",
        ),
    ),
    _change_rule(
        "resources",
        (r"(?P<resource>memory|mem|ram|cpus?|cores?)(?:=(?P<given>\S+))?", f"(?:to |at )?{_AMOUNT}"),
        (r"(?P<bound>limits?|requests?|cap)", CONTAINER, _DIRECTION, f"{_SET}|give|needs?|allow|cores?|an?|to|resources"),
    ),
    _change_rule(
        "resources",
        (r"(?:--(?P<bound>limits|requests)[ =])?(?P<resource>memory|cpu)=(?P<amount>[\d.]+)(?P<unit>\w*)",),
        (r"(?P<bound>limits?|requests?)", CONTAINER, f"{_SET}|resources"),
    ),
    _change_rule(
        "image",
        ("image|(?P<tag>image tag|tag)", r"(?:(?P<container>[\w-]+)=|(?:to|with) )(?P<image>(?!use\b)[\w.:/@-]+)$"),
        (CONTAINER, f"{_SET}|upgrade|replace|bump|container"),
    ),
    _change_rule(
        "image",
        (
            r"(?:(?:use|to|with|run) )?(?:the )?(?:image )?(?P<image>[\w.:/-]+[:@][\w.:-]+)",
            f"{_SET}|upgrade|(?:re)?deploy|roll out|bump|image|^~(?= for| on)",
        ),
        (CONTAINER, f"{_SET}|image|to|use|container"),
    ),
    _change_rule(
        "image",
        ("update|upgrade|bump|switch|deploy", rf"(?:to )?(?:(?:version|tag) (?P<image>[\w.-]+)|(?P<image2>{_VERSION}))"),
        (CONTAINER, "to"),
    ),
    _change_rule("unset-env", (f"unset|{_REMOVE}|clear", f"(?P<key>{_VARIABLE})"), (CONTAINER, f"{_ENV}|from"), "needed"),
    _change_rule("unlabel", (rf"(?:{_REMOVE}) (?:the )?(?:label (?P<key>[\w./-]+)|(?P<key2>[\w./-]+) label)",), ("from",)),
    _change_rule("unlabel", ("label", r"(?P<key>[\w./-]+)-")),
    _change_rule("label", ("labels?|tag", _PAIRS), (f"{_SET}|add|with|as|to|a|--overwrite",)),
    _change_rule("env", (_ENV, _PAIRS), (CONTAINER, f"{_SET}|add|to|an?")),
    _change_rule("env", (f"{_SET}|add|export", f"(?=(?-i:[A-Z][A-Z0-9_]*)=){_PAIRS}"), (CONTAINER, "to")),
    _change_rule("env", (rf"(?P<key>{_VARIABLE})(?= (?:\S+ )*to )", r"to (?P<value>\S+)", _SET), (CONTAINER, _ENV)),
    _change_rule(
        "scale",
        (f"scale|resize|set|bring|cut|drop|{REPLICAS}|{_DIRECTION}", r"(?:from (?P<present>\d+) )?to (?P<count>\d+)"),
        (f"scale|{_SET}|take|bring|go|cut|drop|{REPLICAS}|number|count|back", _DIRECTION),
    ),
    _change_rule(
        "scale",
        (rf"(?P<count>\d+) (?:{REPLICAS})|(?:--)?replicas[ =](?P<count2>\d+)",),
        (f"scale|{_SET}|run|running|go|give|have|with|to|at|use|needs?|should",),
    ),
    _change_rule("scale", ("scale|make", r"x?(?P<count>\d+)")),
    _change_rule(
        "stop",
        ("stop|take(?=.* offline)|shut ?down|turn off|switch off|(?:turn|shut)(?=.* (?:off|down)$)",),
        ("off|offline|down",),
        "needed",
    ),
    _change_rule(
        "expose",
        ("expose|publish|(?:create|add|make) (?:an? )?(?:service|svc)(?= for)",),
        (
            r"(?:(?:on|at) (?:port )?|port |--port[ =])(?P<port>\d+)",
            r"(?:(?:as|via|with) (?:an? )?|--type[ =])(?P<type>node ?port|load ?balancer|cluster ?ip)(?: service)?",
            "as a service",
        ),
    ),
    _change_rule(
        "uncordon",
        (
            "un-?cordon|undrain|(?:mark|make)(?=.* schedulable)|(?:allow|resume|enable) scheduling|(?:put|bring)(?=.* back in)"
            "|(?:let|allow) pods(?: to)?(?: run)?",
        ),
        ("as|schedulable|again|and|back in(?:to)? (?:service|rotation)",),
        "several",
    ),
    _change_rule(
        "drain",
        (
            "drain|empty|evacuate|(?:evict|move) (?:all |the |all the )?(?:pods|workloads|everything) (?:from|off"
            "|away from)|take(?=.* out of)|put(?=.* maintenance)",
        ),
        ("and|cordon|(?:into )?maintenance(?: mode)?|safely|out of (?:service|rotation)",),
        "several",
    ),
    _change_rule(
        "cordon",
        (r"cordon(?: off)?|(?:mark|make)(?=.* unschedulable)|(?:stop|disable) scheduling(?: pods)?",),
        ("as|unschedulable|and",),
        "several",
    ),
    _change_rule("pause", ("pause|suspend|freeze|hold",), ("rollouts?|updates",)),
    _change_rule("resume", ("resume|un-?pause|unsuspend|unfreeze|continue(?=.* rollout)",), ("rollouts?|updates",)),
    _change_rule("renew", ("renew|rotate|refresh", "certs?|certificates?"), (f"all|{_CLUSTER}",), "none"),
    _change_rule(
        "restart",
        ("restart|re-start|reboot|bounce|redeploy|recycle|reload|kick|roll",),
        (r"a|do|give|trigger|perform|needs?|rollout|rolling|gracefully|again|all(?= (?:the )?(?:\S+ )?pods(?: of|$))",),
    ),
    _change_rule("replace", ("replace|recreate|rebuild|reprovision|swap out",), ("with a (?:new|fresh) (?:1|node|machine)",)),
    _change_rule(
        "backup",
        ("back ?up|(?:back)(?=.* up$)|(?:take|make|create)(?: an?)?(?: etcd)? snapshot|snapshot(?= etcd)",),
        (_CLUSTER, "take|make|create|run|do|start|trigger|an?|new|fresh|etcd|up|control plane|everything"),
        "none",
    ),
    _change_rule("addon", ("install|(?:enable|add|set up|deploy)(?=.* add-?on)|enable",), (f"add-?on|{_CLUSTER}",), "needed"),
    _change_rule("recover", ("recover|self-?heal",), (_CLUSTER,), "none"),
    _change_rule("up", ("apply|sync|reconcile|fix|remove|correct", r"spec|drift|sloth\.yaml"), (), "none"),
    _change_rule(
        "fix",
        ("fix|repair|mend|heal|solve|resolve",),
        (f"{_CLUSTER}|how (?:do|can|should) (?:i|we)|how to|everything|all|problems?|issues?|what(?:ever)? is (?:wrong|broken)",),
    ),
    _change_rule("delete", (_REMOVE,), (_CLUSTER,), "needed"),
)
