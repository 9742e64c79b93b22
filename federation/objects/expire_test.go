package objects

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestHasExpired(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		kind    catalog.ObjectKind
		deleted bool
		days    int
		want    bool
	}{
		{catalog.KindPolicy, true, 399, false},
		{catalog.KindPolicy, true, 401, true},
		{catalog.KindPolicy, false, 1000, false},
		{catalog.KindProvenance, true, 399, false}, // a revocation
		{catalog.KindBallot, true, 6, false},
		{catalog.KindBallot, true, 8, true},
		{catalog.KindDrillSamples, true, 8, true},
		{catalog.KindDrill, false, 1000, false},
		{catalog.KindSignatureList, false, 0, true},
	} {
		o := &catalog.Object{Deleted: c.deleted, Version: catalog.ObjectVersion{HLC: now.AddDate(0, 0, -c.days).UnixNano()}}
		o.Kind = c.kind
		if got := hasExpired(o, now); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
