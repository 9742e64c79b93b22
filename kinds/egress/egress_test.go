package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

func allowing(network string, ports ...int32) Policy {
	return Policy{Allow: []Rule{{Networks: []string{network}, Ports: ports}}}
}

func TestAnInvalidPolicySaysWhyAndAllowsNothing(t *testing.T) {
	valid := allowing("192.0.2.1").Allow
	for want, p := range map[string]Policy{
		`allow[0].networks[0]: expected an IP address or a network such as 203.0.113.0/24, found "example.org"`: allowing("example.org"),
		"write 192.0.2.0/24 or 192.0.2.1":           allowing("192.0.2.1/24"),
		`found "::ffff:192.0.2.1"`:                  allowing("::ffff:192.0.2.1"),
		`found "fe80::1%eth0"`:                      allowing("fe80::1%eth0"),
		"from 1 to 65535, found 65616":              allowing("192.0.2.1", 65616),
		"allow[0].ports: expected 1 to 64":          allowing("192.0.2.1", []int32{}...),
		"allow[1].networks: expected 1 to 64":       {Allow: append(valid, Rule{})},
		"cannot have networks or ports":             {Allow: []Rule{{ExternalServices: []string{"a"}, Ports: []int32{80}}}},
		`or "*", found "a.example"`:                 {Allow: []Rule{{ExternalServices: []string{"a.example"}}}},
		"allow: expected 1 to 64 entries, found 0":  {Allow: []Rule{}},
		"allow: expected 1 to 64 entries, found 65": {Allow: slices.Repeat(valid, 65)},
	} {
		effect, verdicts := Combine([]*Object{NewObject("p", p, nil)})
		if verdicts[0].Reason != traffic.UnsupportedValue || !strings.Contains(verdicts[0].Message, want) {
			t.Errorf("got %v, want %s", verdicts[0], want)
		}
		if effect.Enforced.Allows(netip.MustParseAddrPort("192.0.2.1:80")) {
			t.Errorf("%s: the policy allows a call", want)
		}
	}
}

func TestThePoliciesOfANamespaceAddUp(t *testing.T) {
	web, database := NewObject("web", allowing("192.0.2.0/24", 443, 80, 443), nil), NewObject("db", allowing("2001:db8::1"), nil)
	dry, broken := allowing("0.0.0.0/0"), NewObject("broken", Policy{}, errors.New("unknown field"))
	dry.DryRun = true
	large := NewObject("large", Policy{Allow: slices.Repeat([]Rule{{Networks: slices.Repeat([]string{"0.0.0.0/0"}, 64)}}, MaxNetworks/64)}, nil)
	for _, c := range []struct {
		objects []*Object
		want    string
	}{
		{nil, "<nil> <nil>"},
		{[]*Object{NewObject("names", Policy{Allow: []Rule{{ExternalServices: []string{"b", "a", "b"}}}}, nil)}, "&{[names] [] [a b]} <nil>"},
		{[]*Object{NewObject("empty", Policy{}, nil)}, "<nil> <nil>"},
		{[]*Object{NewObject("deny", Policy{DefaultDeny: true}, nil)}, "&{[deny] [] []} <nil>"},
		{[]*Object{web, database}, "&{[db web] [{192.0.2.0/24 [80 443]} {2001:db8::1/128 []}] []} <nil>"},
		{[]*Object{NewObject("dry", dry, nil)}, "<nil> &{[dry] [{0.0.0.0/0 []}] []}"},
		{[]*Object{NewObject("dry", dry, nil), database}, "&{[db] [{2001:db8::1/128 []}] []} <nil>"},
		{[]*Object{broken, database}, "&{[broken db] [{2001:db8::1/128 []}] []} <nil>"},
		{[]*Object{database, large}, "&{[db large] [{2001:db8::1/128 []}] []} <nil>"},
	} {
		effect, _ := Combine(c.objects)
		if got := fmt.Sprint(effect.Enforced, effect.DryRun); got != c.want {
			t.Errorf("got %.200s, want %s", got, c.want)
		}
	}
}
