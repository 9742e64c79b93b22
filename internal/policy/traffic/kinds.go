package traffic

import (
	"strconv"
	"time"
)

// Kinds lists the kinds of routes and policies that [Merge] reads, in the order in which they are written.
// To add a kind, write its [Declaration] and list it here.
//
// It is a table and not an argument, because the Raft state machine and the released
// catalog.ObjectKind.Protocol read it. Only tests change it, through package kindtest.
var Kinds = []*Declared{referenceGrant(), routeKind(HTTPRoute), routeKind(GRPCRoute), trafficPolicy(), telemetryPolicy()}

func referenceGrant() *Declared {
	return Declare(Declaration[Grant]{
		KindInfo: KindInfo{
			Kind:     ReferenceGrant,
			Category: CategoryGrant,
			API:      GatewayAPI(),
			Plural:   "referencegrants",
			Aliases:  []string{"refgrant", "refgrants"},
			Role:     RoleOperator,
			Protocol: Protocol,
		},
		Validate: func(g *Grant, _ time.Time) []error { return g.Validate() },
		Columns:  []Column[Grant]{{"FROM", grantSources}, {"TO", grantTargets}},
		assign:   func(o *Object, g *Grant) { o.Grant = g },
	})
}

func routeKind(kind Kind) *Declared {
	return Declare(Declaration[Route]{
		KindInfo: KindInfo{
			Kind:     kind,
			Category: CategoryRoute,
			API:      GatewayAPI(),
			Plural:   kind.StoredAs() + "s",
			Role:     RoleOperator,
			Protocol: Protocol,
		},
		Validate: func(r *Route, _ time.Time) []error { return r.Validate(kind) },
		Columns: []Column[Route]{
			{"PARENTS", routeParents},
			{"RULES", func(r Route) string { return strconv.Itoa(len(r.Rules)) }},
			{"BACKENDS", routeBackends},
		},
		assign: func(o *Object, r *Route) { o.Route = r },
	})
}

func trafficPolicy() *Declared {
	return Declare(Declaration[Policy]{
		KindInfo: KindInfo{
			Kind:     TrafficPolicy,
			Category: CategoryPolicy,
			API:      OwnAPI(),
			Plural:   "trafficpolicies",
			Aliases:  []string{"trafpol"},
			Role:     RoleOperator,
			Protocol: Protocol,
			Required: []string{"targetRefs"},
		},
		Validate: func(p *Policy, written time.Time) []error { return append(p.Validate(), p.ValidateExpiry(written)...) },
		Columns:  []Column[Policy]{{"TARGETS", policyTargets}, {"SETTINGS", policySections}},
		assign:   func(o *Object, p *Policy) { o.Policy = p },
	})
}

func telemetryPolicy() *Declared {
	return Declare(Declaration[Telemetry]{
		KindInfo: KindInfo{
			Kind:           TelemetryPolicy,
			Category:       CategoryPolicy,
			API:            OwnAPI(),
			Plural:         "telemetrypolicies",
			Aliases:        []string{"telpol"},
			Role:           RoleOperator,
			Protocol:       Protocol,
			ShadowedAdvice: "export the collector with that port, or name it by collector.address",
		},
		Validate: func(t *Telemetry, _ time.Time) []error { return t.Validate() },
		Columns:  []Column[Telemetry]{{"SERVICES", telemetryTargets}, {"ACCESS LOG", accessLogColumn}, {"TRACING", tracingColumn}},
		assign:   func(o *Object, t *Telemetry) { o.Telemetry = t },
	})
}
