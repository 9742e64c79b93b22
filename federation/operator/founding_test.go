package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/kinds/objectapi"
)

// A replica founds its region once it leads, a moment after it began to answer.
func TestTheFirstChangeWaitsUntilTheRegionIsFounded(t *testing.T) {
	w := &world{t: t}
	self := replicaOf("us-west", "a", "west-1")
	w.openNode(self)
	w.server = New(Config{Self: self, Catalog: catalog.New("us-west", "us-west"), Raft: w.node, Proposer: w, Started: time.Now()})
	changed := make(chan error, 1)
	go func() {
		_, err := w.server.store().Note(w.as(), "test", "first", "")
		changed <- err
	}()
	select {
	case err := <-changed:
		t.Fatalf("expected it to wait, found %v", err)
	case <-time.After(100 * time.Millisecond):
	}
	_, err := w.node.Propose(t.Context(), state.Meta{Actor: "test"}, &state.Found{TrustDomain: domain, Region: "us-west", Epoch: 1, Authority: true, Founder: "f", Replica: self, Intermediate: []byte("certificate")})
	w.must(err)
	w.must(<-changed)
}

func TestARegionThatIsNotFoundedLongAfterTheStartIsToldOf(t *testing.T) {
	w := &world{t: t}
	self := replicaOf("us-west", "a", "west-1")
	w.openNode(self)
	w.server = New(Config{Self: self, Catalog: catalog.New("us-west", "us-west"), Raft: w.node, Proposer: w, Started: time.Now().Add(-objectapi.FoundingTime)})
	if _, err := w.server.store().Note(w.as(), "test", "first", ""); err == nil || !strings.Contains(err.Error(), "not founded yet") {
		t.Errorf("expected to be told at once, found %v", err)
	}
}
