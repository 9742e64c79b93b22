package exports

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// setKeptName publishes how the cluster keeps the name of the Service.
func setKeptName(set *catalog.EndpointSet, in serviceObjects) {
	form := keptname.Decide(in.export.Annotations, in.service, in.podsService, in.slices).Form
	if form == "" {
		return
	}
	if set.Properties == nil {
		set.Properties = &catalog.Properties{}
	}
	set.Properties.KeptName = form
}
