package diagnose

import (
	"errors"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/hostnames/lookup"
	"github.com/federator/federator/internal/machine/hostendpoints"
	"github.com/federator/federator/internal/policy/traffic"
)

var failedLookup = lookup.Status{Known: true, Answer: lookup.Answer{Err: errors.New("no such host")}}

// externalVerdicts is an [external.Source].
type externalVerdicts struct {
	statuses   []external.Status
	unresolved []external.Unresolved
}

func (v externalVerdicts) Statuses() []external.Status       { return v.statuses }
func (v externalVerdicts) Unresolved() []external.Unresolved { return v.unresolved }

func withExternal(spec external.Spec, unresolved ...string) func(*View) {
	origin := traffic.Origin{Kind: external.Kind, Cluster: "west-1", Namespace: "shop", Name: "a"}
	var verdicts externalVerdicts
	_, verdicts.statuses = external.Combine([]*external.Object{external.NewObject(origin, spec, nil)}, "clusterset.local")
	for _, host := range unresolved {
		verdicts.unresolved = append(verdicts.unresolved, external.Unresolved{Service: origin, Host: host, Status: failedLookup})
	}
	return func(v *View) { v.Features = append(v.Features, external.Snapshot{Source: verdicts}) }
}

// unresolvedHost is a host name that fails to resolve. Its value is the number of addresses that it keeps. The tests of package
// federation use a real one.
type unresolvedHost int

func (kept unresolvedHost) Examine(*feature.Facts) []feature.Examination {
	set := catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "db"}}
	return []feature.Examination{{Name: "host names", Problems: []feature.Problem{hostendpoints.Unresolved(set, "db.example", failedLookup, int(kept))}}}
}

func (kept unresolvedHost) add(v *View) { v.Features = append(v.Features, kept) }

var _ = provoke(
	problemCase{"a host name has never resolved", unresolvedHost(0).add,
		"error host-name-unresolved host name db.example of service shop/db in cluster west-1", "no client is sent to it"},
	problemCase{"a host name no longer resolves", unresolvedHost(2).add,
		"warning host-name-unresolved host name db.example of service shop/db in cluster west-1", "stay in use"},
	problemCase{"an external service is invalid", withExternal(external.Spec{}),
		"warning external-service-rejected externalservice/shop/a in cluster west-1", "hosts: expected 1 to 16"},
	problemCase{"the host of an external service does not resolve",
		withExternal(external.Spec{Hosts: []string{"db.example"}, Ports: []external.Port{{Port: 5432, Protocol: external.TCP}}}, "db.example"),
		"warning external-host-unresolved host name db.example of externalservice/shop/a in cluster west-1", "networks"},
)
