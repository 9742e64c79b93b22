package diagnose

import (
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/ingresscheck"
)

// fakeIngress is an [ingresscheck.Source]. The tests of package compile show which objects lead to each finding.
type fakeIngress struct {
	reports  []compile.Report
	expiries []compile.Expiry
	waiting  bool
}

func (v fakeIngress) Ready() bool                           { return !v.waiting }
func (v fakeIngress) WaitsForCluster() bool                 { return v.waiting }
func (v fakeIngress) Reports(traffic.Kind) []compile.Report { return v.reports }
func (v fakeIngress) Expiries() []compile.Expiry            { return v.expiries }

func withIngress(verdicts fakeIngress) func(*View) {
	return func(v *View) { v.Features = append(v.Features, ingresscheck.Snapshot{Source: verdicts}) }
}

// withIngressFinding gives the object shop/a two findings with the messages "one" and "two". cluster is the Kubernetes cluster
// that has the object, or "" if it was applied with the command line.
func withIngressFinding(kind traffic.Kind, cluster string, effect compile.Effect) func(*View) {
	return withIngress(fakeIngress{reports: []compile.Report{{
		Origin:   traffic.Origin{Kind: kind, Cluster: cluster, Namespace: "shop", Name: "a"},
		Findings: []compile.Finding{{Effect: effect, Message: "one"}, {Effect: effect, Message: "two"}},
	}}})
}

func withFault(cause ingress.Cause) func(*View) {
	faults := func() []ingress.Fault {
		return []ingress.Fault{{Gateway: traffic.Name{Namespace: "shop", Name: "a"}, Cause: cause, Message: "the Envoy fails"}}
	}
	return func(v *View) {
		v.Features = append(v.Features, ingresscheck.Snapshot{Source: fakeIngress{}, Faults: faults})
	}
}

// withExpiry adds the certificate shop/a, which expires after in, and a second certificate that is too fresh to be reported.
func withExpiry(in time.Duration) func(*View) {
	return withIngress(fakeIngress{expiries: []compile.Expiry{
		{Secret: traffic.Name{Namespace: "shop", Name: "a"}, At: noon.Add(in)},
		{Secret: traffic.Name{Namespace: "shop", Name: "fresh"}, At: noon.AddDate(0, 0, 8)},
	}})
}

var _ = registerCases(
	problemCase{
		name:     "the cluster's Gateways have not been read",
		setup:    withIngress(fakeIngress{waiting: true}),
		want:     []finding{{Severity: "warning", Code: "ingress-not-ready", Subject: "ingress gateways"}},
		wantText: "the ingress controller",
	},
	problemCase{
		name:     "a Gateway is rejected",
		setup:    withIngressFinding(compile.Gateway, "", compile.Rejected),
		want:     []finding{{Severity: "error", Code: "ingress-rejected", Subject: "gateway/shop/a"}},
		wantText: "federator get gateway shop/a -o yaml",
	},
	problemCase{
		name:     "a Gateway's route is rejected",
		setup:    withIngressFinding(compile.TLSRoute, "west-1", compile.Rejected),
		want:     []finding{{Severity: "warning", Code: "ingress-rejected", Subject: "tlsroute/shop/a in cluster west-1"}},
		wantText: "kubectl -n shop describe tlsroute a",
	},
	problemCase{
		name:     "a listener is not served",
		setup:    withIngressFinding(compile.ListenerSet, "", compile.ListenerDown),
		want:     []finding{{Severity: "error", Code: "ingress-listener-invalid", Subject: "listenerset/shop/a"}},
		wantText: "one, two",
	},
	problemCase{
		name:     "a Gateway has no pods",
		setup:    withIngressFinding(compile.Gateway, "west-1", compile.NotDeployed),
		want:     []finding{{Severity: "warning", Code: "ingress-not-deployed", Subject: "gateway/shop/a in cluster west-1"}},
		wantText: "its pods",
	},
	problemCase{
		name:     "a Gateway's backend is missing",
		setup:    withIngressFinding(traffic.HTTPRoute, "", compile.BackendFails),
		want:     []finding{{Severity: "error", Code: "ingress-without-backend", Subject: "httproute/shop/a"}},
		wantText: "backendRefs",
	},
	problemCase{
		name:     "a Gateway's backend without weight is missing",
		setup:    withIngressFinding(traffic.HTTPRoute, "", compile.BackendUnusable),
		want:     []finding{{Severity: "warning", Code: "ingress-without-backend", Subject: "httproute/shop/a"}},
		wantText: "backendRefs",
	},
	problemCase{
		name:     "a Gateway's rule is invalid",
		setup:    withIngressFinding(traffic.HTTPRoute, "", compile.RequestsFail),
		want:     []finding{{Severity: "error", Code: "ingress-requests-fail", Subject: "httproute/shop/a"}},
		wantText: "one, two",
	},
	problemCase{
		name:     "a Gateway's rule is shadowed",
		setup:    withIngressFinding(traffic.HTTPRoute, "", compile.Shadowed),
		want:     []finding{{Severity: "warning", Code: "ingress-shadowed", Subject: "httproute/shop/a"}},
		wantText: "one, two",
	},
	problemCase{
		name:     "an edge policy has lost its route",
		setup:    withIngressFinding(compile.EdgePolicy, "", compile.NoTarget),
		want:     []finding{{Severity: "error", Code: "ingress-unprotected", Subject: "edgepolicy/shop/a"}},
		wantText: "targetRefs",
	},
	problemCase{
		name:     "a rule takes the requests of a protected one",
		setup:    withIngressFinding(traffic.HTTPRoute, "", compile.Unprotected),
		want:     []finding{{Severity: "warning", Code: "ingress-unprotected", Subject: "httproute/shop/a"}},
		wantText: "targetRefs",
	},
	problemCase{
		name:     "an edge policy admits any audience",
		setup:    withIngressFinding(compile.EdgePolicy, "", compile.LenientJWT),
		want:     []finding{{Severity: "warning", Code: "jwt-lenient", Subject: "edgepolicy/shop/a"}},
		wantText: "anyAudience",
	},
	problemCase{
		name:     "an Envoy has no Gateway",
		setup:    withFault(ingress.UnknownGateway),
		want:     []finding{{Severity: "warning", Code: "ingress-unknown-gateway", Subject: "gateway/shop/a"}},
		wantText: "get gateways",
	},
	problemCase{
		name:     "a listener has the status port",
		setup:    withFault(ingress.PortTaken),
		want:     []finding{{Severity: "error", Code: "ingress-listener-invalid", Subject: "gateway/shop/a"}},
		wantText: "--status-port",
	},
	problemCase{
		name:     "a Gateway's certificate expires soon",
		setup:    withExpiry(time.Hour),
		want:     []finding{{Severity: "warning", Code: "ingress-certificate-expiring", Subject: "Secret shop/a"}},
		wantText: "it expires at",
	},
	problemCase{
		name:     "a Gateway's certificate has expired",
		setup:    withExpiry(-time.Hour),
		want:     []finding{{Severity: "error", Code: "ingress-certificate-expiring", Subject: "Secret shop/a"}},
		wantText: "it expired at",
	},
)
