package service

import (
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

// A lane is a port on a local gateway that forwards to another network. At most two are listed.
func TestEndpointInAnotherNetworkIsShownWithItsLanes(t *testing.T) {
	remote := &pb.ResolvedLocality{Network: new("gcp")}
	for _, tt := range []struct {
		locality *pb.ResolvedLocality
		lanes    []string
		want     string
	}{
		{locality: &pb.ResolvedLocality{}, want: "10.0.0.1"},
		{locality: remote, want: "10.0.0.1 in gcp"},
		{
			locality: remote,
			lanes:    []string{"10.9.0.1:10240", "10.9.0.2:10240", "10.9.0.3:10240"},
			want:     "10.0.0.1 in gcp, via 10.9.0.1:10240 10.9.0.2:10240 and 1 more",
		},
	} {
		if got := reachedAt(&pb.ResolvedEndpoint{Address: "10.0.0.1", Lanes: &pb.ResolvedLanes{Addresses: tt.lanes}}, tt.locality); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
