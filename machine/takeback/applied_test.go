package takeback

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/hostnames"
)

func TestHostNamesSurviveACopy(t *testing.T) {
	written := catalog.EndpointSet{Hosts: []catalog.Endpoint{
		{ID: "db.example/first", Zone: "a", Weight: 3},
		{ID: "unresolved.example", Weight: 1},
	}}
	stored := hostnames.WithAddresses(written, "db.example", []netip.Addr{netip.MustParseAddr("10.0.0.1")})
	copied := hostnames.WithAddresses(written, "db.example", []netip.Addr{netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")})
	copied.Hosts = nil
	if digest(&stored) != digest(&copied) {
		t.Error("new addresses of a host name count as a write of an operator")
	}
	if got := withHosts(&copied, &stored).Hosts; !reflect.DeepEqual(got, written.Hosts) {
		t.Errorf("got the host names %v, want %v", got, written.Hosts)
	}
}
