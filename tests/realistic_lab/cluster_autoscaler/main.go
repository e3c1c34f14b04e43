// A stand-in for cluster-autoscaler, for the addon's own Deployment. It makes the calls of tests/unit/autoscaler/standin.py.
//
// It has no scheduler: any unschedulable pod is a reason for one more node. Nor does it elect a leader, and its times are shorter.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"net/http"
	"slices"
	"time"
)

const (
	pause    = 3 * time.Second
	idleTime = 20 * time.Second
	backOff  = 60 * time.Second
	prefix   = "cluster-autoscaler.kubernetes.io/"
	deleting = 3 // InstanceState
)

type group struct {
	id               string
	min, max, target int
	nodes            []node // without those that are being deleted
}

type autoscaler struct {
	provider      *provider
	utilization   float64
	evictsDaemons bool
	idleSince     map[string]time.Time // by the node's UID
	failedAt      time.Time
}

func main() {
	config := flag.String("cloud-config", "", "")
	address := flag.String("address", "", "")
	utilization := flag.Float64("scale-down-utilization-threshold", 0.5, "")
	evictsDaemons := flag.Bool("daemonset-eviction-for-occupied-nodes", true, "")
	for _, ignored := range []string{
		"cloud-provider", "namespace", "enforce-node-group-min-size", "max-node-provision-time", "expander", "scale-down-unneeded-time",
		"node-delete-delay-after-taint", "max-graceful-termination-sec",
	} {
		flag.String(ignored, "", "")
	}
	flag.Parse()
	http.HandleFunc("/health-check", func(http.ResponseWriter, *http.Request) {})
	go func() { log.Fatal(http.ListenAndServe(*address, nil)) }()
	scaler := autoscaler{provider: connect(*config), utilization: *utilization, evictsDaemons: *evictsDaemons, idleSince: map[string]time.Time{}}
	for ; ; time.Sleep(pause) {
		scaler.loop()
	}
}

// check ends the present loop at an error.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func (a *autoscaler) loop() {
	defer func() {
		if err := recover(); err != nil {
			log.Println("loop failed:", err)
		}
	}()
	nodes, pods := list[node]("nodes"), list[pod]("pods")
	a.provider.call("GPULabel")
	a.provider.call("Refresh")
	var groups []group
	for _, each := range a.provider.call("NodeGroups").all(1) {
		groups = append(groups, group{id: each.text(1), min: each.number(2), max: each.number(3)})
	}
	owned := map[string][]node{}
	for _, each := range nodes {
		owner := a.provider.call("NodeGroupForNode", nameNode(each.Metadata.Name, each.Spec.ProviderID)).one(1).text(1)
		owned[owner] = append(owned[owner], each)
	}
	for _, each := range groups {
		a.inspect(&each, owned[each.id])
		if slices.ContainsFunc(pods, pod.isUnschedulable) {
			a.grow(each)
		} else {
			a.shrink(each, pods)
		}
	}
}

// inspect completes the group, and deletes its failed instances.
func (a *autoscaler) inspect(g *group, registered []node) {
	if len(registered) == 0 {
		a.provider.call("NodeGroupTemplateNodeInfo", text(1, g.id))
	}
	g.target = a.provider.call("NodeGroupTargetSize", text(1, g.id)).number(1)
	instances := a.provider.call("NodeGroupNodes", text(1, g.id)).all(1)
	a.provider.call("NodeGroupGetOptions", text(1, g.id))
	for _, instance := range instances {
		id, status := instance.text(1), instance.one(2)
		if code := status.one(2).text(1); code != "" {
			log.Println("request failed:", code)
			a.failedAt = time.Now()
			a.provider.call("NodeGroupDeleteNodes", nameNode(id, id), text(2, g.id))
		}
		index := slices.IndexFunc(registered, func(each node) bool { return each.Spec.ProviderID == id })
		if index >= 0 && status.number(1) != deleting {
			g.nodes = append(g.nodes, registered[index])
		}
	}
}

func (a *autoscaler) grow(g group) {
	clear(a.idleSince)
	if g.isSettled() && g.target < g.max && time.Since(a.failedAt) > backOff {
		log.Println("requesting a node in", g.id)
		a.provider.call("GetAvailableGPUTypes")
		a.provider.call("NodeGroupIncreaseSize", number(1, 1), text(2, g.id))
	}
}

// shrink considers only the last node, so that tests know which one is kept.
func (a *autoscaler) shrink(g group, pods []pod) {
	if !g.isSettled() || g.target <= g.min {
		return
	}
	last := slices.MaxFunc(g.nodes, func(x, y node) int { return cmp.Compare(x.Metadata.Name, y.Metadata.Name) })
	name, uid := last.Metadata.Name, last.Metadata.UID
	own := slices.DeleteFunc(slices.Clone(pods), func(each pod) bool { return each.Spec.NodeName != name || each.hasEnded() })
	movable := slices.DeleteFunc(slices.Clone(own), pod.isDaemon)
	isKept := last.Metadata.Annotations[prefix+"scale-down-disabled"] == "true" || slices.ContainsFunc(movable, pod.blocksScaleDown)
	requested := 0.0
	for _, each := range movable {
		requested += each.requestedCPU()
	}
	if a.idleSince[uid].IsZero() || isKept || requested >= a.utilization*parseCPU(last.Status.Allocatable.CPU) {
		a.idleSince[uid] = time.Now()
	}
	if time.Since(a.idleSince[uid]) < idleTime {
		return
	}
	taint(name, "ToBeDeletedByClusterAutoscaler", fmt.Sprint(time.Now().Unix()))
	for _, each := range own {
		if !each.isDaemon() || each.isEvictedDaemon(a.evictsDaemons && len(movable) > 0) {
			evict(each)
		}
	}
	if len(movable) == 0 {
		log.Println("deleting", name)
		a.provider.call("NodeGroupDeleteNodes", nameNode(name, last.Spec.ProviderID), text(2, g.id))
	}
}

func (g group) isSettled() bool {
	return len(g.nodes) == g.target && !slices.ContainsFunc(g.nodes, func(each node) bool { return !each.isReady() })
}

func nameNode(name, id string) []byte {
	return text(1, string(slices.Concat(text(1, id), text(2, name))))
}
