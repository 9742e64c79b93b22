package operator

import (
	"github.com/federator/federator/federation/internal/ca/provenance"
	"github.com/federator/federator/internal/kinds/objectapi"
)

func (s *Server) callers() provenance.Callers {
	return provenance.Callers{Replica: s.Self.Name, Tracker: s.Provenance}
}

// store returns the region's state, for changes in the caller's name.
func (s *Server) store() *objectapi.Store {
	return &objectapi.Store{
		Self:        s.Self,
		TrustDomain: s.TrustDomain,
		Started:     s.Started,
		Now:         s.Now,
		Catalog:     s.Catalog,
		Known:       s.Known,
		Raft:        s.Raft,
		Proposer:    s.Proposer,
		Meta:        s.callers().Meta,
	}
}
