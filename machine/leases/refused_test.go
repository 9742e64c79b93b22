package leases

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
)

// Panic mode avoids an endpoint that is published as unknown. Release 0.8.0 would misread that value.
func TestAProgramThatRefusesConnectionsIsPublishedAsSuch(t *testing.T) {
	for _, tt := range []struct {
		refused, allKnow bool
		want             catalog.Health
	}{{true, true, catalog.Unknown}, {false, true, catalog.Unhealthy}, {true, false, catalog.Unhealthy}} {
		r := newRegion(t)
		r.table.allKnowDoubts = func() bool { return tt.allKnow }
		m := r.connect(1, registration(1))
		failing := registration(1)
		failing.Health = catalog.Unhealthy
		r.table.apply(m.client, lease.Update{
			Seq: m.update.Seq + 1, Registrations: []lease.Registration{failing},
			Failures: []lease.Failure{{Service: checkout, Registered: true, Refused: tt.refused}},
		}, r.now)
		r.settle()
		if got := r.sets[checkout].Endpoints[0].Health; got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}
