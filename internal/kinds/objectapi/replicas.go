package objectapi

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
)

// Replicas returns the replicas of this region, including this one, from the Raft state.
func (s *Store) Replicas() (out []catalog.Replica) {
	s.Raft.Read(func(st *state.State) {
		for _, r := range st.Replicas() {
			out = append(out, *r)
		}
	})
	return out
}
