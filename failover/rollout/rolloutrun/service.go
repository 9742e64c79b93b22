package rolloutrun

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/rolloutpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// Service serves "federator rollout".
type Service struct {
	rolloutpb.UnimplementedRolloutsServer
	Runner  *Runner
	Catalog *catalog.Catalog
	// Meta names the caller for the audit trail.
	Meta func(context.Context) state.Meta
}

func rolloutRequest(r *rolloutpb.StartRequest) (Request, error) {
	req := Request{Namespace: r.GetNamespace(), Reason: r.GetReason(), Without: r.GetWithout()}
	if len(r.GetSpec()) > catalog.MaxSpec/2 {
		return req, apierror.Invalid("the rollout has %d bytes as JSON, and the limit is %d", len(r.GetSpec()), catalog.MaxSpec/2)
	}
	decoder := json.NewDecoder(bytes.NewReader(r.GetSpec()))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&req.Spec); err != nil {
		return req, apierror.Invalid("cannot decode the rollout: %v", err)
	}
	return req, nil
}

// Plan implements [rolloutpb.RolloutsServer].
func (s *Service) Plan(_ context.Context, r *rolloutpb.StartRequest) (*rolloutpb.StartResponse, error) {
	req, err := rolloutRequest(r)
	if err != nil {
		return nil, err
	}
	plan, err := s.Runner.Plan(req)
	return &rolloutpb.StartResponse{Plan: encode(plan)}, apierror.Refused(err)
}

// Start implements [rolloutpb.RolloutsServer].
func (s *Service) Start(ctx context.Context, r *rolloutpb.StartRequest) (*rolloutpb.StartResponse, error) {
	req, err := rolloutRequest(r)
	if err != nil {
		return nil, err
	}
	plan, err := s.Runner.Start(ctx, s.Meta(ctx), req)
	return &rolloutpb.StartResponse{Plan: encode(plan)}, apierror.Refused(err)
}

// Get implements [rolloutpb.RolloutsServer].
func (s *Service) Get(_ context.Context, r *rolloutpb.GetRequest) (*rolloutpb.StatusResponse, error) {
	all, err := s.matching(r.GetRollout())
	if err != nil {
		return nil, err
	}
	return &rolloutpb.StatusResponse{Status: encode(all[0].Status())}, nil
}

// List implements [rolloutpb.RolloutsServer].
func (s *Service) List(_ context.Context, r *rolloutpb.ListRequest) (*rolloutpb.ListResponse, error) {
	var all []canary.Summary
	for _, h := range s.Catalog.Rollouts() {
		if r.GetService() == "" || r.GetService() == h.Active.Service.String() {
			all = append(all, h.Summaries()...)
		}
	}
	slices.SortStableFunc(all, func(a, b canary.Summary) int { return b.Created.Compare(a.Created) })
	out := &rolloutpb.ListResponse{}
	out.Rollouts = lists.Map(all, func(summary canary.Summary) []byte { return encode(summary) })
	return out, nil
}

// Command implements [rolloutpb.RolloutsServer].
func (s *Service) Command(ctx context.Context, r *rolloutpb.CommandRequest) (*rolloutpb.StatusResponse, error) {
	all, err := s.matching(r.GetRollout())
	if err != nil {
		return nil, err
	}
	var open []string
	for _, v := range all {
		if !v.State.Ended() {
			open = append(open, v.ID)
		}
	}
	if len(open) > 1 {
		return nil, apierror.Invalid("several rollouts are open; name one of %s", brief.List(open, 10))
	}
	c := rollout.Command{Verb: rollout.Verb(r.GetVerb()), Reason: r.GetReason(), Full: r.GetFull(), Without: r.GetWithout()}
	v, err := s.Runner.Do(ctx, s.Meta(ctx), append(open, all[0].ID)[0], c)
	if err != nil {
		return nil, apierror.Refused(err)
	}
	status := v.Status()
	if c.Verb == rollout.Abort {
		status.Warnings = s.Runner.AbortWarnings(v)
	}
	return &rolloutpb.StatusResponse{Status: encode(status)}, nil
}

// matching returns the rollouts with an ID or of a service, or all of them, newest first. There is
// at least one.
func (s *Service) matching(name string) (all []*canary.View, err error) {
	var known []string
	for _, h := range s.Catalog.Rollouts() {
		for _, v := range slices.Backward(h.Rollouts) {
			known = append(known, v.ID)
			if name == "" || name == v.ID || name == v.Service.String() {
				all = append(all, v)
			}
		}
	}
	switch {
	case len(all) == 0 && (name == "" || strings.Contains(name, "/")):
		return nil, apierror.Unmet("NOT_FOUND", "there is no rollout%.300s; start one with \"federator rollout start SERVICE --to SERVICE\"", strings.TrimSuffix(" of "+name, " of "))
	case len(all) == 0:
		return nil, apierror.Missing("rollout", name, known)
	case name == "":
		slices.SortStableFunc(all, func(a, b *canary.View) int { return b.Created.Compare(a.Created) })
	}
	return all, nil
}

func encode(value any) []byte {
	data, _ := json.Marshal(value) // it has only plain values
	return data
}

// Feature returns what a replica runs and serves for rollouts. meta names the caller of a command.
func (r *Runner) Feature(meta func(context.Context) state.Meta) feature.Feature {
	return feature.Feature{
		Lead:  r.Lead,
		Tasks: []feature.Task{{Name: "delete old rollouts", Every: feature.RetireEvery, Do: r.Retire}},
		Register: func(s grpc.ServiceRegistrar) {
			rolloutpb.RegisterRolloutsServer(s, &Service{Runner: r, Catalog: r.Catalog, Meta: meta})
		},
		Snapshot: func() feature.Snapshot { return &Snapshot{Histories: r.Catalog.Rollouts()} },
	}
}
