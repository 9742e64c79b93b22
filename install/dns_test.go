package install

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/kube/installed"
)

const plainCorefile = ".:53 {\n    errors\n    reload\n}\n"

// PlanDNS adds the forwarding rule to the Corefile, or to coredns-custom if a provider manages the Corefile and imports that
// ConfigMap. Once the change is applied, a second plan is empty, and PlanNoDNS restores the original text.
func TestPlanDNS(t *testing.T) {
	target := installed.Target{Context: "west", Namespace: "fed"}
	serviceIPs := []netip.Addr{netip.MustParseAddr("10.96.0.9"), netip.MustParseAddr("fd00::9")}
	provider := plainCorefile + "import custom/*.server\n"
	for name, test := range map[string]struct {
		facts DNSFacts

		// The expected result. err and warning are substrings, and empty if none is expected.
		configMap, key string
		create         bool
		err, warning   string
		port           string
	}{
		"CoreDNS": {facts: DNSFacts{Corefile: plainCorefile}, configMap: "coredns", key: "Corefile"},
		// Only keys that end in .server are imported as server blocks, so x.override is no conflict.
		"a provider's CoreDNS": {
			facts: DNSFacts{
				Corefile:  provider,
				Includes:  "custom/*.server",
				HasCustom: true,
				Custom:    map[string]string{"x.override": "clusterset.local"},
			},
			configMap: "coredns-custom",
			key:       "federator.server",
		},
		"a provider's CoreDNS without coredns-custom": {
			facts:     DNSFacts{Corefile: provider, Includes: "custom/*.server"},
			configMap: "coredns-custom",
			key:       "federator.server",
			create:    true,
		},
		"another rule in coredns-custom": {
			facts: DNSFacts{
				Corefile:  provider,
				Includes:  "custom/*.server",
				HasCustom: true,
				Custom:    map[string]string{"mine.server": "clusterset.local {\n errors\n}\n"},
			},
			err: "key mine.server: line 1: the zone is already configured",
		},
		"another rule in the Corefile": {
			facts: DNSFacts{Corefile: "clusterset.local {\n errors\n}\n" + provider, Includes: "custom/*.server"},
			err:   "kube-system/coredns: line 1: the zone is already configured",
		},
		"a Corefile that is cut short": {facts: DNSFacts{Corefile: ".:53 {\n"}, err: "is not closed; nothing was changed"},
		"CoreDNS at another port": {
			facts:     DNSFacts{Corefile: ".:1053 {\n    errors\n    reload\n}\n"},
			configMap: "coredns",
			key:       "Corefile",
			port:      "1053",
		},
		"a provider's, at another port": {
			facts:     DNSFacts{Corefile: ".:1053 {\n    errors\n    reload\n}\nimport custom/*.server\n", Includes: "custom/*.server"},
			configMap: "coredns-custom",
			key:       "federator.server",
			create:    true,
			port:      "1053",
		},
		"a cache on the nodes": {
			facts:     DNSFacts{Corefile: plainCorefile, NodeLocal: true},
			configMap: "coredns",
			key:       "Corefile",
			warning:   "NodeLocal DNSCache",
		},
		"no reload": {
			facts:     DNSFacts{Corefile: ".:53 {\n errors\n}\n"},
			configMap: "coredns",
			key:       "Corefile",
			warning:   "kubectl --context west -n kube-system rollout restart deployment coredns",
		},
		"an old CoreDNS": {
			facts:     DNSFacts{Corefile: plainCorefile, oldCoreDNS: "1.8.4"},
			configMap: "coredns",
			key:       "Corefile",
			warning:   "without a cache",
		},
		"an unknown DNS server": {facts: DNSFacts{Missing: true}, err: "no ConfigMap kube-system/coredns"},
		"unreadable":            {facts: DNSFacts{Problem: "forbidden"}, err: "forbidden"},
	} {
		test.facts.Service = serviceIPs
		test.facts.at = target
		c, err := PlanDNS(test.facts, DefaultZone)
		if test.err != "" {
			if err == nil || !strings.Contains(err.Error(), test.err) {
				t.Errorf("%s: expected %q, found %v", name, test.err, err)
			}
			continue
		}

		if test.port != "" && !strings.Contains(c.After, "clusterset.local:"+test.port+" {") {
			t.Errorf("%s: expected the port %s, found\n%s", name, test.port, c.After)
		}
		if err != nil || c.ConfigMap != test.configMap || c.Key != test.key || c.Create != test.create {
			t.Errorf("%s: got %+v, %v, want a change of %s/%s with Create=%t", name, c, err, test.configMap, test.key, test.create)
			continue
		}
		if want := "+     forward . 10.96.0.9 fd00::9\n"; !strings.Contains(c.Diff(), want) {
			t.Errorf("%s: want %q in the diff:\n%s", name, want, c.Diff())
		}
		wantWarning := test.warning != ""
		if (len(c.Warnings) > 0) != wantWarning || !strings.Contains(strings.Join(c.Warnings, "\n"), test.warning) {
			t.Errorf("%s: got the warnings %q, want %q", name, c.Warnings, test.warning)
		}

		// Apply the change to the facts, and plan again.
		applied := test.facts
		if c.ConfigMap == customName {
			applied.HasCustom = true
			applied.Custom = map[string]string{c.Key: c.After}
		} else {
			applied.Corefile = c.After
		}
		if again, err := PlanDNS(applied, DefaultZone); err != nil || !again.None() {
			t.Errorf("%s: expected no change a second time, found %v, %+v", name, err, again)
		}
		// In coredns-custom, the rule has its own key, which the removal deletes.
		out, err := PlanNoDNS(applied)
		if err != nil || out.After != c.Before || out.Delete != (c.ConfigMap == customName) {
			t.Errorf("%s: expected the removal to restore the text, found %v, %+v", name, err, out)
		}
	}
	_, err := PlanDNS(DNSFacts{at: target, Corefile: plainCorefile}, DefaultZone)
	if err == nil || !strings.Contains(err.Error(), "federator install --context west --federator-namespace fed") {
		t.Errorf("without a Service: got %v, want the advice to install federator", err)
	}
	if c, err := PlanNoDNS(DNSFacts{Corefile: plainCorefile}); err != nil || !c.None() {
		t.Errorf("removing a rule that does not exist: got %v, %+v, want no change", err, c)
	}
}
