package registry

import (
	"errors"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/enroll"
)

// A joining replica gets the network of its region. A new region gets the network that it asks for.
func TestChooseNetwork(t *testing.T) {
	// These map each existing region to its network. The network of region "unknown" has not reached this replica yet.
	flat := map[string]string{"west": "default", "unknown": ""}
	named := map[string]string{"west": "aws", "east": "gcp", "unknown": ""}
	mixed := map[string]string{"west": "default", "east": "gcp"}
	for name, tt := range map[string]struct {
		networks        map[string]string
		region, network string // the joining replica's --region and --network
		want            string // the network, or a part of the error
		err             error
	}{
		"a new region without the flag":          {networks: mixed, region: "south", want: "default"},
		"a new region in an existing network":    {networks: named, region: "south", network: "gcp", want: "gcp"},
		"a second network":                       {networks: flat, region: "south", network: "gcp", want: "gcp"},
		"default as a new network":               {networks: named, region: "south", network: "default", want: "default"},
		"an existing region without the flag":    {networks: named, region: "east", want: "gcp"},
		"an existing region with its network":    {networks: named, region: "east", network: "gcp", want: "gcp"},
		"an unknown region of a flat federation": {networks: flat, region: "unknown", want: "default"},
		"an unknown region among named networks": {
			networks: named, region: "unknown",
			want: "not known", err: enroll.ErrUnavailable,
		},
		"an existing region with another network": {
			networks: named, region: "east", network: "aws",
			want: "region east is in network gcp", err: enroll.ErrInvalid,
		},
		"default for a named region": {
			networks: mixed, region: "east", network: "default",
			want: "region east is in network gcp", err: enroll.ErrInvalid,
		},
		"no flag and no default network": {
			networks: named, region: "south",
			want: "--network with an existing network (aws, gcp)", err: enroll.ErrInvalid,
		},
	} {
		joiner := catalog.Replica{Name: "z", Region: tt.region, Network: tt.network}
		got, err := chooseNetwork(joiner, tt.networks)
		matches := got == tt.want
		if err != nil {
			matches = strings.Contains(err.Error(), tt.want)
		}
		if !errors.Is(err, tt.err) || !matches {
			t.Errorf("%s: found %q and error %v, expected %q and error %v", name, got, err, tt.want, tt.err)
		}
	}
}
