package imports

import (
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// exportedMetadata returns the labels and annotations of an object, without federator's own.
func exportedMetadata(pairs map[string]string) map[string]string {
	out := maps.Clone(pairs)
	maps.DeleteFunc(out, func(k, _ string) bool { return catalog.ReservedKey(k) })
	return out
}

func (s *store) expectMetadata(t *testing.T, when string, labels, annotations map[string]string) {
	t.Helper()
	i := s.in.Facts.Import
	if got := exportedMetadata(i.Labels); !maps.Equal(got, labels) {
		t.Errorf("%s: expected the labels %v, found %v", when, labels, got)
	}
	if got := exportedMetadata(i.Annotations); !maps.Equal(got, annotations) {
		t.Errorf("%s: expected the annotations %v, found %v", when, annotations, got)
	}
	if !isManaged(i, "checkout") || i.Annotations[AnnotationDerived] == "" || i.Annotations[AnnotationOrigin] == "" {
		t.Errorf("%s: expected our own marks, found %v %v", when, i.Labels, i.Annotations)
	}
	if p := Make(s.in); len(p.Writes) != 0 {
		t.Errorf("%s: expected nothing more to write, found %s", when, describeWrites(p.Writes))
	}
}

// The ServiceImport gets the labels and annotations of the oldest export, and the derived Service gets none. Keys that a user
// adds to the ServiceImport survive all changes of the exports.
func TestKEP1645ImportGetsMetadataOfOldestExport(t *testing.T) {
	team := catalog.Properties{
		Labels:      map[string]string{"team": "checkout", "tier": "1"},
		Annotations: map[string]string{"acme.example/notes": "a"},
	}
	pay := catalog.Properties{Labels: map[string]string{"team": "pay"}}
	s := newImportingCluster(t,
		withProperties(backend("west-1@us-west/a", healthy(1)), pay),
		older(withProperties(backend("east-1@us-east/a", healthy(1)), team)))
	s.settle(t)
	s.expectMetadata(t, "at first", team.Labels, team.Annotations)
	service, slices := s.in.Facts.Service, s.in.Facts.Slices
	if len(exportedMetadata(service.Labels))+len(exportedMetadata(service.Annotations))+len(exportedMetadata(slices[0].Annotations)) != 0 {
		t.Errorf("expected nothing of another cluster's on the derived Service, found %v %v", service.Labels, service.Annotations)
	}

	// A user adds keys to the import, and the older export is withdrawn.
	s.in.Facts.Import = s.in.Facts.Import.DeepCopy()
	s.in.Facts.Import.Labels["added-by"], s.in.Facts.Import.Annotations["added-by"] = "user", "user"
	s.setExports(t, withProperties(backend("west-1@us-west/a", healthy(1)), pay))
	s.settle(t)
	s.expectMetadata(t, "once the older is gone",
		map[string]string{"team": "pay", "added-by": "user"}, map[string]string{"added-by": "user"})

	s.in.Facts.Import = s.in.Facts.Import.DeepCopy()
	delete(s.in.Facts.Import.Labels, "team")
	s.settle(t)
	s.expectMetadata(t, "after a user removed an exported label",
		map[string]string{"team": "pay", "added-by": "user"}, map[string]string{"added-by": "user"})

	s.setExports(t, backend("west-1@us-west/a", healthy(1)))
	s.settle(t)
	s.expectMetadata(t, "once nothing is exported", map[string]string{"added-by": "user"}, map[string]string{"added-by": "user"})
	if _, ok := s.in.Facts.Import.Annotations[AnnotationCarried]; ok {
		t.Error("expected no annotation about exported properties when there are none")
	}
}

// An export cannot set the labels and annotations of federator or Kubernetes. Nor are they removed if a user lists them in
// AnnotationCarried, the record of the keys that came from exports.
func TestReservedKeysAreNotImported(t *testing.T) {
	hostile := catalog.Properties{
		Labels: map[string]string{LabelImport: "other", "kubernetes.io/metadata.name": "x", "a": "b"},
		Annotations: map[string]string{
			AnnotationOrigin:  "-",
			AnnotationDerived: "victim",
			AnnotationCarried: `{"labels":["federator.dev/import"]}`,
		},
	}
	s := newImportingCluster(t, older(withProperties(backend("east-1@us-east/a", healthy(1)), hostile)))
	s.settle(t)
	// Only the label a is imported, and no annotation. expectMetadata also checks that federator's own keys are still there.
	s.expectMetadata(t, "hostile", map[string]string{"a": "b"}, map[string]string{})
	// A user adds federator's own keys to the record, as if an export had set them and then dropped them.
	i := s.in.Facts.Import.DeepCopy()
	i.Annotations[AnnotationCarried] = `{"labels":["federator.dev/import"],"annotations":["federator.dev/planned-from"]}`
	s.in.Facts.Import = i
	s.settle(t)
	s.expectMetadata(t, "a record that was tampered with", map[string]string{"a": "b"}, map[string]string{})
}

// The ServiceImport gets internalTrafficPolicy and trafficDistribution from the oldest export. The derived Service never does,
// because Local would drop all traffic to other nodes.
func TestKEP1645OldestExportDecidesTheTrafficPoliciesOfTheImport(t *testing.T) {
	policies := catalog.Properties{NodeLocal: true, TrafficDistribution: "PreferSameZone"}
	s := newImportingCluster(t,
		backend("west-1@us-west/a", healthy(1)),
		older(withProperties(backend("east-1@us-east/a", healthy(1)), policies)))
	expect := func(when, policy, distribution string) {
		t.Helper()
		s.settle(t)
		spec := s.in.Facts.Import.Spec
		if string(value(spec.InternalTrafficPolicy)) != policy || value(spec.TrafficDistribution) != distribution {
			t.Errorf("%s: expected %q and %q, found %q and %q",
				when, policy, distribution, value(spec.InternalTrafficPolicy), value(spec.TrafficDistribution))
		}
		derived := s.in.Facts.Service.Spec
		if value(derived.InternalTrafficPolicy) == corev1.ServiceInternalTrafficPolicyLocal || derived.TrafficDistribution != nil {
			t.Errorf("%s: expected a derived Service that leads to all nodes, found %+v", when, derived)
		}
		if p := Make(s.in); len(p.Writes) != 0 {
			t.Errorf("%s: expected nothing more to write, found %s", when, describeWrites(p.Writes))
		}
	}
	const unset = ""
	expect("the oldest is of another cluster", "Local", "PreferSameZone")
	s.setExports(t, backend("west-1@us-west/a", healthy(1)))
	expect("the oldest export is withdrawn", "Cluster", unset)
	s.setExports(t, headless(withProperties(backend("west-1@us-west/a", healthy(1)), policies)))
	expect("headless: clients choose for themselves", unset, unset)
}

// An older ServiceImport CRD silently drops the fields that it does not know. The writer must not send them forever.
func TestImportIsNotWrittenAgainForFieldsThatTheAPIServerDrops(t *testing.T) {
	policies := catalog.Properties{NodeLocal: true, TrafficDistribution: "PreferClose", Labels: map[string]string{"team": "checkout"}}
	for name, p := range map[string]catalog.Properties{"default": {}, "policies": policies} {
		s := newImportingCluster(t, withProperties(backend("west-1@us-west/a", healthy(1)), p))
		s.oldCRD = true
		s.settle(t) // fails if there is always more to write
		if p := Make(s.in); len(p.Writes) != 0 {
			t.Errorf("%s: expected nothing to write, found %s", name, describeWrites(p.Writes))
		}
		if i := s.in.Facts.Import; i.Spec.InternalTrafficPolicy != nil || i.Status.EndpointSliceObjects != "" {
			t.Fatalf("%s: expected the fake of the old CRD to drop the fields", name)
		}
	}

	s := newImportingCluster(t, withProperties(backend("west-1@us-west/a", healthy(1)), policies))
	s.oldCRD = true
	s.settle(t)
	s.oldCRD = false // after a CRD upgrade, the next write keeps the fields
	s.setExports(t, older(withProperties(backend("west-1@us-west/a", healthy(2)), policies)), backend("east-1@us-east/a", healthy(1)))
	s.settle(t)
	i := s.in.Facts.Import
	if value(i.Spec.InternalTrafficPolicy) != "Local" || value(i.Spec.TrafficDistribution) != "PreferClose" ||
		i.Status.EndpointSliceObjects != mcsv1beta1.EndpointSliceObjectsPresent {
		t.Errorf("expected the fields with the next write, found %+v %+v", i.Spec, i.Status)
	}
}

// An import without traffic policies is not rewritten just to add the default. It is updated when the export sets policies, or
// a user changes them.
func TestImportFromOlderReleaseIsUpdated(t *testing.T) {
	policies := catalog.Properties{NodeLocal: true, TrafficDistribution: "PreferClose"}
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(1)))
	s.settle(t)
	i := s.in.Facts.Import.DeepCopy()
	i.Spec.InternalTrafficPolicy = nil // as an older release wrote it
	s.in.Facts.Import = i
	if p := Make(s.in); len(p.Writes) != 0 {
		t.Errorf("no policy means Cluster: expected nothing to write, found %s", describeWrites(p.Writes))
	}
	s.setExports(t, withProperties(backend("west-1@us-west/a", healthy(1)), policies))
	s.settle(t)
	if i := s.in.Facts.Import; value(i.Spec.InternalTrafficPolicy) != "Local" || value(i.Spec.TrafficDistribution) != "PreferClose" {
		t.Errorf("expected Local and PreferClose, found %+v", i.Spec)
	}
	i = s.in.Facts.Import.DeepCopy()
	i.Spec.TrafficDistribution = new("PreferSameNode")
	s.in.Facts.Import = i
	s.settle(t)
	if got := value(s.in.Facts.Import.Spec.TrafficDistribution); got != "PreferClose" {
		t.Errorf("after a manual edit: expected PreferClose again, found %s", got)
	}
}
