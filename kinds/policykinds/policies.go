// Package policykinds declares the kinds of routes and policies, whose values are in catalog/policy.
package policykinds

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/kinds"
)

// AccessPolicyKind declares the kind AccessPolicy.
func AccessPolicyKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[access.Policy]{
		Info: kinds.Info{
			Name: string(access.AccessPolicy), Plural: "accesspolicies", Aliases: []string{"ap"}, Namespaced: true, DottedNames: true,
			StoredAs: catalog.KindAccessPolicy, Role: catalog.RoleAdmin, Protocol: raftprotocol.Traffic,
			Kubernetes: kinds.Resource{Component: kindindex.Core, CopiedAs: catalog.KindClusterAccessPolicy},
		},
		Validate: func(_ string, p access.Policy) []error { return p.Validate() },
		Read:     readAccessPolicy,
		Columns: []kinds.Column[access.Policy]{
			{Heading: "SERVICES", Value: func(p access.Policy) string {
				var names []string
				for _, t := range p.TargetRefs {
					names = append(names, t.Name)
				}
				return kinds.Commas(names, "all")
			}},
			{Heading: "DEFAULT", Value: func(p access.Policy) string {
				if p.DefaultDeny || p.Allow != nil {
					return "deny"
				}
				return "allow"
			}},
			{Heading: "ALLOW RULES", Value: func(p access.Policy) string { return strconv.Itoa(len(p.Allow)) }},
			{Heading: "DENY RULES", Value: func(p access.Policy) string { return strconv.Itoa(len(p.Deny)) }},
			{Heading: "DRY RUN", Value: func(p access.Policy) string { return strconv.FormatBool(p.DryRun) }},
		},
	})
}

// readAccessPolicy refuses a policy that would be enforced although its author meant a dry run.
func readAccessPolicy(d *kinds.Document) (p access.Policy) {
	if d.Decode(d.Spec, "spec", &p); d.Annotations == nil || p.DryRun {
		return p
	}
	if n := yamlfile.ValueOf(d.Annotations, access.IstioDryRunAnnotation); n != nil {
		if dryRun, err := strconv.ParseBool(n.Value); dryRun || err != nil {
			d.Fail(n, `metadata.annotations: %s is not stored, so the policy would be enforced; set "dryRun: true" in the spec, or remove the annotation`, access.IstioDryRunAnnotation)
		}
	}
	return p
}

// MTLS is the spec of an MTLSPolicy. The policy has the name of its service.
type MTLS struct {
	// Ports are the names or numbers of the ports that use TLS. None means all TCP ports.
	Ports []string `json:"ports,omitempty"`
	// Redirect sends the clients of a plaintext port to a port that uses TLS, as in {grpc: grpc-tls}.
	Redirect map[string]string `json:"redirect,omitempty"`
	// Callers are NAMESPACE/ACCOUNT or NAMESPACE/*. None means every workload.
	Callers []string `json:"callers,omitempty"`
}

// MTLSPolicyKind declares the kind MTLSPolicy.
func MTLSPolicyKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[MTLS]{
		Info: kinds.Info{
			Name: string(access.MTLSPolicy), Plural: "mtlspolicies", Aliases: []string{"mtls"}, Namespaced: true,
			StoredAs: catalog.KindMTLS, Role: catalog.RoleAdmin,
			Kubernetes: kinds.Resource{Component: kindindex.Core, CopiedAs: catalog.KindClusterMTLS},
		},
		Validate: func(_ string, m MTLS) (errs []error) {
			if m.Callers != nil && len(m.Callers) == 0 {
				return kinds.InField("callers", errors.New("the list is empty; name the callers, or remove the field to allow every workload"))
			}
			for _, caller := range m.Callers {
				errs = append(errs, kinds.InField("callers", catalog.ValidateCaller(caller))...)
			}
			for _, port := range m.Ports {
				errs = append(errs, kinds.InField("ports", catalog.ValidateLabel("port", port))...)
			}
			for _, from := range slices.Sorted(maps.Keys(m.Redirect)) {
				errs = append(errs, kinds.InField("redirect",
					catalog.ValidateLabel("port", from), catalog.ValidateLabel("port", m.Redirect[from]))...)
			}
			return errs
		},
		Columns: []kinds.Column[MTLS]{
			{Heading: "PORTS", Value: func(m MTLS) string { return kinds.Commas(m.Ports, "all") }},
			{Heading: "REDIRECT", Value: func(m MTLS) string { return kinds.Commas(kinds.Pairs(m.Redirect), "") }},
			{Heading: "CALLERS", Value: func(m MTLS) string { return kinds.Commas(m.Callers, "every workload") }},
		},
	})
}

// TelemetryPolicyKind declares the kind TelemetryPolicy.
func TelemetryPolicyKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[traffic.Telemetry]{
		Info: kinds.Info{
			Name:        string(traffic.TelemetryPolicy),
			Plural:      "telemetrypolicies",
			Aliases:     []string{"telpol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleOperator,
			Protocol:    raftprotocol.Traffic,
			Values:      kindindex.GatewayTargets,
			Kubernetes:  kinds.Resource{Component: kindindex.Core, CopiedAs: copiedAs(traffic.TelemetryPolicy)},
			Ingress:     kinds.IngressMerges,
		},
		Validate: func(_ string, t traffic.Telemetry) []error { return t.Validate() },
		Columns: []kinds.Column[traffic.Telemetry]{
			{Heading: "SERVICES", Value: telemetryTargets},
			{Heading: "ACCESS LOG", Value: accessLogColumn},
			{Heading: "TRACING", Value: tracingColumn},
		},
	})
}

// TrafficPolicyKind declares the kind TrafficPolicy.
func TrafficPolicyKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[traffic.Policy]{
		Info: kinds.Info{
			Name:        string(traffic.TrafficPolicy),
			Plural:      "trafficpolicies",
			Aliases:     []string{"trafpol"},
			Namespaced:  true,
			DottedNames: true,
			Role:        catalog.RoleOperator,
			Protocol:    raftprotocol.Traffic,
			Kubernetes:  kinds.Resource{Component: kindindex.Core, CopiedAs: copiedAs(traffic.TrafficPolicy)},
			Ingress:     kinds.IngressMerges,
		},
		Required: []string{"targetRefs"},
		Validate: func(_ string, p traffic.Policy) []error { return append(p.Validate(), p.ValidateExpiry(time.Now())...) },
		Read:     readTrafficPolicy,
		Export:   fixFaultEnd,
		Columns:  []kinds.Column[traffic.Policy]{{Heading: "TARGETS", Value: policyTargets}, {Heading: "SETTINGS", Value: policySections}},
	})
}

// fixFaultEnd replaces the duration of a fault, which would begin again with the next write.
func fixFaultEnd(p *traffic.Policy, written time.Time) bool { return p.Fault.FixEnd(written) }

// readTrafficPolicy warns of valid settings that may have no effect.
func readTrafficPolicy(d *kinds.Document) (p traffic.Policy) {
	body := kinds.Locate(d.Spec, []string{"fixedResponse", "body"})
	if d.DecodeWithLongTexts(&p, []*yaml.Node{body}); !d.OK() {
		return p
	}
	if f := p.FixedResponse; f != nil && f.Body != "" {
		f.Body = body.Value
	}
	if f := p.Fault; f != nil && f.ExpiresAt != nil && f.ExpiresAt.Before(time.Now()) {
		d.Warn(traffic.FieldErrorf("fault.expiresAt", "the time has passed, so no fault is injected"))
	}
	if len(p.CallerLimits()) > 0 {
		limit := "a limit by caller"
		if p.CallerLimits()[0].Caller == "" {
			limit = "a regional limit"
		}
		d.Warn(traffic.FieldErrorf("rateLimits", "%s is enforced only on ports that require mTLS, by an Envoy with --serve", limit))
	}
	return p
}
