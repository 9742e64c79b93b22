package registrar

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/test/support/must"
)

// recorder is a lease client that is never connected, and notes what it is given.
type recorder struct {
	*lease.Client
	mu     sync.Mutex
	sets   []string
	status Status
}

func (r *recorder) Set(all []lease.Registration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, one := range all {
		names = append(names, fmt.Sprintf("%s %s %d", one.Service.Name, one.Health, one.Weight))
	}
	r.sets = append(r.sets, "["+strings.Join(names, ", ")+"]")
	return r.Client.Set(all)
}

func (r *recorder) report(s Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = s
}

func (r *recorder) lastStatus() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

func TestAnEndpointIsRegisteredFromItsFirstPassUntilItIsUndefined(t *testing.T) {
	file := filepath.Join(t.TempDir(), "alive")
	synctest.Test(t, func(t *testing.T) {
		scope, err := machinetoken.ParseScope([]string{"shop/*"}, "c", []string{"192.0.2.0/24"})
		must.OK(t, err)
		leases := &recorder{Client: lease.New(lease.Config{})}
		r := New(Config{Leases: leases, Scope: scope, Log: slog.New(slog.DiscardHandler), Report: leases.report})
		service := func(name, check, weight string) definition.Service {
			flags := definition.Flags{Service: name, Address: "192.0.2.1", Ports: []string{"80"}, Checks: []string{check}, Weight: weight}
			s, err := flags.Parse(definition.Options{})
			must.OK(t, err)
			return s
		}
		expect := func(step, want string) {
			t.Helper()
			time.Sleep(time.Second) // of the test's own clock
			synctest.Wait()
			leases.mu.Lock()
			defer leases.mu.Unlock()
			if got := strings.Join(leases.sets, " "); got != want {
				t.Fatalf("%s: expected the updates %q, found %q", step, want, got)
			}
			leases.sets = nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go r.Run(ctx)

		r.Define([]definition.Service{service("shop/a", "ttl:1m:"+file, "")})
		expect("before the check passes", "")
		must.OK(t, os.WriteFile(file, nil, 0o600))
		expect("when it passes", "[a healthy 1]")
		r.Define([]definition.Service{service("shop/a", "ttl:2m:"+file, "")})
		expect("when only the check changes", "")
		r.Define([]definition.Service{service("shop/a", "ttl:2m:"+file, "5"), service("bank/b", "none", "")})
		expect("when the weight changes, beside a service that is not allowed", "[a healthy 5]")
		if status := leases.lastStatus(); !errors.Is(status.Refused, machinetoken.ErrNotAllowed) {
			t.Errorf("expected a refusal, found %+v", status)
		}
		time.Sleep(2 * time.Minute)
		expect("when the check fails", "[a unhealthy 5]")
		r.Define(nil)
		expect("when it is undefined", "[]")
	})
}

func TestTheMachineChoosesAnAddressThatItsTokenAllows(t *testing.T) {
	m := interfaces.Machine{Default4: "eth0", Default6: "eth0", Passing: []netip.Addr{netip.MustParseAddr("2001:db8::99")}}
	for _, a := range []string{
		"lo 127.0.0.1/8", "docker0 172.17.0.1/16", "eth0 fe80::1/64", "eth0 2001:db8::99/64", "eth0 2001:db8::1/64", "eth0 10.1.0.7/16",
	} {
		link, prefix, _ := strings.Cut(a, " ")
		m.Addresses = append(m.Addresses, interfaces.Address{Prefix: netip.MustParsePrefix(prefix), Link: link})
	}
	for cidrs, want := range map[string]string{
		"0.0.0.0/0 ::/0":          "10.1.0.7",
		"172.16.0.0/12":           "172.17.0.1",
		"::/0":                    "2001:db8::1",
		"127.0.0.0/8":             "127.0.0.1",
		"127.0.0.0/8 10.2.0.0/16": "invalid IP",
	} {
		scope, err := machinetoken.ParseScope([]string{"a/b"}, "c", strings.Fields(cidrs))
		must.OK(t, err)
		if got, err := chooseAddress(m, scope); got.String() != want || got.IsValid() != (err == nil) {
			t.Errorf("%s: expected %s, found %s, %v", cidrs, want, got, err)
		}
	}
}

// having returns a machine with the addresses "LINK=IP". Its default route leads through eth0.
func having(addresses string) interfaces.Machine {
	m := interfaces.Machine{Default4: "eth0"}
	for a := range strings.FieldsSeq(addresses) {
		link, ip, _ := strings.Cut(a, "=")
		m.Addresses = append(m.Addresses, interfaces.Address{Prefix: netip.MustParsePrefix(ip + "/16"), Link: link})
	}
	return m
}

// addressRecorder notes the addresses of the last registrations.
type addressRecorder struct {
	*lease.Client
	last atomic.Value
}

func (r *addressRecorder) Set(all []lease.Registration) error {
	var addresses []string
	for _, one := range all {
		addresses = append(addresses, one.Address.String())
	}
	r.last.Store(strings.Join(addresses, " "))
	return r.Client.Set(all)
}

func TestAnEndpointFollowsTheAddressOfItsMachine(t *testing.T) {
	type step struct{ machine, registered string }
	for name, test := range map[string]struct {
		ip    string
		steps []step
	}{
		"a new lease":   {"", []step{{"eth0=10.0.0.1", "10.0.0.1"}, {"eth0=10.0.0.2", "10.0.0.2"}}},
		"a gap":         {"", []step{{"eth0=10.0.0.1", "10.0.0.1"}, {"", ""}, {"eth0=10.0.0.2", "10.0.0.2"}}},
		"a further one": {"", []step{{"eth1=10.1.0.1", "10.1.0.1"}, {"eth0=10.0.0.1 eth1=10.1.0.1", "10.1.0.1"}}},
		"a bridge during the gap": {"", []step{
			{"br0=10.9.0.1 eth0=10.0.0.1", "10.0.0.1"}, {"br0=10.9.0.1", "10.9.0.1"}, {"br0=10.9.0.1 eth0=10.0.0.2", "10.0.0.2"},
		}},
		"a named address": {"10.0.0.1", []step{{"eth0=10.0.0.1", "10.0.0.1"}, {"eth0=10.0.0.2", ""}, {"eth0=10.0.0.1", "10.0.0.1"}}},
		"behind NAT":      {"10.5.0.1", []step{{"eth0=10.0.0.1", "10.5.0.1"}, {"eth0=10.0.0.2", "10.5.0.1"}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				scope, err := machinetoken.ParseScope([]string{"shop/*"}, "c", []string{"10.0.0.0/8"})
				must.OK(t, err)
				flags := definition.Flags{Service: "shop/a", Address: test.ip, Ports: []string{"80"}, Checks: []string{"none"}}
				service, err := flags.Parse(definition.Options{})
				must.OK(t, err)
				var machine atomic.Value
				machine.Store(test.steps[0].machine)
				leases := &addressRecorder{Client: lease.New(lease.Config{})}
				r := New(Config{
					Leases: leases,
					Scope:  scope,
					Log:    slog.New(slog.DiscardHandler),
					Look:   func() (interfaces.Machine, error) { return having(machine.Load().(string)), nil },
					Report: func(s Status) {
						if s.Refused != nil {
							t.Errorf("a refusal would stop the program: %v", s.Refused)
						}
					},
				})
				r.Define([]definition.Service{service})
				go r.Run(t.Context())
				for _, step := range test.steps {
					machine.Store(step.machine)
					time.Sleep(2 * addressInterval) // of the test's own clock
					synctest.Wait()
					if found := leases.last.Load(); found != step.registered {
						t.Fatalf("with %q: expected %q, found %q", step.machine, step.registered, found)
					}
				}
			})
		})
	}
}
