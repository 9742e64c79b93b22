package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/must"
)

// A replica creates its region once it is the leader, which is shortly after it starts to accept calls.
func TestChangeWaitsUntilRegionIsFounded(t *testing.T) {
	f := &fixture{t: t}
	self := replicaOf("us-west", "a", "west-1")
	f.openNode(self)
	f.server = &Server{Config: Config{Store: f.newStore(self)}}
	changed := make(chan error, 1)
	go func() {
		// Any change will do. Note writes an audit entry with an action, a target and a detail.
		_, err := f.server.Store.Note(f.localContext(), "test", "first", "")
		changed <- err
	}()
	select {
	case err := <-changed:
		t.Fatalf("expected the change to wait for the region, found %v", err)
	case <-time.After(100 * time.Millisecond):
	}
	// Found is the command that creates the region.
	_, err := f.node.Propose(t.Context(), state.Meta{Actor: "test"}, &state.Found{
		TrustDomain:  domain,
		Region:       "us-west",
		Epoch:        1,
		Authority:    true,
		Founder:      "f",
		Replica:      self,
		Intermediate: []byte("certificate"),
	})
	must.OK(f.t, err)
	must.OK(f.t, <-changed)
}

// A change waits for the region to be created only during the first FoundingTime after the start. Here that time is over.
func TestChangeFailsIfRegionStaysUnfounded(t *testing.T) {
	f := &fixture{t: t}
	self := replicaOf("us-west", "a", "west-1")
	f.openNode(self)
	f.server = &Server{Config: Config{Store: f.newStore(self)}}
	f.server.Started = time.Now().Add(-objectapi.FoundingTime)
	// Any change will do. Note writes an audit entry with an action, a target and a detail.
	if _, err := f.server.Store.Note(f.localContext(), "test", "first", ""); err == nil ||
		!strings.Contains(err.Error(), "not founded yet") {
		t.Errorf("expected an error that the region is not founded yet, found %v", err)
	}
}
