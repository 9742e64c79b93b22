package credentials

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// A used token names its replica: from Replica for the local region, and from Result for another region. If neither has a name, it
// shows the caller's address.
func TestUsedBy(t *testing.T) {
	replica := catalog.Replica{Region: "us-west", Name: "b"}
	for want, r := range map[string]*state.Redemption{
		"us-west/b":        {Replica: &replica, From: "10.0.0.1:5"},
		"eu-central/e1":    {Result: []byte(`{"region":"eu-central","name":"e1"}`), From: "10.0.0.1:5"},
		"from 10.0.0.1:5":  {From: "10.0.0.1:5"},
		"from 10.0.0.1:55": {Result: []byte(`[]`), From: "10.0.0.1:55"},
	} {
		r.At = time.Unix(9, 0)
		got := tokenInfo(state.Token{Purpose: "join", Redeemed: r}, time.Now())
		if got.GetUsedBy() != want || got.GetState() != "used" || got.GetUsed() == nil {
			t.Errorf("expected a used token with a time of use and UsedBy %q, found %v", want, got)
		}
	}

	// A token that was never used, and whose purpose cannot be parsed.
	got := tokenInfo(state.Token{Purpose: "other", Expires: time.Unix(9, 0)}, time.Now())
	if got.GetState() != "expired" || got.GetDescription() != "other" {
		t.Errorf("expected an expired token with its unknown purpose as the description, found %v", got)
	}
}
