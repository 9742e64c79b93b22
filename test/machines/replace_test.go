//go:build e2e

package machines

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/internal/xds/bootstrap"
	"github.com/federator/federator/internal/xds/inprocess"
)

const checkout = "shop/checkout"

// call makes one request, and returns the address of the machine that answered.
type call func(context.Context) (string, error)

// load is what some clients have seen.
type load struct {
	mu       sync.Mutex
	answers  map[string]int
	total    int
	failures []error
}

// startLoad calls from four goroutines until stop is called.
func startLoad(c call) (l *load, stop func()) {
	l = &load{answers: map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			for wait.For(ctx, 10*time.Millisecond) {
				l.note(c(context.WithoutCancel(ctx)))
			}
		})
	}
	return l, func() {
		cancel()
		running.Wait()
	}
}

func (l *load) note(ip string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total++
	if err != nil {
		l.failures = append(l.failures, fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err))
		return
	}
	l.answers[ip]++
}

func (l *load) reached(m *machine) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.answers[m.ip] == 0 {
		return fmt.Errorf("no answer from %s", m.ip)
	}
	return nil
}

func get(client *http.Client, address string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+address+"/", nil)
	if err != nil {
		return "", err
	}
	request.Host = "checkout.shop:8080"
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// throughEnvoy starts an Envoy that a replica configures.
func (w world) throughEnvoy(r *fleet.Replica, svid string) call {
	if xdsserver.Envoy() == "" {
		w.Fatal(xdsserver.NoEnvoy)
	}
	listen := w.fleet.Address() + ":15001"
	config := w.fleet.Write("envoy.yaml", r.CLI("xds", "bootstrap", "--envoy", "--svid", svid, "--listen", listen).OK(w).Out)
	w.start(w.fleet.Start, listen, exec.Command(xdsserver.Envoy(), append(bootstrap.EnvoyFlags(), "-c", config, "--concurrency", "1")...))
	client := &http.Client{Timeout: patience, Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	return func(context.Context) (string, error) { return get(client, listen) }
}

func (w world) throughGRPC(r *fleet.Replica, svid string) call {
	resolver, err := inprocess.Resolver([]byte(r.CLI("xds", "bootstrap", "--svid", svid).OK(w).Out))
	w.must(err)
	conn, err := grpc.NewClient("xds:///checkout.shop", grpc.WithResolvers(resolver), grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.must(err)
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
func throughDNS(r *fleet.Replica) call {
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
	return func(context.Context) (string, error) {
		ip, err := next()
		if err != nil {
			return "", err
		}
		return get(client, ip+":8080")
	}
}

func TestReplacingTwentyMachinesFailsNoRequest(t *testing.T) {
	w := newLongWorld(t)
	w.fleet.Grow(3, "west")
	w.fleet.Voters("west")
	east := w.fleet.Join(w.replica(), "east", "east-0")
	group, svid := w.groupToken(loopback, 21), w.path("svid")
	w.replica().CLI("svid", "issue", "shop/frontend", "--out", svid).OK(w)
	var machines []*machine
	for range 20 {
		machines = append(machines, w.startServer(group, checkout))
		machines[len(machines)-1].says("msg=registered")
	}
	loads := map[string]*load{}
	var stops []func()
	for name, c := range map[string]call{
		"Envoy":                  w.throughEnvoy(w.replica(), svid),
		"gRPC":                   w.throughGRPC(w.replica(), svid),
		"gRPC in another region": w.throughGRPC(east, svid),
		"DNS in another region":  throughDNS(east),
	} {
		w.until("the first answer through "+name, func() error {
			_, err := c(t.Context())
			return err
		})
		l, stop := startLoad(c)
		defer stop()
		loads[name], stops = l, append(stops, stop)
	}

	var replacements []*machine
	for _, old := range machines {
		replacement := w.startServer(group, checkout)
		replacement.says("msg=registered")
		replacements = append(replacements, replacement)
		old.signal(syscall.SIGTERM)
		old.ends("signal: terminated")
	}
	for name, l := range loads {
		for _, m := range replacements {
			w.until("requests through "+name, func() error { return l.reached(m) })
		}
	}
	for _, stop := range stops {
		stop()
	}
	for name, l := range loads {
		t.Logf("%s: %d of %d requests failed", name, len(l.failures), l.total)
		if len(l.failures) > 0 {
			t.Errorf("%s: the first failures: %v", name, l.failures[:min(5, len(l.failures))])
		}
	}
}
