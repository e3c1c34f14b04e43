package main

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const account = "/var/run/secrets/kubernetes.io/serviceaccount/"

var api = http.Client{
	Timeout:   15 * time.Second,
	Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trust(account + "ca.crt")}},
}

type metadata struct {
	Name, Namespace, UID, DeletionTimestamp string
	OwnerReferences                         []owner
	Annotations                             map[string]string
}

type owner struct{ Kind string }

type condition struct{ Type, Status, Reason string }

type node struct {
	Metadata metadata
	Spec     struct{ ProviderID string }
	Status   struct {
		Allocatable struct{ CPU string }
		Conditions  []condition
	}
}

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName   string
		Containers []struct {
			Resources struct{ Requests struct{ CPU string } }
		}
	}
	Status struct {
		Phase      string
		Conditions []condition
	}
}

func (n node) isReady() bool {
	return slices.Contains(n.Status.Conditions, condition{"Ready", "True", "KubeletReady"})
}

func (p pod) isUnschedulable() bool {
	return !p.isDaemon() && slices.Contains(p.Status.Conditions, condition{"PodScheduled", "False", "Unschedulable"})
}

func (p pod) isDaemon() bool {
	return slices.ContainsFunc(p.Metadata.OwnerReferences, func(o owner) bool { return o.Kind == "DaemonSet" || o.Kind == "Node" })
}

func (p pod) hasEnded() bool {
	return p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed"
}

// isEvictedDaemon tells whether the pod belongs to a DaemonSet and is evicted. Its annotation overrides the flag.
func (p pod) isEvictedDaemon(byDefault bool) bool {
	value := p.Metadata.Annotations[prefix+"enable-ds-eviction"]
	return slices.Contains(p.Metadata.OwnerReferences, owner{"DaemonSet"}) && (value == "true" || (value == "" && byDefault))
}

// blocksScaleDown applies the rules for annotations and controllers, but not those for volumes and budgets.
func (p pod) blocksScaleDown() bool {
	safe := p.Metadata.Annotations[prefix+"safe-to-evict"]
	return safe == "false" || (safe != "true" && len(p.Metadata.OwnerReferences) == 0)
}

func (p pod) requestedCPU() (sum float64) {
	for _, container := range p.Spec.Containers {
		sum += parseCPU(container.Resources.Requests.CPU)
	}
	return sum
}

// parseCPU returns 0 for "".
func parseCPU(quantity string) float64 {
	value, _ := strconv.ParseFloat(strings.Replace(quantity, "m", "e-3", 1), 64)
	return value
}

func list[T any](resource string) []T {
	var found struct{ Items []T }
	check(json.Unmarshal(send("GET", resource, nil), &found))
	return found.Items
}

// taint updates the whole node, since the addon allows no patch.
func taint(name, key, value string) {
	raw := send("GET", "nodes/"+name, nil)
	if bytes.Contains(raw, []byte(key)) {
		return
	}
	var object map[string]any
	check(json.Unmarshal(raw, &object))
	spec := object["spec"].(map[string]any)
	taints, _ := spec["taints"].([]any)
	spec["taints"] = append(taints, map[string]string{"key": key, "value": value, "effect": "NoSchedule"})
	send("PUT", "nodes/"+name, object)
}

func evict(p pod) {
	if p.Metadata.DeletionTimestamp != "" {
		return
	}
	log.Println("evicting", p.Metadata.Name)
	eviction := map[string]any{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": map[string]string{"name": p.Metadata.Name}}
	send("POST", fmt.Sprintf("namespaces/%s/pods/%s/eviction", p.Metadata.Namespace, p.Metadata.Name), eviction)
}

func send(method, path string, object any) []byte {
	var body bytes.Buffer
	if object != nil {
		check(json.NewEncoder(&body).Encode(object))
	}
	url := fmt.Sprintf("https://%s:%s/api/v1/%s", os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"), path)
	request, err := http.NewRequest(method, url, &body)
	check(err)
	request.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + string(read(account+"token"))}}
	response, err := api.Do(request)
	check(err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	check(err)
	if response.StatusCode >= 300 {
		panic(fmt.Errorf("%s %s: %s", method, path, content))
	}
	return content
}
