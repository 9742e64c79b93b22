package operator

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/membership"
)

// storedState is a Raft node that can only be read.
type storedState struct {
	objectapi.Raft
	state *state.State
}

func (s storedState) Read(read func(*state.State)) { read(s.state) }

// ObjectsOfBackup returns a service that can only list the objects of a backup's state, as a replica lists them for an admin.
func ObjectsOfBackup(registry kinds.Registry, st *state.State) (*objectapi.Service, error) {
	self, domain := catalog.Replica{Region: st.About().Region}, st.About().TrustDomain
	c := catalog.New(self.Region, self.Region)
	store := &objectapi.Store{
		Self: self, TrustDomain: domain, Now: time.Now, Catalog: c, Raft: storedState{state: st},
		Known: &membership.Members{Self: self, TrustDomain: domain, Catalog: c},
	}
	service := (&Server{Config: Config{Store: store}}).Objects(registry, nil)
	for _, f := range service.Features {
		for kind, h := range f.Handlers {
			// Statuses need the running federation. That of a rollout is stored, and keeps apply from starting it again.
			if !h.StartsWork {
				h.Statuses = nil
				f.Handlers[kind] = h
			}
		}
	}
	return service, c.Reset(st.Own(), time.Now())
}
