package operator

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// Certificates for pods can fail because of the API server, or because the region's CA expires too soon to sign them. The advice
// must name the right cause, even if only the text of the error has arrived from another replica.
func TestCheckDoesNotBlameAPIServerForExpiringCA(t *testing.T) {
	f := newFixture(t)
	key, err := identity.NewKey()
	must.OK(f.t, err)
	_, expiring := f.ca.SignPod(identity.WorkloadRequest{
		Namespace:      "shop",
		ServiceAccount: "web",
		PublicKey:      &key.PublicKey,
		TTL:            time.Hour,
	}, f.ca.Certificate.NotAfter.Add(-30*time.Minute))
	if expiring == nil {
		t.Fatal("expected a CA with half an hour left to refuse")
	}
	for _, tt := range []struct {
		cause          error
		want, unwanted string
	}{
		{cause: errors.New("voter b: " + expiring.Error()), want: "federator ca status", unwanted: "API server"},
		{cause: errors.New("connection refused"), want: "API server", unwanted: "federator ca status"},
	} {
		f.facts.podSigningError = tt.cause
		action := f.problems()["pods-unsigned"].GetAction()
		if !strings.Contains(action, tt.want) || strings.Contains(action, tt.unwanted) {
			t.Errorf("%v: expected advice with %q and without %q, found %q", tt.cause, tt.want, tt.unwanted, action)
		}
	}
}
