package catalog

import "testing"

// Routes are not part of Conditions, so a new route must leave that pointer unchanged. The watch still sets Changes.Conditions,
// because that flag stands for any change other than a service's.
func TestRouteChangeIsReportedWithoutRebuildingTheConditions(t *testing.T) {
	c := New("west", "west")
	_ = resetWest(c, firstSeq, namedSet("w1", checkout, asExported), namedSet("w1", canaryName, asExported))
	w, before := c.Watch(), c.Conditions()
	defer w.Close()
	w.Take()
	_ = c.Apply(Delta{
		Region:  "west",
		Version: Version{Epoch: 1, Seq: 2},
		Upserts: []Record{routeRecord(federationWide, checkout, canaryName)},
	}, t0)
	if c.Conditions() != before {
		t.Error("the conditions were rebuilt, which visits every object")
	}
	if !w.Take().Conditions {
		t.Error("the watch did not report that an object has changed")
	}
}
