//go:build e2e

package sidecars

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/telemetry/tap"
)

func TestASidecarReportsEachRequestAndConnectionOnce(t *testing.T) {
	t.Parallel()
	w := newSite(t, "east")
	server, plain, remote := w.pod("shop/server"), w.pod("shop/plain"), w.podIn("east", "shop/web-east").inject()
	for _, p := range []*pod{server, plain, remote} {
		p.serveHTTP(80)
		p.serveLines(":25")
	}
	api, legacy := w.service("shop/api", "http", 80, server), w.service("shop/legacy", "http", 80, plain)
	mail, down, web := w.service("shop/mail", "smtp", 25, server), w.service("shop/down", "smtp", 26, plain), w.federate(remote)
	behind := w.service("shop/behind", "smtp", 27, server)
	server.inject()
	client := w.meshed("team/client")

	w.is("a Service with sidecars", client.get(api, "/"), "200 server")
	w.is("a Service without sidecars", client.get(legacy, "/"), "200 plain")
	w.is("a federated service", client.get(web, "/"), "200 web-east")
	w.is("a connection", client.connect(mail).state(), "open")
	w.is("a port without a program", client.connect(down).server, "closed")
	w.is("such a port behind a sidecar", client.connect(behind).server, "closed")
	w.is("a pod", client.get(server.port(80), "/"), "200 server")

	const from = "team/client in west: "
	w.Received.Await(t, "shop/down", from+"local shop/down in west-1 [connection-refused]: connections=1 failures=1")
	w.Received.Await(t, "shop/mail", from+"local shop/mail in west-1 encrypted: connections=1 sent=5 received=12 open")
	w.Received.Await(t, "shop/api", from+"local shop/api in west-1 encrypted: 2xx=1")
	w.Received.Await(t, "shop/legacy", from+"local shop/legacy in west-1 plaintext: 2xx=1")
	w.Received.Await(t, "shop/web", from+"federated shop/web in east-1 encrypted: 2xx=1")
	w.Received.Await(t, "shop/behind", from+"local shop/behind in west-1 [connection-refused]: connections=1 failures=1")
	if n := w.Received.Ignored(); n > 0 {
		t.Errorf("expected no ignored entries, found %d", n)
	}
}

func TestATapShowsARequestOnBothSides(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	client, server := w.meshed("team/client"), w.pod("shop/server")
	server.serveHTTP(80)
	web := w.service("shop/web", "http", 80, server)
	server.inject()
	onlyGET := access.Policy{Allow: []access.Rule{{Callers: []access.Caller{"team/client"}, Methods: []string{"GET"}}}}
	w.Object(catalog.KindAccessPolicy, "shop/web", onlyGET)

	var seen sync.Map
	ctx, stop := context.WithCancel(t.Context())
	var tapping sync.WaitGroup
	defer tapping.Wait()
	defer stop()
	tapping.Go(func() {
		watch := &tappb.WatchRequest{Service: "shop/web", Duration: durationpb.New(tap.MaxDuration), MaxRate: tap.MaxRate}
		_ = w.Taps.Watch(ctx, watch, func(response *tappb.WatchResponse) error { // it ends with the context
			for _, r := range response.GetRequests() {
				_, caller, _ := strings.Cut(r.GetCaller(), "/ns/")
				line := fmt.Sprintln(r.GetSide(), caller, r.GetMethod(), r.GetPath(), r.GetStatus(), "in", r.GetRegion(), r.GetDeniedBy())
				seen.Store(line, true)
			}
			return nil
		})
	})
	for _, want := range []string{
		"client team/sa/client GET /cart 200 in west \n",
		"server team/sa/client POST /cart 403 in west no allow rule matches, and accesspolicy/shop/web denies",
	} {
		w.Await("a tapped request", func() error {
			client.get(web, "/cart?secret")
			request(client.httpClient(false), http.MethodPost, web, "/cart")
			var lines []string
			for line := range seen.Range {
				if strings.HasPrefix(line.(string), want) {
					return nil
				}
				lines = append(lines, line.(string))
			}
			return fmt.Errorf("expected %q, found %q", want, lines)
		})
	}
}
