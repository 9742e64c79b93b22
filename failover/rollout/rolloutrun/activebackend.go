package rolloutrun

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
)

// importedRollout stands for the rollout of another federation that chose an active backend. It
// sorts before every real ID, so a rollout that finishes at the same time takes precedence.
const importedRollout = "(imported)"

// importActiveBackend sets the first active backend of a service. Only a rollout can replace one, so
// that an old export does not undo the rollouts since.
func importActiveBackend(
	ctx context.Context, s *objectapi.Store, c *objectapi.Change, spec rollout.ActiveBackend, _ *kindspb.ChangeRequest,
) error {
	service, err := catalog.ParseServiceName(c.Name)
	if err != nil {
		return apierror.Invalid("%v", err)
	}
	s.AwaitCatalog(ctx)
	h := s.Catalog.RolloutsOf(service)
	backend := traffic.Name{Namespace: service.Namespace, Name: spec.Backend}
	open := slices.ContainsFunc(h.Rollouts, func(v *canary.View) bool { return !v.State.Ended() })
	switch {
	case h.Active.Backend == backend:
		return nil
	case h.Active.Sequence > 0 || open:
		c.Warnings = []string{fmt.Sprintf("%s keeps answering for %s, because the service has had a rollout in this federation; "+
			"to change that, run \"federator rollout start %[2]s --to %s\"", h.Active.Backend, service, backend)}
		return nil
	}
	active := canary.Active{Service: traffic.Name(service), Backend: backend, Rollout: importedRollout, Sequence: 1}
	key := catalog.ObjectKey{Kind: catalog.KindActiveBackend, Name: canary.ObjectName(c.Name, s.Self.Region)}
	_, err = s.Propose(ctx, &state.PutRollout{
		Rollout: importedRollout,
		Writes:  []state.RolloutWrite{{ObjectKey: key, Spec: objectapi.EncodeSpec(active)}},
		Detail:  fmt.Sprintf("imported: %s answers for %s", backend, service),
	})
	return err
}

func refuseToDeleteActiveBackend(_ context.Context, _ *objectapi.Store, c *objectapi.Change, _ *kindspb.ChangeRequest) error {
	return apierror.Invalid("an active backend cannot be deleted; to return to the service's own endpoints, run \"federator rollout start "+
		"%s --to %[1]s\"", c.Name)
}

// listActiveBackends lists those of the catalog. The stored objects add what a dry run has written.
func listActiveBackends(s *objectapi.Store, k *kinds.Kind, from objectapi.Stored) (out []objectapi.Listed) {
	all := map[traffic.Name]canary.Active{}
	for _, o := range objectapi.Living(from.Objects, k.StoredAs) {
		var a canary.Active
		if json.Unmarshal(o.Spec, &a) == nil && a.Rollout == importedRollout && o.Version.Region == s.Self.Region {
			all[a.Service] = a
		}
	}
	for _, h := range s.Catalog.Rollouts() {
		if h.Active.Sequence > 0 {
			all[h.Active.Service] = h.Active
		}
	}
	for service, a := range all {
		if a.Backend != service {
			out = append(out, objectapi.Listed{ID: objectapi.ID{Name: service.String()},
				Spec: objectapi.EncodeSpec(rollout.ActiveBackend{Backend: a.Backend.Name})})
		}
	}
	return objectapi.Sorted(out)
}
