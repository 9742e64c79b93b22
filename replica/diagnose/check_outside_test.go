package diagnose

import (
	"errors"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/machine/hostendpoints"
	"github.com/federator/federator/mesh/externalcheck"
	"github.com/federator/federator/source/hostnames/lookup"
)

var failedLookup = lookup.Status{Known: true, Answer: lookup.Answer{Err: errors.New("no such host")}}

// fakeExternalServices is an [externalcheck.Source].
type fakeExternalServices struct {
	statuses   []external.Status
	unresolved []external.Unresolved
}

func (v fakeExternalServices) Statuses() []external.Status       { return v.statuses }
func (v fakeExternalServices) Unresolved() []external.Unresolved { return v.unresolved }

// withExternal adds the external service shop/a. The DNS lookups of the hosts in unresolved fail.
func withExternal(spec external.Spec, unresolved ...string) func(*View) {
	origin := traffic.Origin{Kind: external.Kind, Cluster: "west-1", Namespace: "shop", Name: "a"}
	var verdicts fakeExternalServices
	_, verdicts.statuses = external.Combine([]*external.Object{external.NewObject(origin, spec, nil)}, "clusterset.local")
	for _, host := range unresolved {
		verdicts.unresolved = append(verdicts.unresolved, external.Unresolved{Service: origin, Host: host, Status: failedLookup})
	}
	return func(v *View) { v.Features = append(v.Features, externalcheck.Snapshot{Source: verdicts}) }
}

// unresolvedHost is a feature snapshot in which the endpoint db.example fails to resolve. Its value is the number of addresses
// that remain from earlier lookups.
type unresolvedHost int

func (kept unresolvedHost) Examine(*feature.Facts) []feature.Problem {
	set := catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "db"}}
	return []feature.Problem{hostendpoints.Unresolved(set, "db.example", failedLookup, int(kept))}
}

func (kept unresolvedHost) add(v *View) { v.Features = append(v.Features, kept) }

var _ = registerCases(
	problemCase{
		name:  "a host name has never resolved",
		setup: unresolvedHost(0).add,
		want: []finding{{
			Severity: "error",
			Code:     "host-name-unresolved",
			Subject:  "host name db.example of service shop/db in cluster west-1",
		}},
		wantText: "no client is sent to it",
	},
	problemCase{
		name:  "a host name no longer resolves",
		setup: unresolvedHost(2).add,
		want: []finding{{
			Severity: "warning",
			Code:     "host-name-unresolved",
			Subject:  "host name db.example of service shop/db in cluster west-1",
		}},
		wantText: "stay in use",
	},
	problemCase{
		name:     "an external service is invalid",
		setup:    withExternal(external.Spec{}),
		want:     []finding{{Severity: "warning", Code: "external-service-rejected", Subject: "externalservice/shop/a in cluster west-1"}},
		wantText: "hosts: expected 1 to 16",
	},
	problemCase{
		name: "the host of an external service does not resolve",
		setup: withExternal(external.Spec{
			Hosts: []string{"db.example"},
			Ports: []external.Port{{Port: 5432, Protocol: external.TCP}},
		}, "db.example"),
		want: []finding{{
			Severity: "warning",
			Code:     "external-host-unresolved",
			Subject:  "host name db.example of externalservice/shop/a in cluster west-1",
		}},
		wantText: "networks",
	},
)
