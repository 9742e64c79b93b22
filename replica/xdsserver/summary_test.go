package xdsserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/xds/summary"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// subscribed has a client send requests and receive the responses.
func (r *replica) subscribed(account string, say ...request) *client {
	c := r.connect(account, false)
	for _, request := range say {
		if _, err := c.handle(request); err != nil {
			r.t.Fatal(err)
		}
	}
	if _, err := c.due(); err != nil {
		r.t.Fatal(err)
	}
	return c
}

func TestAStreamIsListedWithItsTargetsRoleAndTLSMode(t *testing.T) {
	r := newReplica(t, 12, 1)
	r.requireMTLS("shop/a")
	const proxy = `{"listen":"127.0.0.1:1","serve":{"10.0.0.0:80":"127.0.0.1:2"},"secrets":"/s"}`
	for _, tt := range []struct {
		say  []request
		want string
	}{
		{[]request{ask(translate.LDS, 0)}, "client mtls 1: 0=mtls"},
		{[]request{watch(translate.LDS, "s00001.n:80", "typo.n")}, "client plaintext 2: 1=plaintext typo.n="},
		{[]request{watch(translate.LDS, "server/10.0.0.0:80")}, "server mtls 1: server:10.0.0.0:80=mtls"},
		{[]request{watch(translate.LDS, "server/10.0.0.0:81")}, "server plaintext 1: server:10.0.0.0:81=plaintext"},
		{[]request{{node: envoyNode(proxy), url: translate.CDS.URL()}, ask(translate.LDS)}, "client+server mixed 13: server:10.0.0.0:80=mtls 0=mtls 1=plaintext 2=plaintext " +
			"3=plaintext 4=plaintext 5=plaintext 6=plaintext 7=plaintext 8=plaintext"},
	} {
		d := r.subscribed("a", tt.say...).describe()
		found := fmt.Sprintf("%s %s %d:", d.GetRole(), d.GetTls(), d.GetTargetCount())
		for _, target := range d.GetTargets() {
			found += " " + strings.TrimPrefix(target.GetRole()+":", "client:") + short(target.GetName()) + "=" + target.GetTls()
		}
		if found != tt.want {
			t.Errorf("expected %q, found %q", tt.want, found)
		}
	}
}

func TestEachResourceIsSummarizedInOneLine(t *testing.T) {
	r := newReplica(t, 6, 2)
	renamed := r.requireMTLS("shop/server")
	r.require("n/s00000", `{"callers":["shop/web","bank/*"]}`)
	r.subscribed("client", ask(translate.LDS, 0), watch(translate.CDS, renamed, "s00001.n:80"), watch(translate.EDS, plainCluster, "gone.n:80"))
	r.subscribed("server", watch(translate.LDS, "server/10.0.0.0:80"), watch(translate.RDS, "server/10.0.0.0:80"))
	r.subscribed("envoy", request{node: envoyNode(`{"listen":"127.0.0.1:1","forward":{"127.0.0.1:2":"s00001.n"},"secrets":"/s"}`), url: translate.LDS.URL()}, watch(translate.RDS, envoy.HTTPName), ask(translate.CDS, 0))
	for who, want := range map[string][]string{
		"shop/client": {
			"{listener s00000.n:80  clusters " + renamed + "}",
			"{cluster " + renamed + " mtls servers shop/server}",
			"{cluster s00001.n:80 plaintext }",
			"{endpoints gone.n:80  none}",
			"{endpoints s00000.n:80  active r/c (2) 100%}",
		},
		"shop/server": {
			"{listener server/10.0.0.0:80 mtls routes server/10.0.0.0:80}",
			"{routes server/10.0.0.0:80  callers bank/*, shop/web}",
		},
		"shop/envoy": {
			"{listener forward/127.0.0.1:2 plaintext cluster s00001.n:80}",
			"{listener services plaintext routes services; address 127.0.0.1:1}",
			"{routes services  clusters s00000.n:80, s00001.n:80, s00002.n:80, s00003.n:80 and 2 more}",
			"{cluster s00000.n:80 mtls servers shop/server}",
		},
	} {
		var found []string
		for config := range r.Configs(who, "") {
			for _, text := range config.GetResources() {
				summary, err := summary.Summarize(text)
				if err != nil {
					t.Fatal(err)
				}
				found = append(found, fmt.Sprint(summary))
			}
		}
		if found, want := strings.Join(found, "\n"), strings.Join(want, "\n"); found != want {
			t.Errorf("%s: expected\n%s\nfound\n%s", who, want, found)
		}
	}
}

func TestTheSummaryOfAServedPortShowsItsModeAndAllowedCallers(t *testing.T) {
	port, callers := envoy.ServedPort{At: netip.MustParseAddrPort("10.0.0.1:80")}, []string{"spiffe://a/ns/shop/sa/web", "spiffe://a/ns/bank/*"}
	for _, tt := range []struct {
		callers []string
		want    []string
	}{
		{callers, []string{
			"{listener server/10.0.0.1:80 mtls continues at listener server/10.0.0.1:80/tls}",
			"{listener server/10.0.0.1:80/tls mtls continues at listener server/10.0.0.1:80/callers}",
			"{listener server/10.0.0.1:80/callers mtls callers bank/*, shop/web; cluster server/10.0.0.1:80}",
		}},
		{nil, []string{"{listener server/10.0.0.1:80 plaintext cluster server/10.0.0.1:80}"}},
	} {
		var found []string
		for _, listener := range port.Listeners("/s", envoy.ServedPolicy{Policy: serverport.Port{}.PolicyFor(tt.callers)}, "a") {
			summary, err := summary.Summarize(protojson.Format(listener.Body))
			if err != nil {
				t.Fatal(err)
			}
			found = append(found, fmt.Sprint(summary))
		}
		if !slices.Equal(found, tt.want) {
			t.Errorf("expected %q, found %q", tt.want, found)
		}
	}
}
