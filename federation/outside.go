package federation

import (
	"github.com/federator/federator/federation/internal/feature"
	"github.com/federator/federator/federation/internal/hostendpoints"
	"github.com/federator/federator/internal/hostnames/lookup"
)

// hostEndpoints is the feature that resolves the endpoints which are written as host names.
func (r *Replica) hostEndpoints() feature.Feature {
	applied := hostendpoints.NewApplied(r.info.Replica, r.catalog, r.region, lookup.System, r.log)
	return hostendpoints.Feature(applied, r.fileHosts)
}
