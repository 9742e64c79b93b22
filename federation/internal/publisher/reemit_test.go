package publisher

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

// A health change can occur while a fold waits for a leader. Gossiping the old value again must not undo it.
func TestReemitKeepsConcurrentChange(t *testing.T) {
	ledger := &fakeLedger{folded: map[string]catalog.HealthVersion{}, err: errors.New("no leader")}
	p, c := publisherOf(t, 1, 1, ledger)
	svc := catalog.ServiceName{Namespace: "n", Name: "s00000"}
	p.emit([]catalog.HealthChange{{Service: svc, Endpoint: "e0", Health: catalog.Unhealthy}})
	p.mu.Lock()
	p.gossiped.sentAt = time.Now().Add(-time.Minute) // makes it due to gossip again
	p.mu.Unlock()
	ledger.before = func() {
		p.emit([]catalog.HealthChange{{Service: svc, Endpoint: "e0", Health: catalog.Healthy}})
	}
	p.fold(context.Background())
	if h := c.Service(svc).Backends[0].Health[0]; h != catalog.Healthy {
		t.Errorf("the endpoint turned healthy, and counts as %s", h)
	}
}
