from: base
replicas: 1
country: no
global: {region: west}
env: [{name: A, value: a}, {name: B}]
