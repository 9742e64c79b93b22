package link

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/kube/clusterdns"
	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/kube/corefile"
)

func TestCheckReportsTheDNSOfEveryCluster(t *testing.T) {
	service := []netip.Addr{netip.MustParseAddr("10.96.0.9")}
	withRule, err := corefile.Add(plainCorefile, corefile.Stub{Zone: DefaultZone, To: service})
	if err != nil {
		t.Fatal(err)
	}
	withoutCache := cachePlugin.ReplaceAllString(withRule, "")
	works := lookup{resolved: true}
	fails := lookup{failure: "lookup dns-version.clusterset.local. on 10.96.0.10:53: no such host"}
	failsInCloudDNS := lookup{failure: "lookup dns-version.clusterset.local. on 169.254.169.254:53: server misbehaving"}
	addOn := func(kind *clusterdns.Kind, text string, result lookup) DNSFacts {
		return DNSFacts{Missing: true, Other: kind.Name, addOn: &clusterdns.AddOn{Kind: kind, Text: text, Exists: true}, lookup: result}
	}
	stub := func(address string) string { return `{"clusterset.local": ["` + address + `"]}` }
	for name, test := range map[string]struct {
		facts             DNSFacts
		code, wantMessage string
	}{
		"CoreDNS works":                {DNSFacts{Corefile: withRule, lookup: works}, "", ""},
		"a rule without markers":       {DNSFacts{Corefile: plainCorefile + "clusterset.local {\n forward . 10.96.0.9:53\n}\n"}, "", ""},
		"a reverted rule":              {DNSFacts{Corefile: plainCorefile, lookup: fails}, "error dns-zone", "reverted"},
		"reverted, not yet reloaded":   {DNSFacts{Corefile: plainCorefile, lookup: works}, "warning dns-zone", "no forwarding rule"},
		"a rule for another zone":      {DNSFacts{Corefile: strings.ReplaceAll(withRule, DefaultZone, "other.local")}, "error dns-zone", "no forwarding rule"},
		"a rule without effect":        {DNSFacts{Corefile: withRule, lookup: fails}, "error dns-zone", "no such host"},
		"a node's cache lacks it":      {DNSFacts{Corefile: withRule, NodeLocal: true, lookup: fails}, "error dns-zone", "NodeLocal DNSCache"},
		"a node's cache has it":        {DNSFacts{Corefile: withRule, NodeLocal: true, lookup: works}, "", ""},
		"too new for CoreDNS":          {DNSFacts{Corefile: withRule, oldCoreDNS: "1.9.3", lookup: works}, "error dns-corefile", "CoreDNS 1.9.3 cannot parse"},
		"written for an old CoreDNS":   {DNSFacts{Corefile: withoutCache, oldCoreDNS: "1.9.3", lookup: works}, "", ""},
		"rejected by CoreDNS":          {DNSFacts{Corefile: withRule, rejection: "reload failed", lookup: works}, "error dns-corefile", "reload failed"},
		"an invalid Corefile":          {DNSFacts{Corefile: withRule + "a.example {\n", lookup: works}, "error dns-corefile", "not closed"},
		"kube-dns without a rule":      {addOn(clusterdns.KubeDNS(), "", lookup{}), "error dns-zone", "dns install"},
		"kube-dns with a rule":         {addOn(clusterdns.KubeDNS(), stub("10.96.0.9"), lookup{}), "", ""},
		"kube-dns with an old address": {addOn(clusterdns.KubeDNS(), stub("10.96.0.8"), fails), "error dns-zone", "is at 10.96.0.9"},
		"Cloud DNS with a cluster IP":  {addOn(clusterdns.KubeDNS(), stub("10.96.0.9"), failsInCloudDNS), "error dns-zone", "GKE with Cloud DNS"},
		"Cloud DNS with a balancer":    {addOn(clusterdns.KubeDNS(), stub("10.128.0.53"), works), "", ""},
		"OpenShift without a rule":     {addOn(clusterdns.OpenShift(), "", lookup{}), "error dns-zone", "dns install"},
		"RKE2 without a rule":          {addOn(clusterdns.RKE2(), "", lookup{}), "error dns-zone", "dns install"},
		"an unknown server that works": {DNSFacts{Missing: true, lookup: works}, "", ""},
		"an unknown server that fails": {DNSFacts{Missing: true, lookup: fails}, "error dns-zone", "EKS Auto Mode"},
		"an unknown server, not tried": {DNSFacts{Missing: true}, "warning dns-unknown", "nslookup"},
		"unreadable, and not tried":    {DNSFacts{Problem: "forbidden"}, "warning dns-unknown", "forbidden"},
	} {
		test.facts.Service = service
		l := &problemList{}
		test.facts.examine(l, installed.Target{Context: "west"}, DefaultZone+".")
		if got := strings.Join(codes(l.problems), ", "); got != test.code {
			t.Errorf("%s: got %v, want %q", name, l.problems, test.code)
			continue
		}
		for _, p := range l.problems {
			if !slices.ContainsFunc([]string{p.GetFound(), p.GetAction()}, func(text string) bool { return strings.Contains(text, test.wantMessage) }) {
				t.Errorf("%s: %v does not say %q", name, p, test.wantMessage)
			}
		}
	}
}
