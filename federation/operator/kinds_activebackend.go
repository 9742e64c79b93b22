package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/rollout"
	"github.com/federator/federator/internal/rollout/canary"
)

// importedRollout stands for the rollout of another federation that chose an active backend. It
// sorts before every real ID, so a rollout that finishes at the same time takes precedence.
const importedRollout = "(imported)"

func activeBackendHandler() kindHandler {
	return kindHandler{apply: withSpec(importActiveBackend), delete: oneByOne(refuseToDeleteActiveBackend), list: listActiveBackends}
}

// importActiveBackend sets the first active backend of a service. Only a rollout can replace one, so
// that an old export does not undo the rollouts since.
func importActiveBackend(ctx context.Context, s *Server, c *objectChange, spec rollout.ActiveBackend, _ *kindspb.ChangeRequest) error {
	service, err := catalog.ParseServiceName(c.Name)
	if err != nil {
		return invalid("%v", err)
	}
	s.store().AwaitCatalog(ctx)
	h, backend := s.Catalog.RolloutsOf(service), traffic.Name{Namespace: service.Namespace, Name: spec.Backend}
	open := slices.ContainsFunc(h.Rollouts, func(v *canary.View) bool { return !v.State.Ended() })
	switch {
	case h.Active.Backend == backend:
		return nil
	case h.Active.Sequence > 0 || open:
		c.warnings = []string{fmt.Sprintf("%s keeps answering for %s, because the service has had a rollout in this federation; "+
			"to change that, run \"federator rollout start %[2]s --to %s\"", h.Active.Backend, service, backend)}
		return nil
	}
	active := canary.Active{Service: traffic.Name(service), Backend: backend, Rollout: importedRollout, Sequence: 1}
	key := catalog.ObjectKey{Kind: catalog.KindActiveBackend, Name: canary.ObjectName(c.Name, s.Self.Region)}
	_, err = s.propose(ctx, &state.PutRollout{
		Rollout: importedRollout,
		Writes:  []state.RolloutWrite{{ObjectKey: key, Spec: encodeSpec(active)}},
		Detail:  fmt.Sprintf("imported: %s answers for %s", backend, service),
	})
	return err
}

func refuseToDeleteActiveBackend(_ context.Context, _ *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
	return invalid("an active backend cannot be deleted; to return to the service's own endpoints, run \"federator rollout start %s --to %[1]s\"", c.Name)
}

// listActiveBackends lists those of the catalog. The stored objects add what a dry run has written.
func listActiveBackends(s *Server, k *kinds.Kind, from storedObjects) (out []listedObject) {
	all := map[traffic.Name]canary.Active{}
	for _, o := range living(from.objects, k.StoredAs) {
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
			out = append(out, listedObject{objectID: objectID{name: service.String()}, spec: encodeSpec(rollout.ActiveBackend{Backend: a.Backend.Name})})
		}
	}
	slices.SortFunc(out, func(a, b listedObject) int { return a.compare(b.objectID) })
	return out
}
