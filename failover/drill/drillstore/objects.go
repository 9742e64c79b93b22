package drillstore

import (
	"encoding/json"

	"github.com/federator/federator/catalog"
)

// Samples returns each region's samples of its answers during a drill, ordered by region.
func Samples(c *catalog.Catalog, drill string) (all []catalog.DrillSamples) {
	for _, o := range c.Objects(catalog.KindDrillSamples) {
		if o.Name != catalog.BallotName(drill, o.Version.Region) {
			continue
		}
		s, isValid := specOf[catalog.DrillSamples](o)
		if !isValid || s.Drill != drill || s.Region != o.Version.Region {
			continue
		}
		// This reverses [catalog.DrillSamples.SplitRequests], with the counts that the same region has stored.
		stored := c.Object(catalog.ObjectKey{Kind: catalog.KindDrillRequests, Name: o.Name})
		r, isValid := specOf[catalog.DrillRequests](stored)
		if isValid && stored.Version.Region == s.Region && r.Start.Equal(s.Start) && r.Step == s.Step {
			for i := range min(len(r.Buckets), len(s.Buckets)) {
				s.Buckets[i].Requests = r.Buckets[i]
			}
		}
		all = append(all, s)
	}
	return all
}

// Gates returns the gates by name.
func Gates(c *catalog.Catalog) map[string]catalog.Gate {
	return byName[catalog.Gate](c, catalog.KindGate)
}

// Schedules returns the schedules by name.
func Schedules(c *catalog.Catalog) map[string]catalog.Schedule {
	return byName[catalog.Schedule](c, catalog.KindSchedule)
}

func byName[T any](c *catalog.Catalog, kind catalog.ObjectKind) map[string]T {
	all := map[string]T{}
	for _, o := range c.Objects(kind) {
		if spec, isValid := specOf[T](o); isValid {
			all[o.Name] = spec
		}
	}
	return all
}

// specOf decodes an object, which may be nil or deleted.
func specOf[T any](o *catalog.Object) (spec T, isValid bool) {
	isValid = o != nil && !o.Deleted && json.Unmarshal(o.Spec, &spec) == nil
	return spec, isValid
}
