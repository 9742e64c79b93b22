//go:build e2e

package sidecars

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/test/internal/transparency"
	"github.com/federator/federator/test/support/suite"
)

// downloads are endless responses that their client does not read.
type downloads struct {
	w      *site
	client *http.Client
	url    string
	// sent counts the bytes that the server has written.
	sent atomic.Int64

	mu   sync.Mutex
	open []io.ReadCloser
}

// newDownloads serves port 80. It keeps the kernel's buffers small, which the test would otherwise fill with gigabytes.
func newDownloads(client, server *pod, at netip.AddrPort, http2 bool) *downloads {
	w := client.w
	for _, p := range []*pod{client, server} {
		p.Exec("sh", "-ec", "cd /proc/sys/net/ipv4; echo 4096 16384 131072 >tcp_wmem; echo 4096 131072 131072 >tcp_rmem").OK(w)
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	windows := &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10, MaxConcurrentStreams: 10_000}
	transport := &http.Transport{DialContext: client.DialContext, Protocols: protocols, HTTP2: windows}
	d := &downloads{w: w, client: &http.Client{Transport: transport}, url: fmt.Sprint("http://", at)}

	l, err := server.Listen("tcp", ":80")
	w.Must(err)
	chunk := make([]byte, 32<<10)
	web := &http.Server{Protocols: protocols, HTTP2: windows, Handler: http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		for {
			n, err := out.Write(chunk)
			d.sent.Add(int64(n))
			if err != nil {
				return
			}
		}
	})}
	go web.Serve(l)
	w.Cleanup(func() { _ = web.Close() })
	w.Cleanup(d.close)
	return d
}

// start opens one more download.
func (d *downloads) start() error {
	ctx, cancel := context.WithCancel(d.w.Context())
	defer time.AfterFunc(d.w.Patience, cancel).Stop()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, d.url, nil)
	response, err := d.client.Do(request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return errors.Join(errors.New(response.Status), response.Body.Close())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = append(d.open, response.Body)
	return nil
}

// startMany opens downloads until it has some number, or one fails. It returns when all buffers are full.
func (d *downloads) startMany(n int) error {
	d.w.Await("the first download", d.start)
	clients, failed := errgroup.WithContext(d.w.Context())
	clients.SetLimit(4)
	for i := 1; i < n && failed.Err() == nil; i++ {
		clients.Go(d.start)
	}
	err := clients.Wait()
	d.awaitFullBuffers()
	return err
}

func (d *downloads) awaitFullBuffers() {
	last, since := d.sent.Load(), time.Now()
	d.w.Await("the server to be blocked", func() error {
		if now := d.sent.Load(); now != last {
			last, since = now, time.Now()
		}
		if time.Since(since) < 500*time.Millisecond {
			return errors.New("it still writes")
		}
		return nil
	})
}

// brokenOfTen returns how many of ten downloads end within more data than all buffers on their way hold.
func (d *downloads) brokenOfTen() (n int) {
	for i := range 10 {
		if _, err := io.CopyN(io.Discard, d.open[i*len(d.open)/10], 2<<20); err != nil {
			n++
		}
	}
	return n
}

func (d *downloads) close() {
	for _, body := range d.open {
		_ = body.Close()
	}
	d.open = nil
}

func expectAlive(t *testing.T, pods ...*pod) {
	t.Helper()
	for _, p := range pods {
		if p.container != nil && p.container.OOMKilled() {
			t.Fatalf("the Envoy of %s was killed for lack of memory", p.spec.Name)
		}
	}
}

func TestSidecarsHoldAThousandSlowDownloadsByDefault(t *testing.T) {
	suite.Full.Require(t)
	const guaranteed, burstable = transparency.GuaranteedMemory, 2 * transparency.GuaranteedMemory
	for _, c := range []struct {
		path           transparency.Sidecars
		caller, server int64
	}{
		{transparency.Sidecars{Protocol: "tcp"}, guaranteed, guaranteed},
		{transparency.Sidecars{Protocol: "http"}, burstable, guaranteed},
		{transparency.Sidecars{Protocol: "http", Rules: true}, burstable, burstable},
	} {
		path := c.path
		t.Run(path.Path(transparency.Condition{}).Name, func(t *testing.T) {
			w := newSite(t)
			client, server := w.pod("shop/client"), w.pod("shop/server")
			client.limits.Memory, server.limits.Memory = c.caller, c.server
			d := newDownloads(client, server, w.service("shop/server", path.Protocol, 80, server), false)
			if path.Rules {
				w.Object(catalog.KindAccessPolicy, "shop/all", access.Policy{Deny: []access.Rule{{Methods: []string{"PURGE"}}}})
			}
			server.inject()
			client.inject()
			err := d.startMany(1000)
			expectAlive(t, client, server)
			if err != nil {
				t.Fatalf("after %d downloads: %v", len(d.open), err)
			}
			if n := d.brokenOfTen(); n > 0 {
				t.Errorf("%d of ten downloads are broken", n)
			}
		})
	}
}

// overload gives a caller's sidecar downloads until it refuses one, and checks that it survives and recovers. It returns
// how many of ten open downloads were broken meanwhile.
func overload(t *testing.T, protocol string, limit int64, fill func(*downloads) error) (broken int) {
	w := newSite(t)
	client, server := w.pod("shop/client"), w.pod("shop/server")
	client.limits.Memory = limit
	d := newDownloads(client, server, w.service("shop/server", protocol, 80, server), protocol == "http2")
	client.inject()
	refusal := fill(d)
	expectAlive(t, client)
	if refusal == nil {
		t.Fatal("expected a refusal")
	}
	w.Must(expect(client.get(fmt.Sprint("127.0.0.1:", sidecar.StatusPort), sidecar.ReadyPath), "200"))
	broken = d.brokenOfTen()
	d.close()
	w.Await("the sidecar to accept new work", d.start)
	expectAlive(t, client)
	return broken
}

func inABurst(d *downloads) error { return d.startMany(2000) }

func TestASidecarAtItsMemoryLimitRefusesNewConnectionsAndKeepsTheRest(t *testing.T) {
	t.Parallel()
	if n := overload(t, "tcp", 64<<20, inABurst); n > 0 {
		t.Errorf("%d of ten open downloads are broken", n)
	}
}

func TestASidecarAtItsMemoryLimitRefusesNewStreamsAndKeepsTheRest(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	oneByOne := func(d *downloads) (err error) {
		d.w.Await("the first download", d.start)
		for next := time.Tick(50 * time.Millisecond); err == nil && len(d.open) < 500; err = d.start() {
			<-next
			d.w.Await("the open streams to fill their windows", func() error {
				if sent := d.sent.Load(); sent < int64(len(d.open))<<20 {
					return fmt.Errorf("the server has sent %d bytes on %d streams", sent, len(d.open))
				}
				return nil
			})
		}
		return err
	}
	if n := overload(t, "http2", 128<<20, oneByOne); n > 0 {
		t.Errorf("%d of ten open downloads are broken", n)
	}
}

// These streams fill their buffers only after they were admitted, so Envoy has to reset some.
func TestABurstOfSlowStreamsDoesNotKillASidecar(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	overload(t, "http2", 80<<20, inABurst)
}

// A gateway holds tens of megabytes for each of these.
func TestSlowDownloadsDoNotKillAGateway(t *testing.T) {
	suite.Full.Require(t)
	n := newNetworks(t)
	client, server := n.west.pod("shop/client"), n.east.pod("shop/server")
	n.export(server, "tcp", []string{"server"}, []uint16{80})
	d := newDownloads(client, server, netip.AddrPortFrom(n.west.gateway.IP(), catalog.FirstLanePort), false)
	refusal := d.startMany(200)
	expectAlive(t, n.west.gateway, n.east.gateway)
	if refusal == nil {
		t.Fatal("expected a refusal")
	}
	d.close()
	n.west.Await("the gateway to accept new work", d.start)
}
