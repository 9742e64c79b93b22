// Package externalcheck reports the problems of ExternalServices to "federator check".
package externalcheck

import (
	"context"
	"fmt"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kinds/egress/external"
)

var (
	codeExternalServiceRejected = problem.Policies.Declare("external-service-rejected", problem.Warning, "ExternalService is rejected",
		problem.See("access.md#scope-and-conflicts"))
	codeExternalHostUnresolved = problem.Policies.Declare("external-host-unresolved", problem.Warning, "External host does not resolve",
		problem.See("access.md#protocols-of-external-services"), problem.Has(problem.HurtsAsWarning))
)

// Feature returns the feature of a directory.
func Feature(d *external.Directory) feature.Feature {
	return feature.Feature{Run: []func(context.Context) error{d.Run}, Snapshot: func() feature.Snapshot { return Snapshot{d} }}
}

// Source has the verdicts; see [external.Directory].
type Source interface {
	Statuses() []external.Status
	Unresolved() []external.Unresolved
}

// Snapshot reads its source only when it is examined, because the status does not need it.
type Snapshot struct{ Source Source }

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(*feature.Facts) (out []feature.Problem) {
	statuses := s.Source.Statuses()
	for _, status := range statuses {
		if status.Acceptance.Reason == traffic.Accepted {
			continue
		}
		action := "correct its file, and then run: federator apply -f FILE"
		if o := status.Origin; o.Cluster != "" {
			action = fmt.Sprintf("correct it in its cluster with: kubectl -n %s edit externalservice %s", o.Namespace, o.Name)
		}
		out = append(out, feature.Problem{
			Code:     codeExternalServiceRejected,
			Subject:  status.Origin.String(),
			Affects:  feature.OfObject(status.Origin),
			Expected: "the sidecars of its namespace apply it",
			Found:    status.Acceptance.Message,
			Action:   action,
		})
	}
	for _, u := range s.Source.Unresolved() {
		out = append(out, feature.Problem{
			Code:     codeExternalHostUnresolved,
			Subject:  fmt.Sprintf("host name %s of %s", u.Host, u.Service),
			Affects:  feature.OfObject(u.Service),
			Expected: "the replicas can resolve the name, so that sidecars know its addresses",
			Found:    u.Err.Error(),
			Action:   "correct the name or the replicas' DNS servers, or list the addresses in the field networks",
			Since:    u.FailingSince,
		})
	}
	return out
}
