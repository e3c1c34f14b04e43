apiVersion: v2
name: values
version: 1.0.0
dependencies:
  - {name: common, version: 1.0.0, repository: "file://../common", alias: first}
  - {name: common, version: 1.0.0, repository: "file://../common", alias: second, condition: second.enabled}
