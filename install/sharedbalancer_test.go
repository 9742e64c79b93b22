package install

import (
	"fmt"
	"strings"
	"testing"
)

// With --expose shared-loadbalancer, one Service needs an address and a port for each replica. Here it has ports for two. In
// another mode, check advises deleting the Service, unless an old pod still uses it.
// A paused installation has zero replicas, and needs no Service.
func TestProblemsOfTheSharedLoadBalancerAreReported(t *testing.T) {
	const service = `{apiVersion: v1, kind: Service,
  metadata: {name: federator-replicas, namespace: federator-system, labels: {app.kubernetes.io/name: federator}},
  spec: {type: LoadBalancer, ports: [{name: federator-0, port: 7450}, {name: federator-1, port: 7451}]},
  status: {loadBalancer: {ingress: [%s]}}}`
	ready := []string{fmt.Sprintf(service, "{hostname: lb.example}")}
	pending := []string{fmt.Sprintf(service, "")}
	const shared = "shared-loadbalancer"
	for name, c := range map[string]struct {
		facts   Facts
		objects []string
		want    string // a part of the problems, or "" for none
	}{
		"complete":            {Facts{Expose: shared, Replicas: 2}, ready, ""},
		"paused":              {Facts{Expose: shared}, nil, ""},
		"missing":             {Facts{Expose: shared, Replicas: 2}, nil, "no such Service"},
		"scaled with kubectl": {Facts{Expose: shared, Replicas: 3}, ready, "no port named federator-2"},
		"pending":             {Facts{Expose: shared, Replicas: 2}, pending, "balancer-pending"},
		"unused":              {Facts{Expose: "pod", Replicas: 2}, ready, "delete service federator-replicas"},
		"used by an old pod":  {Facts{Expose: "pod", Replicas: 2, Pods: []Pod{{sharesBalancer: true}}}, ready, ""},
	} {
		var l problemList
		b := c.facts.balancers()
		cluster := clusterOf(t, c.objects...)
		b.lookAtShared(t.Context(), cluster)
		b.unused = b.lookAtUnused(t.Context(), cluster)
		b.examine(&l)
		b.examineUnused(&l)
		if got := problemsText(l.problems); !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
