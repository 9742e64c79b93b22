package exports

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// byPodsService is the index of Services by the Service that selects their pods; see [keptname.PodsAnnotation].
const byPodsService = "federator.dev/pods-service"

// setKeptName publishes how the cluster keeps the name of the Service.
func setKeptName(set *catalog.EndpointSet, in serviceObjects, omitted *omissions) {
	if name := keptname.PodsService(in.service); name != "" && in.podsService == nil {
		omitted.keys = append(omitted.keys, fmt.Sprintf("pods (annotation %s names the Service %s, which does not exist)", keptname.PodsAnnotation, name))
	}
	form := keptname.Decide(in.export.Annotations, in.service, in.slices).Form
	if form == "" {
		return
	}
	if set.Properties == nil {
		set.Properties = &catalog.Properties{}
	}
	set.Properties.KeptName = form
}

// addBorrowers adds to some changed Services those that take their endpoints from them.
func (o objects) addBorrowers(changed map[catalog.ServiceName]struct{}) {
	var borrowers []any
	for name := range changed {
		found, _ := o.services.ByIndex(byPodsService, name.String()) // fails only for an unknown index
		borrowers = append(borrowers, found...)
	}
	for _, object := range borrowers {
		s := object.(*corev1.Service)
		changed[catalog.ServiceName{Namespace: s.Namespace, Name: s.Name}] = struct{}{}
	}
}
