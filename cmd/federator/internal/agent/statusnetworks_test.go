package agent

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

func TestStatusPrintsNetworks(t *testing.T) {
	status := &pb.StatusResponse{
		Regions: []*pb.RegionStatus{{Name: "east", Network: "aws", Reach: "reachable"}},
		Topology: &pb.TopologyStatus{
			Network: "aws", Lanes: &pb.LaneStatus{Region: "east", Open: 6, Opening: 1, Limit: 11264, Missing: 2},
			Gateways: []*pb.GatewayStatus{
				{Name: "a", Region: "east", Network: "aws", State: "ready", Address: "10.0.0.1", Advertised: []string{"lb.example:7445"}},
				{Name: "b", Region: "east", Network: "aws", State: "unreachable", Address: "10.0.0.2", Error: "connection refused"},
			},
			Paths: []*pb.PathStatus{{Region: "eu", Network: "gcp", State: "down", Error: "status 503"}},
		},
	}
	var out strings.Builder
	p := output.NewPrinter(&out)
	showStatus(p, status)
	if err := p.End(); err != nil {
		t.Fatal(err)
	}
	withoutPadding := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"network aws lanes 6 open, 1 opening, 0 released, limit 11264; 2 MISSING",
		"REGION NETWORK REACH",
		"east aws reachable",
		// The gateways: name, region, network, state, address, advertised addresses and error. An empty cell is "-".
		"a east aws ready 10.0.0.1 lb.example:7445 -",
		"b east aws unreachable 10.0.0.2 pending connection refused", // "pending" means that it has no advertised address yet
		// The path: region, network, state, since when, number of local gateways and error.
		"eu gcp down - 0 status 503",
	} {
		if !strings.Contains(withoutPadding, want) {
			t.Errorf("expected %q in:\n%s", want, &out)
		}
	}
}
