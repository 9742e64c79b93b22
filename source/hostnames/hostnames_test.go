package hostnames

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestAMistypedAddressIsNotAHostName(t *testing.T) {
	for written, want := range map[string]string{
		"DB.Shop.Example.": "db.shop.example", "db-1": "db-1", "_sql.example": "_sql.example",
		"10.1.0": "", "10.1.0.256": "", "db.example:5432": "", "http://db.example": "", "*.example": "", "a..example": "", "": "",
		strings.Repeat("a", 64) + ".example": "", strings.Repeat("a.", 100) + "example": "",
	} {
		if name, err := Parse(written); name != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q and %v, want %q", written, name, err, want)
		}
	}
}

func addresses(list string) (all []netip.Addr) {
	for _, text := range strings.Fields(list) {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

func ids(set catalog.EndpointSet) string {
	var all []string
	for _, e := range set.Endpoints {
		all = append(all, fmt.Sprint(e.ID, "*", e.Weight))
	}
	return strings.Join(all, " ")
}

func TestANameWithoutACompleteAnswerKeepsItsPublishedAddresses(t *testing.T) {
	written := catalog.EndpointSet{
		Endpoints: []catalog.Endpoint{{ID: "ops@a.example", Address: netip.MustParseAddr("192.0.2.9"), Weight: 1}},
		Hosts:     []catalog.Endpoint{{ID: "a.example", Weight: 2}, {ID: "a.example/second", Weight: 3}},
	}
	published := WithAddresses(written, "a.example", addresses("192.0.2.1 2001:db8::1"))
	for answer, want := range map[string]string{
		"":          "192.0.2.1@a.example*2 192.0.2.1@a.example/second*3 2001:db8::1@a.example*2 2001:db8::1@a.example/second*3",
		"192.0.2.2": "192.0.2.2@a.example*2 192.0.2.2@a.example/second*3 2001:db8::1@a.example*2 2001:db8::1@a.example/second*3",
	} {
		kept := KeepAddresses(WithAddresses(written, "a.example", addresses(answer)), &published)
		if got := ids(kept); got != "ops@a.example*1 "+want || kept.Hosts != nil {
			t.Errorf("with the answer %q: got %s and the hosts %v", answer, got, kept.Hosts)
		}
	}
	if got := ids(KeepAddresses(written, nil)); got != "ops@a.example*1" {
		t.Errorf("a new service has %s", got)
	}
}
