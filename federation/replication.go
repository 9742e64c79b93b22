package federation

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/region/consensus"
	"github.com/federator/federator/peering/replication"
)

// exports is the state that this replica streams to others: the local region while it may publish, and the
// imported regions unchanged.
type exports struct {
	*replication.Feed
	name   string
	region *consensus.Region
}

func (e exports) publishes() (ok bool) {
	e.region.Read(func(s *state.State) { ok = s.Publishes() })
	return ok
}

func (e exports) Version(region string) catalog.Version {
	if region == e.name && !e.publishes() {
		return catalog.Version{}
	}
	return e.Feed.Version(region)
}

func (e exports) Snapshot(region string) (catalog.Snapshot, bool) {
	if region == e.name && !e.publishes() {
		return catalog.Snapshot{}, false
	}
	return e.Feed.Snapshot(region)
}
