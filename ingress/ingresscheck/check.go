// Package ingresscheck examines ingress gateways, their routes and their policies for "federator check", and has what
// the other commands need to explain them.
package ingresscheck

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
)

var (
	codeIngressRejected = problem.Ingress.Declare("ingress-rejected", problem.Error|problem.Warning, "Gateway or route is not accepted",
		problem.See("objects.md#conditions"), problem.Has(problem.HurtsAsError))
	codeIngressListenerInvalid = problem.Ingress.Declare("ingress-listener-invalid", problem.Error, "Gateway listener is invalid",
		problem.Has(problem.HurtsAsError))
	codeIngressNotReady       = problem.Ingress.Declare("ingress-not-ready", problem.Warning, "Gateways are not loaded yet")
	codeIngressNotDeployed    = problem.Ingress.Declare("ingress-not-deployed", problem.Warning, "Gateway is not deployed")
	codeIngressWithoutBackend = problem.Ingress.Declare("ingress-without-backend", problem.Error|problem.Warning,
		"Gateway route has no usable backend", problem.Has(problem.HurtsAsError))
	codeIngressRequestsFail = problem.Ingress.Declare("ingress-requests-fail", problem.Error, "Requests through a Gateway fail",
		problem.Has(problem.HurtsAsError))
	codeIngressShadowed            = problem.Ingress.Declare("ingress-shadowed", problem.Warning, "Part of a Gateway route has no effect")
	codeIngressUnknownGateway      = problem.Ingress.Declare("ingress-unknown-gateway", problem.Warning, "Envoy serves an unknown Gateway")
	codeIngressCertificateExpiring = problem.Ingress.Declare("ingress-certificate-expiring", problem.Error|problem.Warning,
		"Gateway certificate expires soon or has expired",
		problem.See("../ingress/set-up.md#certificates-that-expire"), problem.Has(problem.HurtsAsError))
	codeIngressUnprotected = problem.Ingress.Declare("ingress-unprotected", problem.Error|problem.Warning,
		"Route may be public by mistake", problem.See("objects.md#overlaps-with-protected-rules"))
	codeJWTLenient = problem.Ingress.Declare("jwt-lenient", problem.Warning, "JWT policy admits too many tokens",
		problem.See("../ingress/set-up.md#require-a-jwt"))
)

// expiryWarning is how long before its end a certificate is reported. ACME clients renew much earlier.
const expiryWarning = 7 * 24 * time.Hour

// Gateways is what "federator get" and "federator resolve" read.
type Gateways struct {
	*compile.Follower
	// Local has the Services of the replica's cluster. It may be nil.
	Local sidecar.Directory
	// Faults returns those of the Envoys that are connected to this replica. It may be nil.
	Faults func() []ingress.Fault
}

// Reports adds the faults of this replica's Envoys to the reports of a kind, or of all kinds.
func (g *Gateways) Reports(kind traffic.Kind) []compile.Report {
	reports := g.Store.Reports(kind)
	if g.Faults == nil {
		return reports
	}
	for _, fault := range g.Faults() {
		for i, r := range reports {
			if r.Origin.Kind == compile.Gateway && r.Origin.Namespace == fault.Gateway.Namespace && r.Origin.Name == fault.Gateway.Name {
				reports[i].Findings = append(r.Findings, compile.Finding{Effect: compile.ListenerDown, Message: fault.Message})
			}
		}
	}
	return reports
}

// Source has the verdicts; see [compile.Store].
type Source interface {
	Ready() bool
	WaitsForCluster() bool
	Reports(traffic.Kind) []compile.Report
	Expiries() []compile.Expiry
}

// Snapshot reads its source only when it is examined, because the status does not need it.
type Snapshot struct {
	Source Source
	// Faults is that of [Gateways].
	Faults func() []ingress.Fault
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	if !s.Source.Ready() {
		if s.Source.WaitsForCluster() {
			out = []feature.Problem{notReady(facts.Region)}
		}
		return out
	}
	if s.Faults != nil {
		out = problemsOfEnvoys(s.Faults())
	}
	out = append(out, lists.FlatMap(s.Source.Reports(""), problemsOf)...)
	for _, expiry := range s.Source.Expiries() {
		if expiry.At.Sub(facts.Now) < expiryWarning {
			out = append(out, expiring(expiry, facts.Now))
		}
	}
	return out
}

func notReady(region string) feature.Problem {
	return feature.Problem{
		Code:     codeIngressNotReady,
		Subject:  "ingress gateways",
		Affects:  feature.OfRegion(region),
		Expected: "the Gateways of the cluster and their Secrets have been read",
		Found:    "they have not, so no Gateway gets a configuration; running gateways keep theirs",
		Action:   "if this lasts, look at the CRDs and the ingress controller with: federator check --context CONTEXT",
	}
}

// problemsOfEnvoys leaves out the files that an Envoy cannot load, because the check of xDS reports every rejection.
func problemsOfEnvoys(faults []ingress.Fault) (problems []feature.Problem) {
	for _, fault := range faults {
		p := feature.Problem{Subject: "gateway/" + fault.Gateway.String(), Found: fault.Message, Affects: feature.OfGateway(fault.Gateway)}
		switch fault.Cause {
		case ingress.UnknownGateway:
			p.Code = codeIngressUnknownGateway
			p.Expected = "each Envoy has a Gateway"
			p.Action = "apply the Gateway, or stop that Envoy; compare the name with: federator get gateways"
		case ingress.PortTaken:
			p.Code = codeIngressListenerInvalid
			p.Expected = "every listener is served"
			p.Action = "change the listener's port, or print the bootstrap again with another --status-port"
		default:
			continue
		}
		problems = append(problems, p)
	}
	return problems
}

// problemsOf returns one problem for each effect of a report's findings.
func problemsOf(report compile.Report) (problems []feature.Problem) {
	var effects []compile.Effect
	messages := map[compile.Effect][]string{}
	for _, f := range report.Findings {
		if messages[f.Effect] == nil {
			effects = append(effects, f.Effect)
		}
		messages[f.Effect] = append(messages[f.Effect], f.Message)
	}
	for _, effect := range effects {
		p := problemFor(report.Origin.Kind, effect)
		p.Subject, p.Found = report.Origin.String(), brief.List(messages[effect], 3)
		p.Action += "; " + feature.HowToSee(report.Origin)
		p.Affects = feature.OfObject(report.Origin)
		problems = append(problems, p)
	}
	return problems
}

func problemFor(kind traffic.Kind, effect compile.Effect) (p feature.Problem) {
	switch effect {
	case compile.Rejected:
		p.Code = codeIngressRejected
		p.Expected = "it is accepted"
		p.Action = "fix the cause, or delete the object"
	case compile.ListenerDown:
		p.Code = codeIngressListenerInvalid
		p.Expected = "every listener is served"
		p.Action = "correct the listener, or what it refers to"
	case compile.NotDeployed:
		p.Code = codeIngressNotDeployed
		p.Expected = "it has Envoys and an address"
		p.Action = "if this lasts, look at its pods and its Service"
	case compile.BackendUnusable, compile.BackendFails:
		p.Code = codeIngressWithoutBackend
		p.Expected = "every backend can be used"
		p.Action = "create the backend, or correct backendRefs"
	case compile.RequestsFail:
		p.Code = codeIngressRequestsFail
		p.Expected = "its rules and policies are valid"
		p.Action = "correct the object that the finding names"
	case compile.Shadowed:
		p.Code = codeIngressShadowed
		p.Expected = "all of it takes effect"
		p.Action = "remove the part that has no effect, or make it more specific"
	case compile.LenientJWT:
		p.Code = codeJWTLenient
		p.Expected = "each provider names the audiences that it accepts, and requires tokens to expire"
		p.Action = "replace anyAudience by audiences, unless the issuer serves only this application, and set requireExpiration: true"
	case compile.Unprotected, compile.NoTarget:
		p.Code = codeIngressUnprotected
		p.Expected = "edge policies protect the requests that they were written for"
		p.Action = "make the policy's targetRefs name the route that serves these requests; if they are meant to be public, " +
			"give that route a policy with exempt; if they are gone, delete the policy"
	}
	p.Severity = feature.Warning
	hasListeners := kind == compile.Gateway || kind == compile.ListenerSet
	failures := []compile.Effect{compile.ListenerDown, compile.BackendFails, compile.RequestsFail, compile.NoTarget}
	if slices.Contains(failures, effect) || effect == compile.Rejected && hasListeners {
		p.Severity = feature.Error
	}
	return p
}

// SecretName names the Secret of a certificate in a [feature.Scope].
func SecretName(secret traffic.Name) string { return "secret/" + secret.String() }

func expiring(expiry compile.Expiry, now time.Time) feature.Problem {
	p := feature.Problem{
		Severity: feature.Warning,
		Code:     codeIngressCertificateExpiring,
		Subject:  "Secret " + expiry.Secret.String(),
		Affects:  feature.Scope{Objects: []string{SecretName(expiry.Secret)}},
		Expected: "its certificate is valid for another week",
		Found:    "it expires at " + expiry.At.UTC().Format(time.RFC3339),
		Action:   "renew it; the gateways then use it without a restart",
	}
	if expiry.At.Before(now) {
		p.Severity, p.Found = feature.Error, "it expired at "+expiry.At.UTC().Format(time.RFC3339)
	}
	return p
}
