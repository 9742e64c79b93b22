//go:build e2e

package machines

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/xds/inprocess"
)

const checkout = "shop/checkout"

// The calls of this file answer with the address of the machine that has served them.

func get(client *http.Client, address string) load.Call {
	return world.Request(client, http.MethodGet, "http://"+address+"/", "checkout.shop:8080")
}

// throughEnvoy starts an Envoy that a replica configures.
func (w site) throughEnvoy(r *fleet.Replica, svid string) load.Call {
	m := w.NewMachine("west")
	listen := m.Address() + ":15001"
	m.Envoy("envoy", r.CLI("xds", "bootstrap", "--envoy", "--svid", svid, "--listen", listen).OK(w).Out, envoyprocess.Flags()...)
	client := &http.Client{Timeout: patience, Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	return get(client, listen)
}

func (w site) throughGRPC(r *fleet.Replica, svid string) load.Call {
	resolver, err := inprocess.Resolver([]byte(r.CLI("xds", "bootstrap", "--svid", svid).OK(w).Out))
	w.Must(err)
	conn, err := grpc.NewClient("xds:///checkout.shop", grpc.WithResolvers(resolver), grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.Must(err)
	w.Cleanup(func() { _ = conn.Close() })
	return func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		var from peer.Peer
		if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&from)); err != nil {
			return "", err
		}
		return strings.TrimSuffix(from.Addr.String(), ":9000"), nil
	}
}

// throughDNS is a client that keeps an answer for its whole TTL, and has no retries.
func throughDNS(r *fleet.Replica) load.Call {
	const ttl = 5 * time.Second
	var mu sync.Mutex
	var addresses []string
	var expires time.Time
	var turn int
	next := func() (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if asked := time.Now(); asked.After(expires) {
			found, err := r.Lookup(fleet.ServiceName(checkout))
			if err != nil || len(found) == 0 {
				return "", fmt.Errorf("DNS answers %v, %v", found, err)
			}
			addresses, expires = found, asked.Add(ttl)
		}
		turn++
		return addresses[turn%len(addresses)], nil
	}
	client := &http.Client{Timeout: patience}
	return func(ctx context.Context) (string, error) {
		ip, err := next()
		if err != nil {
			return "", err
		}
		return get(client, ip+":8080")(ctx)
	}
}

func TestReplacingEveryMachineFailsNoRequest(t *testing.T) {
	suite.Full.Require(t)
	w := newSite(world.OnLoopback(t), world.Region{Name: "west", Replicas: 3}, world.Region{Name: "east"})
	east := w.Replica("east")
	group, svid := w.groupToken(loopback, 6), w.Path("svid")
	w.Replica("west").CLI("svid", "issue", "shop/frontend", "--out", svid).OK(w)
	var machines []*machine
	for range 5 {
		machines = append(machines, w.startServer(group, checkout))
		machines[len(machines)-1].AwaitOutput("msg=registered")
	}
	loads := map[string]*load.Load{}
	for name, c := range map[string]load.Call{
		"Envoy":                  w.throughEnvoy(w.Replica("west"), svid),
		"gRPC":                   w.throughGRPC(w.Replica("west"), svid),
		"gRPC in another region": w.throughGRPC(east, svid),
		"DNS in another region":  throughDNS(east),
	} {
		w.Await("the first answer through "+name, func() error {
			_, err := c(t.Context())
			return err
		})
		loads[name] = load.StartSerial(t, 10*time.Millisecond, c, c, c, c)
	}

	var replacements []*machine
	for _, old := range machines {
		replacement := w.startServer(group, checkout)
		replacement.AwaitOutput("msg=registered")
		replacements = append(replacements, replacement)
		old.Signal(syscall.SIGTERM)
		old.AwaitExit("signal: terminated")
	}
	for name, l := range loads {
		for _, m := range replacements {
			await.True(t, patience, "an answer from "+m.ip+" through "+name, func() bool {
				return slices.ContainsFunc(l.Outcomes(), func(o load.Outcome) bool { return o.Err == nil && o.Answer == m.ip })
			})
		}
	}
	for name, l := range loads {
		outcomes := l.Stop()
		failures := outcomes.Failures()
		t.Logf("%s: %d of %d requests failed", name, len(failures), len(outcomes))
		if len(failures) > 0 {
			t.Errorf("%s: the first failures: %v", name, failures[:min(5, len(failures))])
		}
	}
}
