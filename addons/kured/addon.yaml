name: kured
summary: Drains and reboots workers, one at a time, when their updates ask for it
stage: platform
tested: rendered
provides: [reboots]
versions:  # upstream lists each minor: kubereboot/website, content/en/docs/installation.md
  - {version: 1.23.0, kubernetes: ["1.35", "1.37"]}
images:
  - {name: kured, ref: "ghcr.io/kubereboot/kured:{version}"}
values:
  type: object
  additionalProperties: false
  properties:
    days:
      type: string
      description: Days with reboots, comma-separated.
      pattern: ^(mon|tue|wed|thu|fri|sat|sun)(,(mon|tue|wed|thu|fri|sat|sun))*$
      default: mon,tue,wed,thu,fri,sat,sun
    start: {type: string, description: Earliest time of day for a reboot., pattern: "^([01][0-9]|2[0-3]):[0-5][0-9]$", default: "02:00"}
    end: {type: string, description: Latest time of day for a reboot., pattern: "^([01][0-9]|2[0-3]):[0-5][0-9]$", default: "05:00"}
    timeZone: {type: string, description: "Zone of these times, such as `Europe/Berlin`.", pattern: "^[A-Za-z0-9_/+-]+$", default: UTC}
    nodes:
      type: object
      description: 'Labels of the nodes that run it, such as `sloth.dev/pool: edge`.'
      additionalProperties: {type: string}
      default: {}
