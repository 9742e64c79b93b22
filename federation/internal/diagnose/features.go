package diagnose

import (
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/peering/pb"
)

// The examinations that an area of the features follows, besides checksPeers.
const (
	checksPanics = "panic mode"
	checksDrills = "drills"
)

// result is what one examination found.
type result struct {
	name     string
	applies  bool
	problems []problem
}

// examine runs the examinations of the replica and of its features, in the order in which check lists them.
func (v *View) examine() (results []result) {
	areas := v.examineFeatures()
	for _, e := range v.examinations() {
		results = append(results, result{e.name, v.applies(e.name), e.run(v)})
		switch e.name {
		case checksPeers:
			results = append(results, areas[feature.Networks]...)
		case checksPanics:
			results = append(results, areas[feature.Services]...)
		case checksDrills:
			results = append(results, areas[feature.Changes]...)
		}
	}
	return append(results, areas[feature.Other]...)
}

func (v *View) examineFeatures() map[feature.Area][]result {
	areas, facts := map[feature.Area][]result{}, v.facts()
	for _, snapshot := range v.Features {
		for _, e := range snapshot.Examine(facts) {
			r := result{name: e.Name, applies: !e.Skipped}
			for _, p := range e.Problems {
				r.problems = append(r.problems, problem{p.Severity, p.Code, p.Subject, p.Expected, p.Found, p.Action, p.Since, p.Affects})
			}
			areas[e.Area] = append(areas[e.Area], r)
		}
	}
	return areas
}

// writeFeatureStatus lets the features add their parts, in their order.
func (v *View) writeFeatureStatus(out *pb.StatusResponse) {
	for _, snapshot := range v.Features {
		if w, ok := snapshot.(feature.StatusWriter); ok {
			w.WriteStatus(v.facts(), out)
		}
	}
}

func (v *View) facts() *feature.Facts {
	return &feature.Facts{
		Now:        v.Now,
		Region:     v.Self.Region,
		About:      v.About,
		HasLeader:  v.Stats.Leader != "",
		Conditions: v.Conditions,
		Services:   v.Services,
		XDSClients: v.XDS.GetClients(),
	}
}

// SnapshotFeatures returns the state of the replica's features.
func (d *Diagnostics) SnapshotFeatures() (snapshots []feature.Snapshot) {
	for _, f := range d.Features {
		if f.Snapshot != nil {
			snapshots = append(snapshots, f.Snapshot())
		}
	}
	return snapshots
}
