package objectsync

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/replica/v1alpha1"
)

func TestDrillObjectWithAFaultBecomesAFaultDrill(t *testing.T) {
	o := testDrill("slow")
	in := drillInput{Cluster: "w1", Region: "west"}
	o.Spec.Objective = nil
	o.Spec.Fault = &v1alpha1.DrillFault{Delay: "2s", GRPCStatus: "UNAVAILABLE", Percent: 25}
	d, err := in.toCatalogDrill(o)
	const want = "a delay of 2s for 25% and status UNAVAILABLE for 25% of the requests"
	if err != nil || d.Kind != catalog.DrillFault || d.Fault.Describe() != want {
		t.Errorf("expected %q, found a drill of kind %s with %q, and the error %v", want, d.Kind, d.Fault.Describe(), err)
	}
	o.Spec.Fault.GRPCStatus = "BROKEN"
	if _, err := in.toCatalogDrill(o); err == nil {
		t.Error("an unknown gRPC status was accepted")
	}
}

func TestDrillObjectPassesOnItsBudget(t *testing.T) {
	o := testDrill("strict")
	in := drillInput{Cluster: "w1", Region: "west"}
	o.Spec.Calls = &v1alpha1.DrillCalls{MaxErrorIncreasePercent: 50, MaxLatencyIncreasePercent: 20, RecordOnly: true}
	want := catalog.CallBudget{MaxErrorIncreasePercent: 50, MaxLatencyIncreasePercent: 20, RecordOnly: true}
	if d, err := in.toCatalogDrill(o); err != nil || d.Calls != want {
		t.Errorf("expected %+v, found %+v and the error %v", want, d.Calls, err)
	}
}
