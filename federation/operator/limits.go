package operator

import (
	"fmt"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/region/limits"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/file"
)

// checkServiceLimits refuses changes that together grow the federation beyond a supported limit.
func (s *Server) checkServiceLimits(changes source.Changes) error {
	for _, set := range changes.Upserts {
		if len(set.Endpoints) > file.MaxServiceEndpoints {
			return invalid("no service was changed: service %s has %d endpoints; split it into services of at most %d", set.Service, len(set.Endpoints), file.MaxServiceEndpoints)
		}
	}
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
