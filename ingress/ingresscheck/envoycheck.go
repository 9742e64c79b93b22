package ingresscheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/internal/problem"
)

var codeIngressNoEnvoy = problem.Ingress.Declare("ingress-no-envoy", problem.Error|problem.Warning, "Gateway has no Envoy",
	problem.Has(problem.HurtsAsError))

const (
	// firstEnvoyWithin is how long a new Gateway may be without an Envoy.
	firstEnvoyWithin = 5 * time.Minute
	// warnOfLossFor is how long a cluster is expected to get its Envoys back while other clusters serve the Gateway.
	warnOfLossFor = time.Hour
)

// Unserved finds the Gateways without Envoys in the records of all clusters.
type Unserved struct {
	Gateways func() []*ingress.Gateway
}

// presenceIn is a [Presence] with its place.
type presenceIn struct {
	Presence
	region, cluster string
}

// Examine implements [feature.Snapshot].
func (u Unserved) Examine(facts *feature.Facts) (out []feature.Problem) {
	complete := true
	applied := map[traffic.Name][]presenceIn{}
	for _, record := range feature.Records[Presence](facts, PresenceKind) {
		complete = complete && len(record.Entries) < maxPresences
		for _, entry := range record.Entries {
			switch p := (presenceIn{entry, record.Region, record.Cluster}); {
			case !p.OfCluster:
				applied[p.Gateway] = append(applied[p.Gateway], p)
			case !p.Lost.IsZero():
				out = append(out, lostInKubernetes(p, facts))
			}
		}
	}
	written := map[string]time.Time{}
	for _, o := range facts.Living(compile.StoredGateway) {
		written[o.Name] = objectapi.MetaOf(o).GetWritten().AsTime()
	}
	gateways := u.Gateways()
	for _, g := range gateways {
		at, exists := written[g.Name.String()]
		switch {
		case g.Cluster != "" || !exists:
		case len(applied[g.Name]) > 0:
			out = append(out, lostOnMachines(applied[g.Name], complete, facts)...)
		case complete && facts.Now.Sub(at) >= firstEnvoyWithin:
			out = append(out, neverServed(g.Name, at))
		}
	}
	return out
}

func lost(p presenceIn) feature.Problem {
	last := "its last Envoy"
	if p.Last.IsValid() {
		last += ", at " + p.Last.String() + ","
	}
	return feature.Problem{
		Code:     codeIngressNoEnvoy,
		Subject:  fmt.Sprintf("%s in cluster %s", feature.GatewayName(p.Gateway), p.cluster),
		Affects:  feature.OfGateway(p.Gateway),
		Expected: "an Envoy serves it",
		Found:    last + " has stopped or no longer reaches the replicas; if it has stopped, visitors are refused",
		Action: "start that Envoy again, and read its log; see which ones are connected with: federator xds clients. " +
			"If the Gateway is no longer needed, delete it",
		Since: p.Lost,
	}
}

func lostInKubernetes(p presenceIn, facts *feature.Facts) feature.Problem {
	problem := lost(p)
	problem.Action = fmt.Sprintf("look at its pods in cluster %s, starting with: kubectl -n %s describe gateway %s",
		p.cluster, p.Gateway.Namespace, p.Gateway.Name)
	if p.region != facts.Region { // a Gateway of that name in this region is another one
		problem.Affects = feature.OfCluster(p.cluster)
	}
	return problem
}

// lostOnMachines reports the losses of one Gateway. Unless the records are complete, some other cluster may serve it.
func lostOnMachines(presences []presenceIn, complete bool, facts *feature.Facts) (problems []feature.Problem) {
	serves := func(p presenceIn) bool { return p.Lost.IsZero() && facts.Conditions.Reach[p.region] != catalog.Out }
	isServed := slices.ContainsFunc(presences, serves)
	latest := slices.MaxFunc(presences, func(a, b presenceIn) int { return a.Lost.Compare(b.Lost) })
	for _, p := range presences {
		isLastLoss := p == latest && complete && !isServed
		if p.Lost.IsZero() || facts.Now.Sub(p.Lost) >= warnOfLossFor && !isLastLoss {
			continue
		}
		problem := lost(p)
		if isServed {
			problem.Severity = feature.Warning
			problem.Found += " in region " + p.region + ", while other clusters still serve it"
			problem.Action = "start that Envoy again, and read its log. " +
				"If it was stopped on purpose, do nothing; this report ends after an hour"
		}
		problems = append(problems, problem)
	}
	return problems
}

func neverServed(gateway traffic.Name, written time.Time) feature.Problem {
	return feature.Problem{
		Severity: feature.Warning,
		Code:     codeIngressNoEnvoy,
		Subject:  feature.GatewayName(gateway),
		Affects:  feature.OfGateway(gateway),
		Expected: "an Envoy serves it",
		Found:    "no Envoy has connected for it in any region",
		Action:   "start an Envoy with the bootstrap from: federator ingress bootstrap " + gateway.String() + " --ip ADDRESS --svid DIR",
		Since:    written,
	}
}
