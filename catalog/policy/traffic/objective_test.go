package traffic

import (
	"reflect"
	"testing"
	"time"
)

func TestAnObjectiveReachesNoClient(t *testing.T) {
	const spec = `{"targetRefs": [{"kind": "Service", "name": "a"}], "objective": {"maxErrorPercent": 0.1, "maxLatency": "300ms"}}`
	policy := Decode(Stored{Kind: TrafficPolicy.StoredAs(), Name: "shop/slo", Spec: []byte(spec)})
	config, statuses := Merge(Input{Name: Name{"shop", "a"}, Service: &Service{}, Objects: []*Object{policy}})
	if o := config.ServiceObjective(); o.ErrorPercent() != 0.1 || o.Latency() != 300*time.Millisecond {
		t.Errorf("found %+v and %+v", o, statuses)
	}
	if !reflect.DeepEqual(config.ServicePolicy(), Effective{}) {
		t.Errorf("clients get %+v", config.ServicePolicy())
	}
}
