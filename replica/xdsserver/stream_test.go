package xdsserver

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/testcatalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// replica is a server whose turns a test takes itself, with the services n/s00000 and on.
type replica struct {
	*Server
	t     testing.TB
	watch *catalog.Watch
}

func newReplica(t testing.TB, services, endpoints int) *replica {
	c := testcatalog.Region(t, services, endpoints)
	r := &replica{t: t, watch: c.Watch(), Server: New(Config{
		Self: catalog.Replica{Name: "a", Region: "r", Cluster: "c"}, TrustDomain: trustDomain, Zone: "clusterset.local",
		Catalog: c, Log: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry(),
	})}
	r.take(r.watch.Take())
	return r
}

func (r *replica) apply(d catalog.Delta) {
	d.Region, d.Version = "r", r.Catalog.Version("r")
	d.Version.Seq++
	if err := r.Catalog.Apply(d, time.Now()); err != nil {
		r.t.Fatal(err)
	}
	r.take(r.watch.Take())
}

func (r *replica) put(record catalog.Record) {
	r.apply(catalog.Delta{Upserts: []catalog.Record{record}})
}

// set returns a copy of the set of a service.
func (r *replica) set(n int) *catalog.EndpointSet {
	return new(*r.Catalog.Service(catalog.ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", n)}).Backends[0].Set)
}

// shrink takes an endpoint from a service.
func (r *replica) shrink(n int) {
	set := r.set(n)
	set.Endpoints = set.Endpoints[1:]
	r.put(catalog.Record{Set: set})
}

// conn is that of a workload at 192.0.2.1, on which nothing is sent.
type conn struct {
	net.Conn
	account string
	closed  chan struct{}
}

func (c conn) Peer() (identity.ID, bool) {
	return identity.WorkloadID(trustDomain, "shop", c.account), true
}

func (c conn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

func (c conn) Close() error { close(c.closed); return nil }

func (r *replica) connect(account string, delta bool) *client {
	c, err := r.admit(conn{account: account}, delta)
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

func envoyNode(metadata string) *corev3.Node {
	value := &structpb.Value{}
	if value.UnmarshalJSON([]byte(metadata)) != nil {
		return nil
	}
	fields := map[string]*structpb.Value{ir.MetadataKey: value, ir.BootstrapMetadataKey: structpb.NewNumberValue(ir.BootstrapVersion)}
	return &corev3.Node{UserAgentName: "envoy", Metadata: &structpb.Struct{Fields: fields}}
}

const everyService = `{"listen":"127.0.0.1:1","secrets":"/s"}`

// stream runs a stream whose client repeats a request so often, and then waits.
func (r *replica) stream(ctx context.Context, on conn, times int, say request, send func(response) error) error {
	ctx, cancel := context.WithCancel(peer.NewContext(ctx, &peer.Peer{AuthInfo: authInfo{conn: on}}))
	defer cancel()
	return r.serve(ctx, false, func() (request, error) {
		if times--; times < 0 {
			return request{}, io.EOF
		}
		return say, nil
	}, send)
}

func TestAClientThatNeverReadsIsDroppedAndHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newReplica(t, 1, 3), time.Now()
		deaf, ask := conn{closed: make(chan struct{})}, request{url: translate.EDS.URL(), names: []string{"s00000.n:80"}}
		go r.stream(t.Context(), deaf, 1, ask, func(response) error { <-deaf.closed; return net.ErrClosed })
		synctest.Wait()
		other := r.connect("other", false)
		r.expect(other, "EDS 0", ask)
		r.shrink(0)
		r.expect(other, "EDS 0")
		if len(r.Clients()) != 2 || time.Since(began) > 0 {
			t.Errorf("expected both to be listed at once, found %v after %s", r.Clients(), time.Since(began))
		}
		<-deaf.closed
		synctest.Wait()
		if len(r.Clients()) != 1 || time.Since(began) != sendTimeout {
			t.Errorf("expected it to be gone after %s, found %v after %s", sendTimeout, r.Clients(), time.Since(began))
		}
	})
}

func TestAFloodOfRequestsWaitsAndOneOfStreamsIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newReplica(t, 1, 1), time.Now()
		read := func(response) error { return nil }
		if err := r.stream(t.Context(), conn{}, requestBurst+10*requestRate, request{url: "unknown"}, read); err != nil || time.Since(began).Round(time.Second) != 10*time.Second {
			t.Errorf("expected the requests to take 10s, found %s, %v", time.Since(began), err)
		}
		streams := 0
		for streams <= streamBurst && r.stream(t.Context(), conn{}, 0, request{}, read) == nil {
			streams++
		}
		if streams != streamBurst {
			t.Errorf("expected %d streams at once, found %d", streamBurst, streams)
		}
	})
}

func names(n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprintf("s%05d.n:80", i))
	}
	return out
}

func TestRequestsOutOfBoundsEndTheirStreamOnly(t *testing.T) {
	r := newReplica(t, 1, 1)
	if err := r.quota.take("spiffe://acme.example/ns/shop/sa/greedy", identityQuota-1000); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		say  request
		code codes.Code
		want string
	}{
		{request{names: make([]string, maxNames+1)}, codes.ResourceExhausted, "at most 50000 names"},
		{request{names: []string{strings.Repeat("x", ir.MaxName+1)}}, codes.InvalidArgument, "at most 512 bytes"},
		{request{versions: map[string]string{"x": strings.Repeat("x", ir.MaxName+1)}}, codes.InvalidArgument, "at most 512 bytes"},
		{request{names: names(1000)}, codes.ResourceExhausted, "sa/greedy may watch"},
		{request{node: envoyNode(`{"secrets":"relative"}`)}, codes.InvalidArgument, "absolute path"},
		{request{node: envoyNode(`{"listen":"0.0.0.0:1","forward":{"127.0.0.1:1":"a.b"}}`)}, codes.InvalidArgument, "given twice"},
	} {
		tt.say.url = translate.EDS.URL()
		_, err := r.connect("greedy", true).handle(tt.say)
		if status.Code(err) != tt.code || !strings.Contains(err.Error(), tt.want) || len(r.cache.entries) > 0 {
			t.Errorf("expected %s with %q and nothing kept, found %v and %d entries", tt.code, tt.want, err, len(r.cache.entries))
		}
	}
	if _, err := r.connect("other", true).handle(request{url: translate.EDS.URL(), names: names(1000)}); err != nil {
		t.Errorf("expected another identity to have its own quota, found %v", err)
	}
}

// Each line of the script is a request: a digit for its kind, names, and after a | those dropped.
func FuzzAnyClientGetsValidResourcesAndLeavesNothingBehind(f *testing.F) {
	f.Add("", "2 s00000.n server/[::]:80 server/:1\n0 s00000.n:80\n1 s00000.n:80\n3 server/x:1\n1", false)
	f.Add(`{"listen":"127.0.0.1:1","forward":{"[::1]:2":"s00000.n"},"serve":{"0.0.0.0:3":"127.0.0.1:4"}}`, "0\n2 *\n3 services\n0 a|*", true)
	f.Fuzz(func(t *testing.T, metadata, script string, delta bool) {
		if !utf8.ValidString(script) || len(script) > 1000 { // protobuf refuses the first
			return
		}
		r := newReplica(t, 1, 1)
		c := r.connect("any", delta)
		for line := range strings.Lines(script) {
			first, size := utf8.DecodeRuneInString(line)
			added, dropped, _ := strings.Cut(line[size:], "|")
			_, refused := c.handle(request{node: envoyNode(metadata), url: (translate.Kind(first) % translate.Kinds).URL(), nonce: 1, reason: dropped, names: strings.Fields(added), dropped: strings.Fields(dropped)})
			responses, err := c.due()
			if cmp.Or(refused, err) != nil {
				break
			}
			for _, response := range responses {
				valid(t, response)
			}
			c.describe()
		}
		r.removeClient(c)
		if n := len(r.cache.entries) + len(r.cache.byTopic) + len(r.quota.by) + r.quota.total; n != 0 {
			t.Errorf("expected nothing to be left, found %v and %v", r.cache.entries, r.quota.by)
		}
	})
}

// valid applies the rules that Envoy's definitions come with.
func valid(t testing.TB, r response) {
	for _, one := range r.resources {
		m, err := one.Body.UnmarshalNew()
		if err == nil {
			err = m.(interface{ Validate() error }).Validate()
		}
		if err != nil || one.Body.GetTypeUrl() != r.url() {
			t.Errorf("%s %q: found a %s, %v", r.kind, one.Name, one.Body.GetTypeUrl(), err)
		}
	}
}

const trustDomain = "acme.example"
