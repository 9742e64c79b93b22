package imports

import (
	"maps"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// Objects record the catalog versions that they were written from. A writer whose versions (Knowledge) are older neither
// updates nor deletes them, and names the cluster for which it is behind.
func TestStaleWriterLeavesObjectsAlone(t *testing.T) {
	s := newImportingCluster(t,
		backend("west-1@us-west/a", healthy(2)),
		backend("west-2@us-west/a", healthy(2)),
		backend("east-1@us-east/a", healthy(2)))
	s.in.Knowledge = knowledgeAt(7)
	s.settle(t)
	// Another writer has an older version of us-west, with fewer endpoints.
	s.in.Knowledge = knowledgeAt(7)
	s.in.Knowledge.Regions["us-west"] = catalog.Version{Epoch: 1, Seq: 6}
	s.setExports(t, backend("west-1@us-west/a", healthy(1)), backend("east-1@us-east/a", healthy(2)))
	if p := Make(s.in); len(p.Writes) != 0 || p.Behind != "west-1" {
		t.Errorf("expected nothing written and west-1 named, found %s and %q", describeWrites(p.Writes), p.Behind)
	}

	// The stale writer sees no exports at all.
	s.setExports(t)
	if p := Make(s.in); len(p.Writes) != 0 || p.Behind != "west-1" {
		t.Errorf("no exports known: expected nothing deleted and west-1 named, found %s and %q", describeWrites(p.Writes), p.Behind)
	}

	// With a newer version than the objects have, the absence of exports is believed.
	s.in.Knowledge = knowledgeAt(8)
	s.settle(t)
	if s.in.Facts.Import != nil {
		t.Error("expected an up-to-date writer to delete the import")
	}
}

// west-2 withdraws its export in catalog version 2. A writer that is still at version 1 must not add its endpoints again.
func TestStaleWriterDoesNotRestoreRemovedCluster(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2)), backend("west-2@us-west/a", healthy(2)))
	s.settle(t)
	s.in.Knowledge = knowledgeAt(2)
	s.setExports(t, backend("west-1@us-west/a", healthy(2)))
	s.settle(t)
	if got := s.readyPerCluster(); got["west-2"] != 0 {
		t.Fatalf("expected the slices of west-2 gone, found %v", got)
	}
	s.in.Knowledge = knowledgeAt(1) // a writer from before west-2 withdrew its export
	s.setExports(t, backend("west-1@us-west/a", healthy(2)), backend("west-2@us-west/a", healthy(2)))
	// Make plans the writes. Behind names a cluster for which the objects are newer than the writer's data.
	if p := Make(s.in); len(p.Writes) != 0 || p.Behind == "" {
		t.Errorf("expected a stale writer to wait, found %s", describeWrites(p.Writes))
	}
}

// The export's status was written from catalog version 5. A writer at version 4 must not set it back to Pending.
func TestStaleWriterLeavesExportsAlone(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(2)))
	s.in.Verdict = &Verdict{Valid: true}
	s.in.Facts.Export = &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}}
	s.in.Knowledge = knowledgeAt(5)
	s.settle(t)
	s.in.Knowledge = knowledgeAt(4)
	s.setExports(t, backend("east-1@us-east/a", healthy(2))) // the writer has not received the local export yet

	// Make plans the writes. Behind names a cluster for which the objects are newer than the writer's data.
	if p := Make(s.in); len(p.Writes) != 0 || p.Behind == "" {
		t.Errorf("expected the export to stay Exported, found %s", describeWrites(p.Writes))
	}
}

// A writer with the same catalog version but an older health version must not mark a failed endpoint as ready.
func TestStaleWriterDoesNotRevertHealth(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(1), unhealthy(1)))
	s.in.Knowledge.Health["west-1"] = catalog.HealthVersion{Epoch: 1, Tenure: 2, Seq: 9}
	s.settle(t)
	s.in.Knowledge = knowledgeAt(1)
	s.in.Knowledge.Health["west-1"] = catalog.HealthVersion{Epoch: 1, Tenure: 2, Seq: 8} // from before the second endpoint failed
	s.setExports(t, backend("west-1@us-west/a", healthy(2)))

	// Make plans the writes. Behind names a cluster for which the objects are newer than the writer's data.
	if p := Make(s.in); len(p.Writes) != 0 || p.Behind != "west-1" {
		t.Errorf("expected nothing written, found %s", describeWrites(p.Writes))
	}
}

// A writer normally waits until it has the versions that an object was written from. It must not wait for versions that will
// never arrive: those of a removed region, or of an earlier installation.
func TestOriginIgnoresRemovedRegionsAndOtherFederations(t *testing.T) {
	s := newImportingCluster(t, backend("west-1@us-west/a", healthy(2)), backend("east-1@us-east/a", healthy(2)))
	s.in.Knowledge = knowledgeAt(9)
	s.settle(t)

	// The objects were written from version 9 of every region. The next writer has no data of us-east.
	s.in.Knowledge = knowledgeAt(9)
	delete(s.in.Knowledge.Regions, "us-east")
	s.setExports(t, backend("west-1@us-west/a", healthy(1)))
	// Make plans the writes. Behind names a cluster for which the objects are newer than the writer's data.
	if p := Make(s.in); p.Behind != "east-1" {
		t.Errorf("a region that is not known yet: expected to wait for it, found %s", describeWrites(p.Writes))
	}

	// The writer learns that us-east was removed.
	s.in.Knowledge.Removed = func(region string) bool { return region == "us-east" }
	if p := s.settle(t); p.Behind != "" || s.readyPerCluster()["east-1"] != 0 {
		t.Errorf("a removed region: expected its endpoints gone, found %v, behind %q", s.readyPerCluster(), p.Behind)
	}

	// After a new installation, the versions start at 1 again.
	s.in.Knowledge = knowledgeAt(1)
	s.in.Knowledge.Federation = "another"
	s.setExports(t, backend("west-1@us-west/a", healthy(3)))
	s.settle(t)
	if s.readyPerCluster()["west-1"] != 3 {
		t.Errorf("another federation: expected its endpoints, found %v", s.readyPerCluster())
	}
}

func TestOriginRoundTrip(t *testing.T) {
	o := Origin{Federation: "acme", Points: map[string]Point{
		"west-1": {
			Region:  "us-west",
			Catalog: catalog.Version{Epoch: 5, Seq: 100},
			Health:  catalog.HealthVersion{Epoch: 5, Tenure: 2, Seq: 33},
		},
		"a.b": {Region: "us-east", Gone: true},
	}}

	// The format is the federation, followed by CLUSTER=REGION@CATALOG_VERSION/HEALTH_VERSION for each cluster. "!" means Gone.
	want := "acme a.b=us-east@0.0/0.0.0! west-1=us-west@5.100/5.2.33"
	if got := o.String(); got != want {
		t.Errorf("expected %q, found %q", want, got)
	}
	back, err := ParseOrigin(want)
	if err != nil || back.Federation != "acme" || !maps.Equal(back.Points, o.Points) {
		t.Errorf("expected %+v, found %+v, %v", o, back, err)
	}
	for _, bad := range []string{"", "acme west-1", "acme west-1=us-west@5/1", "acme west-1=us-west@x.1/1.1.1"} {
		if _, err := ParseOrigin(bad); err == nil {
			t.Errorf("%q: expected an error", bad)
		}
	}
}

func FuzzParseOrigin(f *testing.F) {
	f.Add("acme a.b=us-east@0.0/0.0.0! west-1=us-west@5.100/5.2.33")
	f.Fuzz(func(t *testing.T, s string) {
		o, err := ParseOrigin(s)
		if err != nil {
			return
		}
		if again, err := ParseOrigin(o.String()); err != nil || again.String() != o.String() {
			t.Errorf("%q became %q, and that %q, %v", s, o, again, err)
		}
	})
}
