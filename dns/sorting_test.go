package dns

import (
	"math"
	"net/netip"
	"slices"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

func addressesOf(m *mdns.Msg) (addresses []netip.Addr) {
	for _, record := range m.Answer {
		switch r := record.(type) {
		case *mdns.A:
			addresses = append(addresses, netip.AddrFrom4([4]byte(r.A.To4())))
		case *mdns.AAAA:
			addresses = append(addresses, netip.AddrFrom16([16]byte(r.AAAA)))
		}
	}
	return addresses
}

// serverOf returns a server for shop/web, whose endpoints are in the server's own locality.
func serverOf(t *testing.T, addresses ...string) *Server {
	f := newFixture(t)
	var endpoints []catalog.Endpoint
	for _, a := range addresses {
		endpoints = append(endpoints, ep(a, "a"))
	}
	f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "web"}, endpoints...))
	return f.server(noRateLimit)
}

func TestSharesHoldForClientsThatSortAddresses(t *testing.T) {
	three := []string{"10.1.0.11", "10.1.0.70", "10.1.0.140"}
	sixes := []string{"fd01::11", "fd01::70", "fd01::8000"}
	var twelve []string
	for i := range 12 {
		twelve = append(twelve, netip.AddrFrom4([4]byte{10, 1, 0, byte(1 + 20*i)}).String())
	}
	for name, c := range map[string]struct {
		endpoints              []string
		client, sender, subnet string
	}{
		"in the subnet":                  {endpoints: three, client: "10.1.0.20", sender: "10.1.0.20"},
		"more than fit into an answer":   {endpoints: twelve, client: "10.1.0.20", sender: "10.1.0.20"},
		"one endpoint in the subnet":     {endpoints: []string{"10.1.0.11", "10.8.0.1", "10.9.0.1"}, client: "10.1.0.20", sender: "10.1.0.20"},
		"in no client network":           {endpoints: []string{"10.7.0.11", "10.7.0.70"}, client: "10.7.0.20", sender: "10.7.0.20"},
		"its address is passed on":       {endpoints: three, client: "10.1.0.20", sender: "192.0.2.1", subnet: "10.1.0.20/32"},
		"only its subnet is passed on":   {endpoints: three, client: "10.1.0.80", sender: "192.0.2.1", subnet: "10.1.0.0/24"},
		"IPv6":                           {endpoints: sixes, client: "fd01::20", sender: "fd01::20"},
		"IPv6, with the query over IPv4": {endpoints: sixes, client: "fd01::20", sender: "10.1.0.20"},
		"IPv4, with the query over IPv6": {endpoints: three, client: "10.1.0.20", sender: "fd01::20"},
	} {
		t.Run(name, func(t *testing.T) {
			s, client := serverOf(t, c.endpoints...), netip.MustParseAddr(c.client)
			query := new(mdns.Msg).SetQuestion(webName, familyOf(client))
			if c.subnet != "" {
				edns(usualUDPSize, subnetOf(c.subnet))(query)
			}
			const queries = 6000
			sorted, inTurn := map[string]float64{}, map[string]float64{}
			for i := range queries {
				s.salt.Store(mix64(1, uint64(i)))
				answer := addressesOf(ask(t, s, query, c.sender))
				nearest := slices.MaxFunc(answer, func(a, b netip.Addr) int { return commonBits(a, client) - commonBits(b, client) })
				sorted[nearest.String()] += 1.0 / queries
				for _, a := range answer {
					inTurn[a.String()] += 1.0 / queries / float64(len(answer))
				}
			}
			want := 1 / float64(len(c.endpoints))
			for _, e := range c.endpoints {
				if math.Abs(sorted[e]-want) > 0.03 || math.Abs(inTurn[e]-want) > 0.03 {
					t.Errorf("%s gets %.2f of the calls if the client sorts, and %.2f if it takes turns; want %.2f", e, sorted[e], inTurn[e], want)
				}
			}
		})
	}
}

func TestAnswersKeepAddressesThatSortingCannotTellApart(t *testing.T) {
	s := serverOf(t, "10.1.0.11", "10.1.0.12", "10.1.0.14")
	for name, c := range map[string]struct{ sender, subnet string }{
		"equally near":                {sender: "10.1.0.100"},
		"another subnet":              {sender: "10.1.7.12"},
		"another network":             {sender: "172.16.0.1"},
		"a shared resolver":           {sender: "192.0.2.1"},
		"the client has asked for it": {sender: "10.1.0.13", subnet: "0.0.0.0/0"},
	} {
		query := new(mdns.Msg).SetQuestion(webName, mdns.TypeA)
		if c.subnet != "" {
			edns(usualUDPSize, subnetOf(c.subnet))(query)
		}
		if got := addressesOf(ask(t, s, query, c.sender)); len(got) != 3 {
			t.Errorf("%s: got %v, want all three", name, got)
		}
	}
}
