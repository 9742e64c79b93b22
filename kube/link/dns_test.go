package link

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/internal/kube/installed"
)

const plainCorefile = ".:53 {\n    errors\n    reload\n}\n"

func TestPlanDNS(t *testing.T) {
	here := []netip.Addr{netip.MustParseAddr("10.96.0.9"), netip.MustParseAddr("fd00::9")}
	provider := plainCorefile + "import custom/*.server\n"
	for name, test := range map[string]struct {
		facts          DNSFacts
		configMap, key string
		create         bool
		err, warning   string
		port           string
	}{
		"CoreDNS": {facts: DNSFacts{Corefile: plainCorefile}, configMap: "coredns", key: "Corefile"},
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
		"something else": {facts: DNSFacts{Missing: true}, err: "no ConfigMap kube-system/coredns"},
		"unreadable":     {facts: DNSFacts{Problem: "forbidden"}, err: "forbidden"},
	} {
		test.facts.Service, test.facts.at = here, installed.Target{Context: "west", Namespace: "fed"}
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
		if err != nil || c.ConfigMap != test.configMap || c.Key != test.key || c.Create != test.create ||
			!strings.Contains(c.Diff(), "+     forward . 10.96.0.9 fd00::9\n") ||
			!strings.Contains(strings.Join(c.Warnings, "\n"), test.warning) || (len(c.Warnings) > 0) != (test.warning != "") {
			t.Errorf("%s: expected %s/%s, create %v, warning %q, found %v, %+v", name, test.configMap, test.key, test.create, test.warning, err, c)
			continue
		}
		done := test.facts
		if c.ConfigMap == customName {
			done.HasCustom, done.Custom = true, map[string]string{c.Key: c.After}
		} else {
			done.Corefile = c.After
		}
		if again, err := PlanDNS(done, DefaultZone); err != nil || !again.None() {
			t.Errorf("%s: expected no change a second time, found %v, %+v", name, err, again)
		}
		out, err := PlanNoDNS(done)
		if err != nil || out.After != c.Before || out.Delete != (c.ConfigMap == customName) {
			t.Errorf("%s: expected the removal to restore the text, found %v, %+v", name, err, out)
		}
	}
	if _, err := PlanDNS(DNSFacts{at: installed.Target{Context: "west", Namespace: "fed"}, Corefile: plainCorefile}, DefaultZone); err == nil || !strings.Contains(err.Error(), "federator install --context west --federator-namespace fed") {
		t.Errorf("without a Service: %v", err)
	}
	if c, err := PlanNoDNS(DNSFacts{Corefile: plainCorefile}); err != nil || !c.None() {
		t.Errorf("nothing to take out: %v, %+v", err, c)
	}
}
