package errorfailover

import (
	"github.com/federator/federator/internal/feature"
)

// Feature returns what a replica runs for failover on errors.
func Feature(r *Runner) feature.Feature {
	return feature.Feature{Lead: r.Lead, Snapshot: func() feature.Snapshot { return Snapshot{} }}
}
