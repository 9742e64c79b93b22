package grpc

import (
	"fmt"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

func TestOutlierDetectionKeepsTheLastEndpoint(t *testing.T) {
	policy := traffic.Effective{Settings: traffic.Settings{OutlierDetection: &traffic.OutlierDetection{FailurePercentage: new(uint32(50))}}}
	for limit, want := range map[uint32]string{0: "<nil>", 20: "value:20", 50: "value:50"} {
		spec, c, java := ir.ClusterSpec{Settings: policy.Settings, EjectablePercent: limit}, translate.EDSCluster("c"), translate.EDSCluster("c")
		ApplyClusterPolicy(c, policy)
		ApplyClusterPolicy(java, policy)
		keepLastEndpoint(c, spec, false)
		keepLastEndpoint(java, spec, true)
		if found := fmt.Sprint(c.GetOutlierDetection().GetMaxEjectionPercent()); found != want {
			t.Errorf("%d: expected the limit %s, found %s", limit, want, found)
		}
		if d := java.GetOutlierDetection(); d.GetFailurePercentageMinimumHosts().GetValue() != 2 || d.GetMaxEjectionPercent().GetValue() != 50 {
			t.Errorf("%d: expected Java to eject half of at least two endpoints, found %v", limit, d)
		}
	}
}
