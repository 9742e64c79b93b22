package install

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/install/clusterdns"
	"github.com/federator/federator/kube/installed"
)

// check judges a cluster's DNS by its configuration, and by a test lookup in a pod. A zero lookup was not tried. A correct rule
// forwards the zone to federator's Service, at 10.96.0.9.
func TestCheckReportsTheDNSOfEveryCluster(t *testing.T) {
	service := []netip.Addr{netip.MustParseAddr("10.96.0.9")}
	withRule, err := clusterdns.AddToCorefile(plainCorefile, clusterdns.Stub{Zone: DefaultZone, To: service})
	if err != nil {
		t.Fatal(err)
	}
	withoutCache := cachePlugin.ReplaceAllString(withRule, "")
	works := lookup{resolved: true}
	fails := lookup{failure: "lookup dns-version.clusterset.local. on 10.96.0.10:53: no such host"}
	failsInCloudDNS := lookup{failure: "lookup dns-version.clusterset.local. on 169.254.169.254:53: server misbehaving"}
	// Missing means that there is no ConfigMap coredns. Other names the DNS server that was recognized instead, if any.
	addOn := func(kind *clusterdns.Kind, text string, result lookup) DNSFacts {
		return DNSFacts{Missing: true, Other: kind.Name, addOn: &clusterdns.AddOn{Kind: kind, Text: text, Exists: true}, lookup: result}
	}
	stub := func(address string) string { return `{"clusterset.local": ["` + address + `"]}` }
	for name, test := range map[string]struct {
		facts       DNSFacts
		code        string // the severity and code of the expected problem, or "" for none
		wantMessage string // a part of its finding or of its action
	}{
		"CoreDNS works":          {facts: DNSFacts{Corefile: withRule, lookup: works}},
		"a rule without markers": {facts: DNSFacts{Corefile: plainCorefile + "clusterset.local {\n forward . 10.96.0.9:53\n}\n"}},
		"a reverted rule": {
			facts:       DNSFacts{Corefile: plainCorefile, lookup: fails},
			code:        "error dns-zone",
			wantMessage: "reverted",
		},
		"reverted, not yet reloaded": {
			facts:       DNSFacts{Corefile: plainCorefile, lookup: works},
			code:        "warning dns-zone",
			wantMessage: "no forwarding rule",
		},
		"a rule for another zone": {
			facts:       DNSFacts{Corefile: strings.ReplaceAll(withRule, DefaultZone, "other.local")},
			code:        "error dns-zone",
			wantMessage: "no forwarding rule",
		},
		"a rule without effect": {
			facts:       DNSFacts{Corefile: withRule, lookup: fails},
			code:        "error dns-zone",
			wantMessage: "no such host",
		},
		"NodeLocal DNSCache lacks the zone": {
			facts:       DNSFacts{Corefile: withRule, NodeLocal: true, lookup: fails},
			code:        "error dns-zone",
			wantMessage: "NodeLocal DNSCache",
		},
		"NodeLocal DNSCache has the zone": {facts: DNSFacts{Corefile: withRule, NodeLocal: true, lookup: works}},
		"NodeLocal DNSCache stretches the TTL": {
			facts: DNSFacts{
				Corefile: withRule, NodeLocal: true, lookup: works,
				nodeLocalCorefile: "cluster.local:53 clusterset.local:53 {\n cache {\n success 9984 30\n }\n" +
					" forward . __PILLAR__CLUSTER__DNS__\n}\n",
			},
			code:        "warning dns-node-local",
			wantMessage: "a server block of its own",
		},
		"NodeLocal DNSCache has a block for the zone": {
			facts: DNSFacts{Corefile: withRule, NodeLocal: true, lookup: works, nodeLocalCorefile: "clusterset.local:53 {\n cache 1\n}\n"},
		},
		"a rule that is too new for CoreDNS": {
			facts:       DNSFacts{Corefile: withRule, oldCoreDNS: "1.9.3", lookup: works},
			code:        "error dns-corefile",
			wantMessage: "CoreDNS 1.9.3 cannot parse",
		},
		"written for an old CoreDNS": {facts: DNSFacts{Corefile: withoutCache, oldCoreDNS: "1.9.3", lookup: works}},
		"rejected by CoreDNS": {
			facts:       DNSFacts{Corefile: withRule, rejection: "reload failed", lookup: works},
			code:        "error dns-corefile",
			wantMessage: "reload failed",
		},
		"an invalid Corefile": {
			facts:       DNSFacts{Corefile: withRule + "a.example {\n", lookup: works},
			code:        "error dns-corefile",
			wantMessage: "not closed",
		},
		"kube-dns without a rule": {
			facts:       addOn(clusterdns.KubeDNS(), "", lookup{}),
			code:        "error dns-zone",
			wantMessage: "dns install",
		},
		"kube-dns with a rule": {facts: addOn(clusterdns.KubeDNS(), stub("10.96.0.9"), lookup{})},
		"kube-dns with an old address": {
			facts:       addOn(clusterdns.KubeDNS(), stub("10.96.0.8"), fails),
			code:        "error dns-zone",
			wantMessage: "is at 10.96.0.9",
		},
		"Cloud DNS with a cluster IP": {
			facts:       addOn(clusterdns.KubeDNS(), stub("10.96.0.9"), failsInCloudDNS),
			code:        "error dns-zone",
			wantMessage: "GKE with Cloud DNS",
		},
		// A user's rule may forward to another address, as long as the lookup works.
		"Cloud DNS with a balancer": {facts: addOn(clusterdns.KubeDNS(), stub("10.128.0.53"), works)},
		"OpenShift without a rule": {
			facts:       addOn(clusterdns.OpenShift(), "", lookup{}),
			code:        "error dns-zone",
			wantMessage: "dns install",
		},
		"RKE2 without a rule":          {facts: addOn(clusterdns.RKE2(), "", lookup{}), code: "error dns-zone", wantMessage: "dns install"},
		"an unknown server that works": {facts: DNSFacts{Missing: true, lookup: works}},
		"an unknown server that fails": {
			facts:       DNSFacts{Missing: true, lookup: fails},
			code:        "error dns-zone",
			wantMessage: "EKS Auto Mode", // the advice for every unknown server mentions it
		},
		"an unknown server, not tried": {facts: DNSFacts{Missing: true}, code: "warning dns-unknown", wantMessage: "nslookup"},
		"unreadable, and not tried":    {facts: DNSFacts{Problem: "forbidden"}, code: "warning dns-unknown", wantMessage: "forbidden"},
	} {
		test.facts.Service = service
		l := &problemList{}
		test.facts.examine(l, installed.Target{Context: "west"}, DefaultZone+".")
		if got := strings.Join(codes(l.problems), ", "); got != test.code {
			t.Errorf("%s: got %v, want %q", name, l.problems, test.code)
			continue
		}
		for _, p := range l.problems {
			if !strings.Contains(p.GetFound(), test.wantMessage) && !strings.Contains(p.GetAction(), test.wantMessage) {
				t.Errorf("%s: %v does not say %q", name, p, test.wantMessage)
			}
		}
	}
}
