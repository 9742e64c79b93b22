package rolloutrun

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// Request asks for a rollout.
type Request struct {
	Namespace string
	Spec      canary.Spec
	Reason    string
	// Without are regions that the rollout does not wait for.
	Without []string
	// Document is the NAMESPACE/NAME of the object that declares the rollout, and Trigger is what has happened to that.
	Document string
	Trigger  canary.Trigger
	// Replaces are the IDs of open rollouts that the caller aborts before it starts this one.
	Replaces []string
}

// Plan says what a request would do. It fails only if the request is invalid.
func (r *Runner) Plan(req Request) (*canary.Plan, error) {
	now := r.Catalog.Now().UTC()
	errs := append(catalog.ValidateRolloutSpec(req.Spec), catalog.ValidateLabel("namespace", req.Namespace))
	if len(req.Reason) > canary.MaxText {
		errs = append(errs, fmt.Errorf("reason: expected at most %d bytes, found %d", canary.MaxText, len(req.Reason)))
	}
	members := slices.Sorted(slices.Values(r.Members.Regions()))
	for _, region := range req.Spec.Regions {
		if !slices.Contains(members, region) {
			errs = append(errs, fmt.Errorf("regions: there is no region %.100q; the regions are %s", region, strings.Join(members, ", ")))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, failure(state.ErrInvalid, "%v", err)
	}
	service := traffic.Name{Namespace: req.Namespace, Name: req.Spec.Service}
	h := r.Catalog.RolloutsOf(catalog.ServiceName(service))
	p := &canary.Plan{Rollout: canary.Rollout{
		Service: service, From: h.Active.Backend, Sequence: h.Active.Sequence + 1, Base: h.Active.Sequence, Spec: req.Spec.WithDefaults(), Members: members,
		Region: r.self(), Document: req.Document, Reason: req.Reason, Created: now,
	}}
	ro := &p.Rollout
	if len(ro.Spec.Regions) == 0 {
		ro.Spec.Regions = members
	}
	if err := rollout.CheckWithout(ro, req.Without, false); err != nil {
		return nil, failure(state.ErrInvalid, "%v", err)
	}
	if compareWithHistory(p, h, req); p.Unneeded != "" {
		return p, nil
	}
	ro.ID = ro.DeriveID()
	w := r.world(ro, now)
	p.Problems = append(p.Problems, w.Check(ro)...)
	p.Regions = r.forecast(ro, w)
	p.Warnings = append(parentWarnings(ro, r.Catalog.Rollouts()), warnings(p, w, req.Without)...)
	return p, nil
}

// compareWithHistory numbers the rollout, and finds an earlier one that repeats or blocks it.
func compareWithHistory(p *canary.Plan, h canary.History, req Request) {
	ro := &p.Rollout
	for i, v := range h.Rollouts {
		ro.Sequence = max(ro.Sequence, v.Sequence+1)
		same := reflect.DeepEqual(v.Spec, ro.Spec)
		declared := req.Document != "" && v.Document == req.Document && isRepeat(req.Trigger, v, ro, i == len(h.Rollouts)-1)
		switch {
		case same && !v.State.Ended():
			p.Existing = v
			p.Unneeded = "the same rollout is already " + string(v.State) + " as " + v.ID
		case same && declared:
			p.Existing = v
			p.Unneeded = "the document has already started rollout " + v.ID + ", which ended as " + string(v.State)
		case !v.State.Ended() && !slices.Contains(req.Replaces, v.ID):
			p.Problems = append(p.Problems, fmt.Sprintf("rollout %s of %s is %s; wait for it, or run \"federator rollout abort %s\"", v.ID, v.Service, v.State, v.ID))
		}
	}
	if p.Unneeded == "" && len(p.Problems) == 0 && ro.From == ro.To() {
		p.Unneeded = fmt.Sprintf("%s already answers for %s", ro.To(), ro.Service)
		if i := slices.IndexFunc(h.Rollouts, func(v *canary.View) bool { return v.ID == h.Active.Rollout }); i >= 0 {
			p.Existing = h.Rollouts[i]
		}
	}
	if p.Unneeded != "" {
		p.Problems = nil
	}
}

// isRepeat reports whether an earlier rollout with the same document and spec keeps the next one from starting.
func isRepeat(trigger canary.Trigger, earlier *canary.View, next *canary.Rollout, isLatest bool) bool {
	switch trigger {
	case canary.Created:
		return true
	case canary.Edited:
		return isLatest
	}
	// An operator asks for another try. In another region it is more likely the same document, which a pipeline has
	// delivered late, and must not repeat a rollback.
	return isLatest && earlier.State == canary.RolledBack && earlier.Region != next.Region
}

// forecast returns the current traffic and the new version's endpoints in each region.
func (r *Runner) forecast(ro *canary.Rollout, w rollout.World) (regions []canary.RegionPlan) {
	summaries := append(r.Load.Summaries(), r.Load.Summarize(r.self()))
	service := catalog.ServiceName(ro.Service)
	calledAs := r.calledAs(ro)
	for _, region := range ro.Spec.Regions {
		p := canary.RegionPlan{Region: region}
		if i := slices.IndexFunc(summaries, func(s *loadreport.Summary) bool { return s.Region == region }); i >= 0 {
			p.Known = true
			for _, row := range summaries[i].Rows {
				routed := row.Version == service && slices.Contains(calledAs, row.Service)
				if (row.Service == service || routed) && row.ClientRegion == region && row.Kind.CallsFederation() {
					p.PerSecond += summaries[i].PerSecond(row.Total.Requests)
					p.HasLatency = p.HasLatency || row.Total.Timed > 0
				}
			}
		}
		for _, name := range calledAs {
			rates := r.Load.Totals()[loadreport.Destination{Service: name, Kind: signals.Federated}]
			p.HasLatency = p.HasLatency || rates != nil && p.PerSecond > 0 && rates.HasPercentiles()
		}
		p.Healthy, p.Endpoints = w.Health(region)
		regions = append(regions, p)
	}
	return regions
}

// parentWarnings names the services whose active backend is the rollout's service. The operator
// probably meant one of them.
func parentWarnings(ro *canary.Rollout, histories []canary.History) (all []string) {
	for _, h := range histories {
		if parent := h.Active.Service; h.Active.Backend == ro.Service && parent != ro.Service {
			all = append(all, fmt.Sprintf("%s answers for %s, whose clients this rollout does not move; to move them, run \"federator rollout start %[2]s --to %s\"", ro.Service, parent, ro.To()))
		}
	}
	return all
}

// warnings returns what would make the rollout wait.
func warnings(p *canary.Plan, w rollout.World, without []string) (all []string) {
	ro := &p.Rollout
	all = []string{w.Disruption(ro, without)}
	if len(p.Problems) == 0 { // a gate that does not exist cannot be opened
		all = append(all, w.ClosedGate(ro))
	}
	hasLatency := ro.Spec.Latency != nil
	for _, region := range p.Regions {
		hasLatency = hasLatency || region.HasLatency
		if slices.Contains(without, region.Region) {
			continue
		}
		if reason := rollout.Unhealthy(ro.Spec.Analysis, region.Healthy, region.Endpoints); reason != "" && w.Next != nil {
			all = append(all, "in region "+region.Region+", "+reason)
		}
		if region.Known && region.PerSecond == 0 {
			all = append(all, fmt.Sprintf("no xDS client in region %s reports requests to %s, so its steps would hold; list the regions that have clients with --regions", region.Region, ro.Service))
		}
	}
	if !hasLatency {
		all = append(all, "latency is not measured: no Envoy has reported any yet, no server reports it through ORCA, and there is no --latency-query")
	}
	return slices.DeleteFunc(all, func(s string) bool { return s == "" })
}

// Start starts a rollout, unless [canary.Plan.Unneeded] says why there is nothing to do. In either
// case [canary.Plan.Existing] is the rollout, except if the new version is active without a
// record. It fails with [state.ErrConflict] if the plan has problems.
func (r *Runner) Start(ctx context.Context, meta state.Meta, req Request) (*canary.Plan, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := r.Region.CatchUpCatalog(ctx); err != nil {
		return nil, err
	}
	p, err := r.Plan(req)
	if err != nil || p.Unneeded != "" {
		return p, err
	}
	if len(p.Problems) > 0 {
		return p, failure(state.ErrConflict, "cannot start the rollout: %s", strings.Join(p.Problems, "\n"))
	}
	ro := &p.Rollout
	ro.Actor = meta.Actor
	event := fmt.Sprintf("started: %s from %s to %s in steps of %s %%", ro.Service, ro.From, ro.To(), canary.FormatSteps(ro.Spec.Steps))
	writes := []state.RolloutWrite{holding(r.own(catalog.KindRolloutRun, ro.ID), ro)}
	if len(req.Without) > 0 {
		event += " without " + strings.Join(req.Without, ", ")
		ballot := canary.Ballot{Rollout: ro.ID, Region: r.self(), Service: ro.Service, Sequence: ro.Sequence, Without: slices.Compact(slices.Sorted(slices.Values(req.Without)))}
		writes = append(writes, holding(r.own(catalog.KindRolloutBallot, ro.ID), ballot))
	}
	if req.Reason != "" {
		event += ": " + req.Reason
	}
	for i := range writes {
		writes[i].Seen = 0 // a ballot that exists already must not be replaced
	}
	if err := r.put(ctx, meta, ro.ID, []string{event}, writes...); err != nil {
		return p, err
	}
	p.Existing = r.Catalog.Rollout(ro.ID)
	return p, nil
}
