package diagnose

import (
	"time"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/ingresscheck"
	"github.com/federator/federator/internal/policy/traffic"
)

// ingressVerdicts is an [ingresscheck.Source]. The tests of package compile show which objects lead to each finding.
type ingressVerdicts struct {
	reports  []compile.Report
	expiries []compile.Expiry
	waiting  bool
}

func (v ingressVerdicts) Ready() bool                           { return !v.waiting }
func (v ingressVerdicts) WaitsForCluster() bool                 { return v.waiting }
func (v ingressVerdicts) Reports(traffic.Kind) []compile.Report { return v.reports }
func (v ingressVerdicts) Expiries() []compile.Expiry            { return v.expiries }

func withIngress(verdicts ingressVerdicts) func(*View) {
	return func(v *View) { v.Features = append(v.Features, ingresscheck.Snapshot{Source: verdicts}) }
}

func withFinding(kind traffic.Kind, cluster string, effect compile.Effect) func(*View) {
	return withIngress(ingressVerdicts{reports: []compile.Report{{
		Origin:   traffic.Origin{Kind: kind, Cluster: cluster, Namespace: "shop", Name: "a"},
		Findings: []compile.Finding{{Effect: effect, Message: "one"}, {Effect: effect, Message: "two"}},
	}}})
}

func withFault(cause ingress.Cause) func(*View) {
	faults := func() []ingress.Fault {
		return []ingress.Fault{{Gateway: traffic.Name{Namespace: "shop", Name: "a"}, Cause: cause, Message: "the Envoy fails"}}
	}
	return func(v *View) {
		v.Features = append(v.Features, ingresscheck.Snapshot{Source: ingressVerdicts{}, Faults: faults})
	}
}

func withExpiry(in time.Duration) func(*View) {
	return withIngress(ingressVerdicts{expiries: []compile.Expiry{
		{Secret: traffic.Name{Namespace: "shop", Name: "a"}, At: noon.Add(in)},
		{Secret: traffic.Name{Namespace: "shop", Name: "fresh"}, At: noon.AddDate(0, 0, 8)},
	}})
}

var _ = provoke(
	problemCase{"the cluster's Gateways have not been read", withIngress(ingressVerdicts{waiting: true}),
		"warning ingress-not-ready ingress gateways", "the ingress controller"},
	problemCase{"a Gateway is rejected", withFinding(compile.Gateway, "", compile.Rejected),
		"error ingress-rejected gateway/shop/a", "federator get gateway shop/a -o yaml"},
	problemCase{"a Gateway's route is rejected", withFinding(compile.TLSRoute, "west-1", compile.Rejected),
		"warning ingress-rejected tlsroute/shop/a in cluster west-1", "kubectl -n shop describe tlsroute a"},
	problemCase{"a listener is not served", withFinding(compile.ListenerSet, "", compile.ListenerDown),
		"error ingress-listener-invalid listenerset/shop/a", "one, two"},
	problemCase{"a Gateway has no pods", withFinding(compile.Gateway, "west-1", compile.NotDeployed),
		"warning ingress-not-deployed gateway/shop/a in cluster west-1", "its pods"},
	problemCase{"a Gateway's backend is missing", withFinding(traffic.HTTPRoute, "", compile.BackendFails),
		"error ingress-without-backend httproute/shop/a", "backendRefs"},
	problemCase{"a Gateway's backend without weight is missing", withFinding(traffic.HTTPRoute, "", compile.BackendUnusable),
		"warning ingress-without-backend httproute/shop/a", "backendRefs"},
	problemCase{"a Gateway's rule is invalid", withFinding(traffic.HTTPRoute, "", compile.RequestsFail),
		"error ingress-requests-fail httproute/shop/a", "one, two"},
	problemCase{"a Gateway's rule is shadowed", withFinding(traffic.HTTPRoute, "", compile.Shadowed),
		"warning ingress-shadowed httproute/shop/a", "one, two"},
	problemCase{"an edge policy has lost its route", withFinding(compile.EdgePolicy, "", compile.Unprotected),
		"warning ingress-unprotected edgepolicy/shop/a", "targetRefs"},
	problemCase{"an Envoy has no Gateway", withFault(ingress.UnknownGateway), "warning ingress-unknown-gateway gateway/shop/a", "get gateways"},
	problemCase{"a listener has the status port", withFault(ingress.PortTaken), "error ingress-listener-invalid gateway/shop/a", "--status-port"},
	problemCase{"a Gateway's certificate expires soon", withExpiry(time.Hour), "warning ingress-certificate-expiring Secret shop/a", "it expires at"},
	problemCase{"a Gateway's certificate has expired", withExpiry(-time.Hour), "error ingress-certificate-expiring Secret shop/a", "it expired at"},
)
