package sidecarcheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

var (
	codeSidecarStranded = problem.Installation.Declare("sidecar-stranded", problem.Error, "Sidecar cannot reach the replicas",
		problem.See("../mesh/injection.md#reinstalling"))
	codeSidecarDisconnected = problem.Installation.Declare("sidecar-disconnected", problem.Warning, "Sidecar is disconnected")
)

// lookAtConnections asks a replica which sidecars are connected in its region.
func (in *injectionFacts) lookAtConnections(ctx context.Context, c *laptop.Cluster) {
	if len(in.injected) == 0 {
		return
	}
	agent, err := c.Agent(ctx)
	if err != nil {
		return // check reports that no replica answers
	}
	defer agent.Close()
	var clients []*pb.XDSClient
	for page := (&pb.Page{}); ; {
		list, err := pb.NewOperatorClient(agent).ListXDSClients(ctx, &pb.ListXDSClientsRequest{Page: page})
		if err != nil || len(list.GetGaps()) > 0 {
			return
		}
		clients = append(clients, list.GetClients()...)
		if page.After = list.GetNextPage(); page.After == "" {
			break
		}
	}
	in.connected = feature.ConnectedSidecars([]*pb.XDSServer{{Clients: clients}})
}

// examineStranded reports the pods whose sidecar gets no changes of its endpoints and policies.
func (in *injectionFacts) examineStranded(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	var stranded, disconnected []workloadPod
	for _, p := range in.injected {
		switch {
		case in.whyStranded(facts, p) != "":
			stranded = append(stranded, p)
		case p.ready && in.connected.Lacks(p.namespace, p.name):
			disconnected = append(disconnected, p)
		}
	}
	eachNamespace(stranded, func(namespace string, pods []workloadPod) {
		action := replacePods(facts.Target, namespace, pods)
		if !in.settings.Enabled {
			action = facts.ViaChart("sidecars.enabled=true", "run "+facts.Federator("install", "--sidecars")) +
				", or replace the pods:\n" + action
		}
		out.Note(feature.Error, codeSidecarStranded, "a sidecar that reaches the replicas in "+describePods(pods),
			in.whyStranded(facts, pods[0])+", so it keeps its last endpoints and policies, and enforces no later change", action)
	})
	eachNamespace(disconnected, func(namespace string, pods []workloadPod) {
		out.Note(feature.Warning, codeSidecarDisconnected, "a sidecar that is connected to a replica in "+describePods(pods),
			"it is not, so it keeps its last endpoints and policies, and enforces no later change",
			"if the replicas have just restarted, wait a minute; otherwise allow the pod to reach their TCP ports 7443 and 7444, and see "+
				facts.In(namespace).KubectlInNamespace("logs "+pods[0].name+" -c "+inject.ProxyContainer))
	})
	return out
}

// whyStranded says why a pod cannot reach this installation, or returns "".
func (in *injectionFacts) whyStranded(facts *installed.Facts, p workloadPod) string {
	switch current := in.replicasIP; {
	case !in.settings.Enabled:
		return "this installation serves no sidecars"
	case p.cluster != "" && facts.Cluster != "" && p.cluster != facts.Cluster:
		return fmt.Sprintf("it was injected for cluster %.130q, but this is cluster %s", p.cluster, facts.Cluster)
	case p.replicasIP != "" && current != "" && p.replicasIP != current && !slices.Contains(in.earlierIPs, p.replicasIP):
		return fmt.Sprintf("it dials %.60q, which the replicas have not restored since the Service %s got the address %s",
			p.replicasIP, inject.ServiceName, current)
	}
	return ""
}
