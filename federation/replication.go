package federation

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/peering/replication"
)

// imports says what to import, and from whom.
func (r *Replica) imports() replication.Directory {
	d := replication.Directory{Regions: map[string][]catalog.Replica{}, Siblings: r.members.Siblings()}
	for _, region := range r.members.Others() {
		d.Regions[region] = r.members.Of(region)
	}
	return d
}

// exports is what other replicas may have: the own region only while it may
// publish, and the imported ones as they are.
type exports struct {
	*replication.Feed
	region    string
	publishes func() bool
}

func (e exports) Version(region string) catalog.Version {
	if region == e.region && !e.publishes() {
		return catalog.Version{}
	}
	return e.Feed.Version(region)
}

func (e exports) Snapshot(region string) (catalog.Snapshot, bool) {
	if region == e.region && !e.publishes() {
		return catalog.Snapshot{}, false
	}
	return e.Feed.Snapshot(region)
}
