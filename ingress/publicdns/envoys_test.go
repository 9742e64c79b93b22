package publicdns

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// Each step is the result of a check (ready, unready, draining, silent), in upper case while the Envoy has an xDS stream.
// The health after each is +, - or, once the Envoy is forgotten, a dot. Steps are 25 s apart.
func TestTheHealthOfAnEnvoy(t *testing.T) {
	outcomes := map[string]outcome{"r": ready, "u": unready, "d": draining, "s": unanswered}
	for name, c := range map[string]struct{ steps, want string }{
		"killed":                      {"Ruuu", "+--."},
		"draining":                    {"RUUUUR", "+----+"},
		"draining when it connects":   {"DDR", "--+"},
		"its machine vanishes":        {"RSSSsss", "+++---."},
		"a few lost checks":           {"RSSRSSR", "+++++++"},
		"it serves without a replica": {"Rrrrr", "+++++"},
		"behind a firewall":           {"SSSSsS", "++++-+"},
	} {
		envoy := Envoy{Gateway: traffic.Name{Namespace: "shop", Name: "web"}, Status: netip.MustParseAddrPort("192.0.2.1:27445")}
		f := &fleet{states: map[traffic.Name]map[Envoy]envoyState{}}
		got, last := "", "."
		for i, step := range strings.Split(c.steps, "") {
			var connected []Connection
			if step == strings.ToUpper(step) {
				connected = []Connection{{Envoy: envoy}, {Envoy: envoy}}
			}
			f.check = func(context.Context, netip.AddrPort) outcome { return outcomes[strings.ToLower(step)] }
			changed := f.update(t.Context(), connected, time.Unix(int64(25*i), 0))
			health := "."
			if state, known := f.states[envoy.Gateway][envoy]; known {
				health = map[bool]string{true: "+", false: "-"}[state.healthy]
			}
			if changed != (health != last) {
				t.Errorf("%s: step %d goes from %s to %s, and changed is %v", name, i, last, health, changed)
			}
			got, last = got+health, health
		}
		if got != c.want {
			t.Errorf("%s: expected %s, found %s", name, c.want, got)
		}
	}
}

// Each step names the connected Envoys, which have the same status port, and then the known ones. Upper case is healthy.
func TestAnEnvoyThatIsRestartedWithOtherSettingsReplacesItself(t *testing.T) {
	a := Envoy{Status: netip.MustParseAddrPort("192.0.2.1:27445"), Address: netip.MustParseAddr("203.0.113.1")}
	b, c := a, a
	b.Address = netip.MustParseAddr("203.0.113.2")
	c.Gateway.Name = "other"
	envoys := map[rune]Envoy{'a': a, 'b': b, 'c': c}
	for name, steps := range map[string][]string{
		"another address":        {"a:A", "b:aB", "b:B", ":B"},
		"another Gateway":        {"a:A", "c:aC", "c:C"},
		"the old stream lingers": {"a:A", "ab:aB", "ab:aB", "ab:aB", "b:B"},
		"and back":               {"a:A", "ab:aB", "a:Ab", "a:A"},
	} {
		f := &fleet{states: map[traffic.Name]map[Envoy]envoyState{}, check: func(context.Context, netip.AddrPort) outcome { return ready }}
		for i, step := range steps {
			letters, want, _ := strings.Cut(step, ":")
			var connected []Connection
			for _, letter := range letters {
				connected = append(connected, Connection{Envoy: envoys[letter]})
			}
			f.update(t.Context(), connected, time.Unix(int64(4*i), 0))
			got := ""
			for _, letter := range "abc" {
				if state, known := f.states[envoys[letter].Gateway][envoys[letter]]; state.healthy {
					got += strings.ToUpper(string(letter))
				} else if known {
					got += string(letter)
				}
			}
			if got != want {
				t.Errorf("%s: step %d: expected %s, found %s", name, i, want, got)
			}
		}
	}
}

func TestOnlyALimitedNumberOfRoutableEnvoysIsTracked(t *testing.T) {
	f := &fleet{states: map[traffic.Name]map[Envoy]envoyState{}}
	if f.add(Envoy{Status: netip.MustParseAddrPort("[fe80::1]:80")}, time.Time{}) {
		t.Error("a link-local address would be checked")
	}
	for port := range uint16(2 * maxEnvoys) {
		f.add(Envoy{Status: netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), port)}, time.Time{})
	}
	if n := len(f.states[traffic.Name{}]); n != maxEnvoys {
		t.Errorf("expected %d Envoys, found %d", maxEnvoys, n)
	}
}

func TestReadinessChecks(t *testing.T) {
	var status atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status.Load() == 0 {
			<-r.Context().Done()
			return
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(int(status.Load()))
	}))
	defer server.Close()
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	for code, want := range map[int32]outcome{200: ready, 503: draining, 302: unready} {
		status.Store(code)
		if got := checkReadiness(t.Context(), at); got != want {
			t.Errorf("status %d: expected outcome %d, found %d", code, want, got)
		}
	}
	status.Store(0)
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if got := checkReadiness(short, at); got != unanswered {
		t.Errorf("no answer: found outcome %d", got)
	}
}

func TestALoadBalancerKeepsItsAddressesWhileTheResolverFails(t *testing.T) {
	var err error
	addresses := []netip.Addr{netip.MustParseAddr("203.0.113.1")}
	b := &balancers{lookup: func(context.Context, string) ([]netip.Addr, error) { return addresses, err }}
	b.refresh(t.Context(), []string{"old.example.net", "lb.example.net"})
	want := map[string][]netip.Addr{"lb.example.net": addresses}
	addresses, err = nil, errors.New("timeout")
	b.refresh(t.Context(), []string{"lb.example.net"})
	if got := b.current(); !sameAddresses(got, want) {
		t.Errorf("expected %v, found %v", want, got)
	}
}
