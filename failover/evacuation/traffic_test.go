package evacuation

import (
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

func TestIsVacated(t *testing.T) {
	type info = pb.EvacuationInfo
	for name, c := range map[string]struct {
		change func(*info)
		want   bool
	}{
		"quiet":                      {func(*info) {}, true},
		"the region itself is lost":  {func(e *info) { e.NotFollowedBy = []string{"west (unreachable)"} }, true},
		"another region is lost":     {func(e *info) { e.NotFollowedBy = []string{"east (unreachable)"} }, false},
		"resolvers have old answers": {func(e *info) { e.Advice = []string{unsettled} }, false},
		"unmeasured":                 {func(e *info) { e.Open = nil }, false},
		"a caller stays":             {func(e *info) { e.StillCalling = []string{"10.0.0.1"} }, false},
		"a service stays":            {func(e *info) { e.Ignored = "for shop/cart" }, false},
		"during the ramp":            {func(e *info) { e.Scope = &pb.EvacuationScope{Phase: "ramp", MovedPercent: 99} }, false},
		"the return has just begun":  {func(e *info) { e.Scope = &pb.EvacuationScope{Phase: "return", MovedPercent: 100} }, false},
	} {
		e := &info{Region: "west", RequestsPerSecond: new(0.0), Open: new(0.0)}
		c.change(e)
		if got := IsVacated(e); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
