package xdsserver

import (
	"bytes"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// listenerClient watches one listener, and reconnects as gRPC or Envoy does.
type listenerClient struct {
	*client
	hello request
	body  []byte
}

// changed reports whether the client is sent a different listener, which drains its connections.
func (l *listenerClient) changed(t *testing.T) bool {
	t.Helper()
	responses, err := l.due()
	if err != nil {
		t.Fatal(err)
	}
	before := l.body
	for _, r := range responses {
		if valid(t, r); r.kind == translate.LDS && len(r.resources) == 1 {
			l.body = r.resources[0].Body.GetValue()
			if l.delta {
				l.hello.versions = map[string]string{r.resources[0].Name: r.resources[0].Version}
			} else {
				l.hello.version = r.versionInfo()
			}
		}
	}
	return !bytes.Equal(before, l.body)
}

func (l *listenerClient) connectTo(t *testing.T, r *replica) {
	t.Helper()
	l.client = r.connect("a", l.hello.node.GetUserAgentName() == "envoy")
	requests := []request{l.hello}
	if l.delta {
		requests = append(requests, ask(translate.CDS), ask(translate.EDS, 0))
	}
	for _, say := range requests {
		if _, err := l.handle(say); err != nil {
			t.Fatal(err)
		}
	}
}

// drained acknowledges clusters and endpoints, for which a listener may wait.
func (l *listenerClient) drained(t *testing.T) bool {
	t.Helper()
	changed := l.changed(t)
	for _, k := range []translate.Kind{translate.CDS, translate.EDS} {
		if _, err := l.handle(ack(l.client, k)); err != nil {
			t.Fatal(err)
		}
	}
	return l.changed(t) || changed
}

func TestAListenerIsDrainedOnlyWhenAPeerIsRemovedOnAnyReplica(t *testing.T) {
	for name, tt := range map[string]struct {
		hello request
		allow func(r *replica, peers ...string)
	}{
		"the servers of a forwarded port": {
			request{node: envoyNode(`{"forward":{"127.0.0.1:2":"s00000.n"},"secrets":"/s"}`), url: translate.LDS.URL()},
			func(r *replica, peers ...string) { r.requireMTLS(peers...) },
		},
		"the callers of a gRPC server": {
			request{node: &corev3.Node{UserAgentName: "gRPC Java"}, url: translate.LDS.URL(), names: []string{"server/10.0.0.0:80"}},
			func(r *replica, peers ...string) {
				r.identities("shop/a")
				r.require("n/s00000", `{"callers":["`+strings.Join(peers, `","`)+`"]}`)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var r *replica
			l := &listenerClient{hello: tt.hello}
			for _, step := range []struct {
				what, peers        string
				reconnect, drained bool
			}{
				{"the first listener", "n/a", true, true},
				{"a peer is added", "n/a n/b", false, false},
				{"another replica", "n/a n/b", true, false},
				{"the added peer is removed", "n/a", false, true},
				{"another replica after a removal", "n/a", true, false},
				{"the peer is added again", "n/a n/b", false, false},
				{"a peer is removed while the client is disconnected", "n/b", true, true},
			} {
				if step.reconnect {
					r = newReplica(t, 1, 1)
				}
				if tt.allow(r, strings.Fields(step.peers)...); step.reconnect {
					l.connectTo(t, r)
				}
				if found := l.drained(t); found != step.drained {
					t.Fatalf("%s: expected drained to be %t, found %t", step.what, step.drained, found)
				}
			}
		})
	}
}

func TestAServerIsDrainedWhenItsOwnIdentityIsRemoved(t *testing.T) {
	for name, hello := range map[string]request{
		"gRPC":  {url: translate.LDS.URL(), names: []string{"server/10.0.0.0:80"}},
		"Envoy": {url: translate.LDS.URL(), node: envoyNode(`{"serve":{"10.0.0.0:80":"127.0.0.1:1"},"secrets":"/s"}`)},
	} {
		r, l := newReplica(t, 1, 1), &listenerClient{hello: hello}
		r.requireMTLS("shop/a", "shop/b")
		l.connectTo(t, r)
		l.drained(t)
		if r.identities("shop/a"); l.drained(t) {
			t.Errorf("%s: expected the removal of another identity to drain nothing", name)
		}
		if r.identities("shop/b"); !l.drained(t) {
			t.Errorf("%s: expected the removal of its identity to drain the server", name)
		}
	}
}

func TestRestoredTokensAreLimited(t *testing.T) {
	var version strings.Builder
	version.WriteString("7 a.b.c ..")
	for _, name := range names(2 * maxResumeTokens) {
		version.WriteString(" " + ir.Digest(name) + ".1." + ir.Digest())
	}
	for listeners, want := range map[int]int{3: 3, maxNames: maxResumeTokens} {
		all := revocations{}
		if all.restore([]string{version.String()}, listeners); len(all) != want {
			t.Errorf("expected %d of %d listeners, found %d", want, listeners, len(all))
		}
	}
}
