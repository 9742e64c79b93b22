package publisher

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// When the write of health changes to Raft (a fold) fails, they are gossiped again. Here e0 recovers during the failing write,
// and the repeated gossip must not make it unhealthy again.
func TestReemitKeepsConcurrentChange(t *testing.T) {
	ledger := &fakeLedger{err: errors.New("no leader")}
	p, c := publisherOf(t, clusterSize{services: 1, endpoints: 1}, ledger)
	p.emit(healthChange("e0", catalog.Unhealthy))
	p.mu.Lock()
	p.gossiped.sentAt = time.Now().Add(-time.Minute) // makes it due to gossip again
	p.mu.Unlock()
	ledger.beforeFold = func() {
		p.emit(healthChange("e0", catalog.Healthy))
	}
	p.fold(context.Background())
	if h := c.Service(firstService).Backends[0].Health[0]; h != catalog.Healthy {
		t.Errorf("the endpoint is %s, want healthy", h)
	}
}
