package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/rollout/canary"
	"github.com/federator/federator/internal/rollout/rolloutrun"
)

// isDryRun reports whether the server only records its writes.
func (s *Server) isDryRun() bool {
	_, recording := s.Proposer.(*writeRecorder)
	return recording
}

// applyRolloutObject starts a rollout and stores its document. An unchanged document starts nothing.
func applyRolloutObject(ctx context.Context, s *Server, c *objectChange, spec canary.Spec, _ *kindspb.ChangeRequest) error {
	if old, err := s.object(c.Kind.StoredAs, c.Name); err != nil || !bytes.Equal(old.Spec, c.Spec) {
		namespace, _, _ := strings.Cut(c.Name, "/")
		if err := s.startDeclaredRollout(ctx, c, rolloutrun.Request{Namespace: namespace, Spec: spec, Document: c.Name, Since: s.Now()}); err != nil {
			return refused(err)
		}
	} else if status := s.rolloutStatus(c.Name, spec); !status.GetAccepted() {
		c.warnings = []string{fmt.Sprintf("no rollout starts: %s; to try again, run \"federator delete rollout %s\" and apply the document",
			status.GetProblems()[0], c.Name)}
	}
	_, err := s.write(ctx, c.key(), c.Spec)
	return err
}

// openRolloutsOf returns the rollouts that a document has started, and that have not ended.
func (s *Server) openRolloutsOf(document string) (open []*canary.View) {
	for _, h := range s.Catalog.Rollouts() {
		for _, v := range h.Rollouts {
			if v.Document == document && !v.State.Ended() {
				open = append(open, v)
			}
		}
	}
	return open
}

// startDeclaredRollout aborts what an earlier spec of the document has started, and starts the rollout of the new
// spec. A revert of the file therefore returns all regions to the stable version.
func (s *Server) startDeclaredRollout(ctx context.Context, c *objectChange, req rolloutrun.Request) error {
	var aborted []string
	for _, v := range s.openRolloutsOf(c.Name) {
		if !v.HasSpec(req.Spec) {
			req.Replaces = append(req.Replaces, v.ID)
			aborted = append(aborted, "rollout "+v.ID+" is aborted, because its document has changed")
			aborted = append(aborted, s.Rollouts.AbortWarnings(v)...)
		}
	}
	plan, err := s.Rollouts.Plan(req)
	if err == nil && !s.isDryRun() {
		plan, err = s.replaceRollouts(ctx, plan, req)
	}
	if err != nil {
		return err
	}
	// The same request may have yet to write the services.
	exported := s.Catalog.Service(catalog.ServiceName(plan.Rollout.Service)) != nil && s.Catalog.Service(catalog.ServiceName(plan.Rollout.To())) != nil
	if len(plan.Problems) > 0 && exported {
		return unmet("CONFLICT", "cannot start the rollout: %s", strings.Join(plan.Problems, "\n"))
	}
	c.warnings = append(plan.Problems, plan.Warnings...)
	if plan.Unneeded != "" {
		c.warnings = []string{"no rollout starts: " + plan.Unneeded}
	}
	c.warnings = append(aborted, c.warnings...)
	return nil
}

// replaceRollouts aborts the rollouts that a request replaces, unless its own cannot start, and then starts that.
func (s *Server) replaceRollouts(ctx context.Context, plan *canary.Plan, req rolloutrun.Request) (*canary.Plan, error) {
	if len(plan.Problems) == 0 {
		for _, id := range req.Replaces {
			if err := s.Rollouts.Abort(ctx, s.meta(ctx), id, "the document of the rollout has changed"); err != nil {
				return nil, err
			}
		}
	}
	return s.Rollouts.Start(ctx, s.meta(ctx), req)
}

// deleteRolloutObject deletes only the document, and changes no traffic.
func deleteRolloutObject(ctx context.Context, s *Server, c *objectChange, _ *kindspb.ChangeRequest) error {
	for _, v := range s.openRolloutsOf(c.Name) {
		c.warnings = append(c.warnings, "rollout "+v.ID+" continues; to end it, run \"federator rollout abort "+v.ID+"\"")
	}
	_, err := s.write(ctx, c.key(), nil)
	return err
}

// refuseRouteDuringRollout returns an error if a change is a route for a service with an open rollout.
func (s *Server) refuseRouteDuringRollout(c *objectChange) error {
	var route traffic.Route
	isRoute := c.Kind.Name == string(traffic.HTTPRoute) || c.Kind.Name == string(traffic.GRPCRoute)
	if !isRoute || json.Unmarshal(c.Spec, &route) != nil {
		return nil
	}
	for _, parent := range route.Parents {
		if v := s.Catalog.RolloutsOf(catalog.ServiceName(parent.Service)).Open(s.Self.Region); v != nil {
			return unmet("CONFLICT", "%s: rollout %s governs service %s; wait for it, or run \"federator rollout abort %s\"", c.label(), v.ID, v.Service, v.ID)
		}
	}
	return nil
}
