module sloth.dev/tests/cluster-autoscaler

go 1.26
