package operator

import (
	"fmt"

	"github.com/federator/federator/federation/internal/limits"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/source"
)

// checkServiceLimits refuses changes that together grow the federation beyond a supported limit.
func (s *Server) checkServiceLimits(changes source.Changes) error {
	var growth limits.Size
	s.Raft.Read(func(st *state.State) {
		for i := range changes.Upserts {
			growth.Replace(st.Set(changes.Upserts[i].SetKey), &changes.Upserts[i])
		}
		for _, key := range changes.Deletes {
			growth.Replace(st.Set(key), nil)
		}
	})
	if err := limits.SizeOf(s.Catalog).Check(growth); err != nil {
		return refused(fmt.Errorf("no service was changed: %w", err))
	}
	return nil
}
