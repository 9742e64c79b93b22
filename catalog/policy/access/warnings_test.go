package access

import (
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

func TestAPortWithoutMTLSCanBeOpenedWithoutAWarning(t *testing.T) {
	plain := []ServicePort{{Port: Port{Number: 80, Protocol: TCP}}}
	toAll := Rule{Ports: []uint32{80}}
	toOne := Rule{Callers: []Caller{"shop/web"}}
	for name, tt := range map[string]struct {
		policy Policy
		want   int
	}{
		"to all":            {Policy{Allow: []Rule{toAll}}, 0},
		"only another port": {Policy{Allow: []Rule{{Ports: []uint32{90}}}}, 1},
		"only one path":     {Policy{Allow: []Rule{{Ports: []uint32{80}, Paths: []string{"/a"}}}}, 1},
		"to one":            {Policy{Allow: []Rule{toOne}}, 1},
		"to all but one":    {Policy{Allow: []Rule{toAll}, Deny: []Rule{toOne}}, 1},
		"to nobody at all":  {Policy{DefaultDeny: true}, 1},
	} {
		o := Object{Policy: tt.policy}
		if found := o.Warnings(traffic.Name{Namespace: "shop", Name: "orders"}, plain); len(found) != tt.want {
			t.Errorf("%s: expected %d warnings, found %v", name, tt.want, found)
		}
	}
}
