package rolloutrun

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
)

// Objects returns the handlers of the kinds Rollout and ActiveBackend.
func (r *Runner) Objects() objectapi.Feature {
	return objectapi.Feature{
		Handlers: map[string]objectapi.Handler{
			rollout.KindRollout: {
				Apply:      objectapi.WithSpec(r.applyDocument),
				Delete:     objectapi.OneByOne(deleteDocument),
				Statuses:   rolloutStatuses,
				StartsWork: true,
			},
			rollout.KindActiveBackend: {
				Apply:  objectapi.WithSpec(importActiveBackend),
				Delete: objectapi.OneByOne(refuseToDeleteActiveBackend),
				List:   listActiveBackends,
			},
		},
		Admit: refuseRouteDuringRollout,
	}
}

// applyDocument starts a rollout and stores its document. An unchanged document starts nothing.
func (r *Runner) applyDocument(
	ctx context.Context, s *objectapi.Store, c *objectapi.Change, spec canary.Spec, _ *kindspb.ChangeRequest,
) error {
	old := s.Find(c.Kind.StoredAs, c.Name)
	if old == nil && c.Ended != "" {
		return storeEndedRollout(ctx, s, c, spec)
	}
	if old == nil || !bytes.Equal(old.Spec, c.Spec) {
		namespace, _, _ := strings.Cut(c.Name, "/")
		if err := r.startDeclared(ctx, s, c, Request{Namespace: namespace, Spec: spec, Document: c.Name, Trigger: canary.Applied}); err != nil {
			return apierror.Refused(err)
		}
	} else if status := rolloutStatus(s.Catalog, c.Name, spec); !status.GetAccepted() {
		c.Warnings = []string{fmt.Sprintf("no rollout starts: %s; to try again, run \"federator delete rollout %s\" and apply the document",
			status.GetProblems()[0], c.Name)}
	}
	_, err := s.Write(ctx, c.Key(), c.Spec)
	return err
}

// openRolloutsOf returns the rollouts that a document has started, and that have not ended.
func openRolloutsOf(c *catalog.Catalog, document string) (open []*canary.View) {
	for _, h := range c.Rollouts() {
		for _, v := range h.Rollouts {
			if v.Document == document && !v.State.Ended() {
				open = append(open, v)
			}
		}
	}
	return open
}

// startDeclared aborts what an earlier spec of the document has started, and starts the rollout of the new
// spec. A revert of the file therefore returns all regions to the stable version.
func (r *Runner) startDeclared(ctx context.Context, s *objectapi.Store, c *objectapi.Change, req Request) error {
	var aborted []string
	for _, v := range openRolloutsOf(s.Catalog, c.Name) {
		if !v.HasSpec(req.Spec) {
			req.Replaces = append(req.Replaces, v.ID)
			aborted = append(aborted, "rollout "+v.ID+" is aborted, because its document has changed")
			aborted = append(aborted, r.AbortWarnings(v)...)
		}
	}
	plan, err := r.Plan(req)
	if err == nil && !s.OnlyRecords() {
		plan, err = r.replace(ctx, s.Meta(ctx), plan, req)
	}
	if err != nil {
		return err
	}
	// The same request may have yet to write the services.
	exported := s.Catalog.Service(catalog.ServiceName(plan.Rollout.Service)) != nil &&
		s.Catalog.Service(catalog.ServiceName(plan.Rollout.To())) != nil
	if len(plan.Problems) > 0 && exported {
		return apierror.Unmet("CONFLICT", "cannot start the rollout: %s", strings.Join(plan.Problems, "\n"))
	}
	c.Warnings = append(plan.Problems, plan.Warnings...)
	if plan.Unneeded != "" {
		c.Warnings = []string{"no rollout starts: " + plan.Unneeded}
	}
	c.Warnings = append(aborted, c.Warnings...)
	return nil
}

// replace aborts the rollouts that a request replaces, unless its own cannot start, and then starts that.
func (r *Runner) replace(ctx context.Context, meta state.Meta, plan *canary.Plan, req Request) (*canary.Plan, error) {
	if len(plan.Problems) == 0 {
		for _, id := range req.Replaces {
			if err := r.Abort(ctx, meta, id, "the document of the rollout has changed"); err != nil {
				return nil, err
			}
		}
	}
	return r.Start(ctx, meta, req)
}

// deleteDocument deletes only the document, and changes no traffic.
func deleteDocument(ctx context.Context, s *objectapi.Store, c *objectapi.Change, _ *kindspb.ChangeRequest) error {
	for _, v := range openRolloutsOf(s.Catalog, c.Name) {
		c.Warnings = append(c.Warnings, "rollout "+v.ID+" continues; to end it, run \"federator rollout abort "+v.ID+"\"")
	}
	_, err := s.Write(ctx, c.Key(), nil)
	return err
}

// refuseRouteDuringRollout returns an error if a change is a route for a service with an open rollout.
func refuseRouteDuringRollout(s *objectapi.Store, c *objectapi.Change) error {
	var route traffic.Route
	isRoute := c.Kind.Name == string(traffic.HTTPRoute) || c.Kind.Name == string(traffic.GRPCRoute)
	if !isRoute || json.Unmarshal(c.Spec, &route) != nil {
		return nil
	}
	for _, parent := range route.Parents {
		if v := s.Catalog.RolloutsOf(catalog.ServiceName(parent.Service)).Open(s.Self.Region); v != nil {
			return apierror.Unmet("CONFLICT", "%s: rollout %s governs service %s; wait for it, or run \"federator rollout abort %s\"",
				c.Label(), v.ID, v.Service, v.ID)
		}
	}
	return nil
}

// storeEndedRollout stores an exported document without starting its rollout again. It then stays unchanged when the
// original file is applied too.
func storeEndedRollout(ctx context.Context, s *objectapi.Store, c *objectapi.Change, spec canary.Spec) error {
	namespace, _, _ := strings.Cut(c.Name, "/")
	s.AwaitCatalog(ctx)
	if s.Catalog.RolloutsOf(catalog.ServiceName{Namespace: namespace, Name: spec.Service}).Active.Backend.Name != spec.To {
		c.Warnings = []string{fmt.Sprintf("no rollout starts, because the document's status says that it had ended (%.20s); "+
			"to start it, run \"federator delete rollout %s\" and apply the document without its status", c.Ended, c.Name)}
	}
	_, err := s.Write(ctx, c.Key(), c.Spec)
	return err
}

// rolloutStatuses adds the state of the rollout that each document declares.
func rolloutStatuses(s *objectapi.Store, l *objectapi.Listing) {
	for _, o := range s.Living(l.Kind.StoredAs) {
		var spec canary.Spec
		if json.Unmarshal(o.Spec, &spec) == nil {
			l.Statuses[objectapi.ID{Name: o.Name}] = rolloutStatus(s.Catalog, o.Name, spec)
		}
	}
}

// rolloutStatus describes the latest rollout with the spec of a document. It is accepted unless it has failed.
func rolloutStatus(c *catalog.Catalog, document string, spec canary.Spec) *kindspb.Status {
	namespace, _, _ := strings.Cut(document, "/")
	h := c.RolloutsOf(catalog.ServiceName{Namespace: namespace, Name: spec.Service})
	if h.Active.Backend.Name == spec.To {
		return &kindspb.Status{Accepted: true, Reason: canary.Finished.Phase()}
	}
	for _, v := range slices.Backward(h.Rollouts) {
		if !v.HasSpec(spec) {
			continue
		}
		status := &kindspb.Status{Accepted: v.Abort == nil, Reason: v.State.Phase()}
		switch {
		case v.Abort != nil:
			status.Problems = []string{fmt.Sprintf("rollout %s ended as %s in region %s: %s", v.ID, v.State, v.Abort.Region, v.Abort.Reason)}
		case v.State == canary.Finished:
			status.Problems = []string{fmt.Sprintf("rollout %s finished, but a later rollout has made %s the active backend",
				v.ID, h.Active.Backend)}
		default:
			status.Problems = unusualHolds(v)
		}
		return status
	}
	return &kindspb.Status{Reason: rollout.UnknownPhase, Problems: []string{"the federation has no record of the rollout"}}
}

// unusualHolds says what the regions wait for, except for the interval and for each other.
func unusualHolds(v *canary.View) (holds []string) {
	for _, b := range v.Ballots {
		if code := b.Hold.Code; code != "" && code != canary.HoldInterval && code != canary.HoldRegions {
			holds = append(holds, b.Region+": "+b.Hold.Message)
		}
	}
	return holds
}
