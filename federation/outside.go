package federation

import (
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/machine/hostendpoints"
	"github.com/federator/federator/internal/machine/lookup"
)

// hostEndpoints is the feature that resolves the endpoints which are written as host names.
func (r *Replica) hostEndpoints() feature.Feature {
	applied := hostendpoints.NewApplied(r.info.Replica, r.catalog, r.region, lookup.System, r.log)
	return hostendpoints.Feature(applied, r.fileHosts)
}
