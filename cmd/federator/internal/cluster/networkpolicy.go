package cluster

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/install/keeping"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
)

// maxPolicyChecks limits the services of a plan whose NetworkPolicies are examined, because each takes two requests.
const maxPolicyChecks = 50

// WarnOfNetworkPolicies adds the policies of the cluster of --context to a plan. The replicas do not read those.
func WarnOfNetworkPolicies(ctx context.Context, flags *connect.Flags, r *pb.PlanDrillResponse) {
	var plan drill.Plan
	cluster, err := kubecontext.Cluster(flags)
	if err != nil || json.Unmarshal(r.GetPlan(), &plan) != nil || plan.Kind != catalog.DrillEvacuate {
		return
	}
	services := lists.FlatMap(plan.Groups, func(g drill.Group) []string { return g.Services })
	firewall := keeping.ReadFirewall(ctx, cluster, plan.Scope.Service.Namespace)
	for _, service := range services[:min(len(services), maxPolicyChecks)] {
		namespace, name, _ := strings.Cut(service, "/")
		for _, drop := range firewall.Drops(ctx, namespace, name) {
			plan.Findings = append(plan.Findings, drill.Finding{
				Code: "network-policy", Severity: drill.Warns, Subject: "service " + service, Count: 1,
				Found: drop, Do: "in every cluster, " + keeping.AdmitOtherClusters,
			})
			r.Plan, _ = json.Marshal(plan) // it was just decoded
		}
	}
}
