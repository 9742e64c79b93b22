package dns

import (
	"slices"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

func TestAnswersOfAServiceWithOneWriter(t *testing.T) {
	const name = "checkout.shop.svc.clusterset.local."
	for _, tt := range []struct {
		name, record string
		isDoubted    bool
		rcode        int
		want         []string
	}{
		{name: "the primary is far away", record: `{"region": "asia-east"}`, want: []string{name + " A 10.3.0.1"}},
		{name: "a switch", record: `{"region": "asia-east", "to": "us-west"}`},
		{name: "a term elsewhere needs no confirmation", record: `{"region": "asia-east"}`, isDoubted: true, want: []string{name + " A 10.3.0.1"}},
		{name: "the own term does", record: `{"region": "us-west"}`, isDoubted: true, rcode: mdns.RcodeRefused},
		{name: "several regions take writes, and none is recorded"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t)
			if tt.isDoubted {
				f.cat.DoubtTerms()
			}
			f.upsert("us-west", object(catalog.KindPolicy, "shop/checkout", `{"singleWriter": true}`))
			if tt.record != "" {
				f.upsert("us-west", object(catalog.KindPrimary, "shop/checkout", tt.record))
			}
			r := ask(t, f.server(), new(mdns.Msg).SetQuestion(name, mdns.TypeA), "10.1.0.99")
			if r.Rcode != tt.rcode {
				t.Errorf("got the code %d, want %d", r.Rcode, tt.rcode)
			}
			checkRecords(t, "answer", r.Answer, tt.want)
			for _, record := range slices.Concat(r.Answer, r.Ns) {
				if record.Header().Ttl != 0 {
					t.Errorf("a resolver may keep %s", record)
				}
			}
		})
	}
}
