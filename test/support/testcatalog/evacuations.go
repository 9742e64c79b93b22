package testcatalog

import "github.com/federator/federator/catalog"

// Evacuations returns the complete evacuations of whole regions, for [catalog.Service.Evacuations].
func Evacuations(regions ...string) (list []*catalog.ActiveEvacuation) {
	const all = 1_000_000
	for _, region := range regions {
		e := catalog.ScopedEvacuation{Scope: catalog.Scope{Region: region}, Target: all}
		o := &catalog.Object{ObjectKey: e.Scope.Key(catalog.KindScopedEvacuation)}
		list = append(list, &catalog.ActiveEvacuation{ScopedEvacuation: e, Object: o, Phase: catalog.PhaseHold, Share: all})
	}
	return list
}
