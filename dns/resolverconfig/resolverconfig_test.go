package resolverconfig

import (
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

func inputOfTheManual() Input {
	at := netip.MustParseAddrPort
	return Input{
		Zone:           "clusterset.local",
		Own:            []netip.AddrPort{at("10.1.0.5:53"), at("10.1.0.6:53"), at("10.1.0.7:53")},
		Others:         []netip.AddrPort{at("10.2.0.5:53")},
		ClientNetworks: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")},
		Service:        catalog.ServiceName{Namespace: "shop", Name: "checkout"},
		PortName:       "http",
		Port:           8080,
	}
}

func TestRenderPrintsTheSamplesOfTheManual(t *testing.T) {
	page := string(must.Get(os.ReadFile("../../docs/clients/dns.md"))) + string(must.Get(os.ReadFile("../../docs/clients/runtimes.md")))
	for _, program := range Programs() {
		if text := must.Get(Render(program, inputOfTheManual())); !strings.Contains(page, "\n"+text+"```\n") {
			t.Errorf("docs/clients lacks the sample for %s:\n%s", program, text)
		}
	}
}

func TestRenderWritesAddressesAsEachProgramReadsThem(t *testing.T) {
	in := inputOfTheManual()
	in.Own = []netip.AddrPort{netip.MustParseAddrPort("[::1]:8600")}
	for program, want := range map[string][]string{
		"unbound": {"forward-addr: ::1@8600", "do-not-query-localhost: no"},
		"dnsmasq": {"/::1#8600"},
		"coredns": {"forward . [::1]:8600 {"},
		"haproxy": {"tcp@[::1]:8600"},
	} {
		for _, part := range want {
			if text := must.Get(Render(program, in)); !strings.Contains(text, part) {
				t.Errorf("the configuration of %s lacks %q:\n%s", program, part, text)
			}
		}
	}
}

// HAProxy refuses two proxies of one name since release 3.3. Debian's is older.
func TestRenderNamesEachProxyOfHAProxyOnce(t *testing.T) {
	text := must.Get(Render("haproxy", inputOfTheManual()))
	if found := regexp.MustCompile(`(?m)^(frontend|backend|listen) checkout$`).FindAllString(text, -1); len(found) != 1 {
		t.Errorf("found %q", found)
	}
}

func TestRenderOverridesTheMinimumTTLOfUnbound(t *testing.T) {
	if text := must.Get(Render("unbound", inputOfTheManual())); !strings.Contains(text, "\n    cache-min-ttl: 0\n") {
		t.Errorf("got\n%s", text)
	}
}

func TestRenderRefusesInvalidInput(t *testing.T) {
	for name, change := range map[string]func(*Input){
		"no replica serves DNS": func(in *Input) { in.Own = nil },
		"a line in the zone":    func(in *Input) { in.Zone = "a\ninclude: b" },
		"a space in a port":     func(in *Input) { in.PortName = "a b" },
	} {
		in := inputOfTheManual()
		change(&in)
		if text, err := Render("haproxy", in); err == nil {
			t.Errorf("%s: got\n%s", name, text)
		}
	}
}
