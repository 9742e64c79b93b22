package resolver

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/meshpb"
)

func (*replica) ReportUnknown(context.Context, *meshpb.ReportUnknownRequest, ...grpc.CallOption) (*meshpb.ReportUnknownResponse, error) {
	return &meshpb.ReportUnknownResponse{}, nil
}

func (p *program) reported() map[unknownName]uint32 {
	names, _ := p.unknown.take(time.Now().Add(holdFor))
	counts := map[unknownName]uint32{}
	for _, n := range names {
		counts[unknownName{n.GetName(), n.GetSearched(), n.GetExisted()}] = n.GetLookups()
	}
	return counts
}

func TestUnknownNamesLeaveOutTheProbesOfASearch(t *testing.T) {
	search := []string{"shop.svc.clusterset.local", "svc.clusterset.local", "corp.example"}
	// In the queries, ZONE is the federation's. Every name outside it exists.
	for _, c := range []struct {
		name, queries string
		search        []string
		want          map[unknownName]uint32
	}{
		{"a typo", "wbe.shop.svc.ZONE WBE.shop.svc.ZONE web.shop.svc.ZONE", nil, map[unknownName]uint32{{name: "wbe.shop.svc"}: 2}},
		{"a missing namespace", "web.svc.ZONE", nil, map[unknownName]uint32{{name: "web.svc"}: 1}},
		{"an endpoint that is not up", "db-0.west-1.db.shop.svc.ZONE", nil, nil},
		{"a headless service without endpoints", "db.shop.svc.ZONE", nil, nil},
		{"a host of the company", "ldap.shop.svc.ZONE ldap.svc.ZONE ldap.corp.example.", search, nil},
		{"a public host", "example.com.shop.svc.ZONE example.com.svc.ZONE example.com.", search, nil},
		{"a short name", "web.shop.shop.svc.ZONE web.shop.svc.ZONE", search, nil},
		{"a typo in a short name", "wbe.shop.shop.svc.ZONE wbe.shop.svc.ZONE web.shop.svc.ZONE", search,
			map[unknownName]uint32{{name: "wbe.shop.svc", searched: true}: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newProgram(t)
			p.replicaDNS.Store(new(upstream(t, dns.RcodeNameError, "replica")))
			p.SetSearchDomains(c.search)
			for name := range strings.FieldsSeq(strings.ReplaceAll(c.queries, "ZONE", "clusterset.local.")) {
				p.ask("udp", name, dns.TypeA)
				p.ask("udp", name, dns.TypeAAAA)
			}
			if found := p.reported(); !maps.Equal(found, c.want) {
				t.Errorf("expected %v, found %v", c.want, found)
			}
		})
	}
}

func TestUnknownNamesAreLimited(t *testing.T) {
	p := newProgram(t)
	for i := range maxUnknown + 10 {
		p.ask("udp", fmt.Sprintf("web-%d.shop.svc.clusterset.local.", i), dns.TypeA)
	}
	if found := p.reported(); len(found) != maxUnknown+1 || found[unknownName{}] != 10 {
		t.Errorf("expected %d names and 10 lookups without one, found %v", maxUnknown, found)
	}
}
