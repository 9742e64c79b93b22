// Package ingresscheck examines ingress gateways, their routes and their policies for "federator check", and has what
// the other commands need to explain them.
package ingresscheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeIngressRejected = problem.Declare("ingress-rejected", problem.Error|problem.Warning, "Gateway or route is not accepted",
		"A Gateway, a ListenerSet, or one of their routes or policies is [not accepted](objects.md#conditions).",
		problem.HurtsAsError)
	codeIngressListenerInvalid = problem.Declare("ingress-listener-invalid", problem.Error, "Gateway listener is invalid",
		"A listener is not served, or not as it was written, for example because its Secret is missing.",
		problem.HurtsAsError)
	codeIngressNotReady = problem.Declare("ingress-not-ready", problem.Warning, "Gateways are not loaded yet",
		"A replica has not read the Gateways of its cluster and their Secrets yet.")
	codeIngressNotDeployed = problem.Declare("ingress-not-deployed", problem.Warning, "Gateway is not deployed",
		"A Gateway on Kubernetes has no pods or no address.")
	codeIngressWithoutBackend = problem.Declare("ingress-without-backend", problem.Error|problem.Warning, "Gateway route has no usable backend",
		"A backend of a Gateway's route cannot be used, or a rule has none.",
		problem.HurtsAsError)
	codeIngressRequestsFail = problem.Declare("ingress-requests-fail", problem.Error, "Requests through a Gateway fail",
		"Requests through a Gateway fail, because a rule, an edge policy or a certificate for backends is invalid.",
		problem.HurtsAsError)
	codeIngressShadowed = problem.Declare("ingress-shadowed", problem.Warning, "Part of a Gateway route has no effect",
		"A part of a Gateway's route or policy has no effect.")
	codeIngressUnknownGateway = problem.Declare("ingress-unknown-gateway", problem.Warning, "Envoy serves an unknown Gateway",
		"An Envoy is connected for a Gateway that does not exist, or is not accepted.")
	codeIngressCertificateExpiring = problem.Declare("ingress-certificate-expiring", problem.Error|problem.Warning, "Gateway certificate expires soon or has expired",
		"A certificate of a gateway in any region has expired, or [expires within a week](../ingress/set-up.md#certificates-that-expire).",
		problem.HurtsAsError)
	codeIngressUnprotected = problem.Declare("ingress-unprotected", problem.Error|problem.Warning, "Route may be public by mistake",
		"A route may be public by mistake: the target of an edge policy does not exist, or another rule [takes its "+
			"requests](objects.md#overlaps-with-protected-rules).")
	codeJWTLenient = problem.Declare("jwt-lenient", problem.Warning, "JWT policy admits too many tokens",
		"An EdgePolicy admits [the tokens of other applications, or tokens that never expire](../ingress/set-up.md#require-a-jwt).")
)

// Name is that of the examination.
const Name = "ingress gateways"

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
func (s Snapshot) Examine(facts *feature.Facts) []feature.Examination {
	e := feature.Examination{Name: Name, Area: feature.Services}
	if !s.Source.Ready() {
		e.Skipped = true
		if s.Source.WaitsForCluster() {
			e.Problems = []feature.Problem{notReady(facts.Region)}
		}
		return []feature.Examination{e}
	}
	reports := s.Source.Reports("")
	if s.Faults != nil {
		e.Problems = problemsOfEnvoys(s.Faults())
	}
	e.Skipped = len(reports)+len(e.Problems) == 0
	for _, report := range reports {
		e.Problems = append(e.Problems, problemsOf(report)...)
	}
	for _, expiry := range s.Source.Expiries() {
		if expiry.At.Sub(facts.Now) < expiryWarning {
			e.Problems = append(e.Problems, expiring(expiry, facts.Now))
		}
	}
	return []feature.Examination{e}
}

func notReady(region string) feature.Problem {
	return feature.Problem{
		Severity: feature.Warning,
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
			p.Severity = feature.Warning
			p.Code = codeIngressUnknownGateway
			p.Expected = "each Envoy has a Gateway"
			p.Action = "apply the Gateway, or stop that Envoy; compare the name with: federator get gateways"
		case ingress.PortTaken:
			p.Severity = feature.Error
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
		p.Action += "; " + howToSee(report.Origin)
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

func howToSee(o traffic.Origin) string {
	switch kind := o.Kind.StoredAs(); {
	case o.Cluster == "":
		return fmt.Sprintf("see it with: federator get %s %s/%s -o yaml", kind, o.Namespace, o.Name)
	case o.Namespace == "":
		return fmt.Sprintf("see it in cluster %s with: kubectl describe %s %s", o.Cluster, kind, o.Name)
	default:
		return fmt.Sprintf("see it in cluster %s with: kubectl -n %s describe %s %s", o.Cluster, o.Namespace, kind, o.Name)
	}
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
