package replica

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/nameserver"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

// Endpoints can be host names, which the replica resolves. They must fail over like addresses. While the resolver is down, the
// last known addresses must stay in use, even after a restart or when another replica takes over publishing.
func TestHostNameEndpointsFailOverAndSurviveResolverOutage(t *testing.T) {
	suite.Full.Require(t)
	resolver := nameserver.New(t)
	// The resolver of the process is replaced while no other test runs. No other test needs a name from DNS.
	net.DefaultResolver.Dial = resolver.Dial
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		resolver.Set("db.west.test. 1 CNAME primary.test.", "primary.test. 1 A 127.0.0.1", "db.east.test. 1 A 127.0.0.21",
			"cache.test. 1 A 127.0.0.31")

		primary, standby := must.Get(net.Listen("tcp", "127.0.0.1:0")), must.Get(net.Listen("tcp", "127.0.0.21:0"))
		defer primary.Close()
		defer standby.Close()
		services := func(host string, database net.Listener, more ...string) string {
			path := filepath.Join(t.TempDir(), "services.yaml")
			const text = "services:\n- {name: shop/db, ports: [{port: %d}], check: {tcp: {}, interval: 200ms}, endpoints: [{address: %s}]}\n%s\n"
			content := fmt.Appendf(nil, text, database.Addr().(*net.TCPAddr).Port, host, strings.Join(more, "\n"))
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		westFile, westPlace := services("db.west.test", primary), newPlace(t, "west", "a")
		westPlace.DNSAddress = freeAddress(t)
		must.Get(Init(InitOptions{Place: westPlace, TrustDomain: "test.example"}))
		west := start(t, westPlace, westFile)
		awaitAnswer := func(service, want string) {
			t.Helper()
			await.Until(t, 2*waitTimeout, "DNS to answer "+want+" for "+service, func() error {
				reply, err := mdns.Exchange(new(mdns.Msg).SetQuestion(service+".shop.svc.clusterset.local.", mdns.TypeA), westPlace.DNSAddress)
				if err == nil && (len(reply.Answer) != 1 || reply.Answer[0].(*mdns.A).A.String() != want) {
					err = fmt.Errorf("found %v", reply.Answer)
				}
				return err
			})
		}
		awaitAnswer("db", "127.0.0.1")

		// Applied services can have host names too. Only the name that does not resolve may cause a warning.
		apply := func() *kindspb.Change {
			const document = "services: [{name: shop/cache, ports: [{port: 6379}], endpoints: [{address: cache.test}, {address: missing.test}]}]"
			return must.Get(west.objects().Apply(t.Context(), requests.Services(document))).GetChanges()[0]
		}
		if warnings := apply().GetWarnings(); slices.ContainsFunc(warnings, func(w string) bool { return !strings.Contains(w, "missing.test") }) {
			t.Errorf("got the warnings %q", warnings)
		}
		awaitAnswer("cache", "127.0.0.31")
		west.awaitProblem(t, "host-name-unresolved", "missing.test", "no client is sent to it")
		east := west.admit(t, "east", "a", services("db.east.test", standby))

		// The database in west fails, so clients get the one in east.
		_ = primary.Close()
		awaitAnswer("db", "127.0.0.21")

		// The resolver fails, the database in west recovers, and west restarts with the stored addresses.
		resolver.Fail(mdns.TypeA, mdns.TypeAAAA)
		if err := west.stop(); err != nil {
			t.Fatal(err)
		}
		promoted := must.Get(net.Listen("tcp", primary.Addr().String()))
		defer promoted.Close()
		west = start(t, westPlace, westFile)
		west.awaitProblem(t, "host-name-unresolved", "db.west.test", "stay in use")
		awaitAnswer("db", "127.0.0.1")
		awaitAnswer("cache", "127.0.0.31")
		if action := apply().GetAction(); action != "unchanged" {
			t.Errorf("the same document has %s the service", action)
		}

		// The resolver recovers, with new addresses.
		resolver.Set("db.west.test. 1 A 127.0.0.12", "db.east.test. 1 A 127.0.0.21", "cache.test. 1 A 127.0.0.32")
		resolver.Fail() // no query type fails any more
		awaitAnswer("cache", "127.0.0.32")
		awaitAnswer("db", "127.0.0.21") // nothing listens at the new address
		hasAddress := func(a *agent, service, address string) bool {
			set := a.catalog.Set("west", catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: service}})
			return set != nil && len(set.Endpoints) == 1 && set.Endpoints[0].Address == netip.MustParseAddr(address)
		}
		await.True(t, waitTimeout, "the other region has the new address", func() bool { return hasAddress(east, "db", "127.0.0.12") })

		// When replica a stops, b or c publishes the services, without ever having resolved the names.
		// An extra service in its file shows when it has published.
		resolver.Fail(mdns.TypeA, mdns.TypeAAAA)
		nextFile := services("db.west.test", primary, "- {name: shop/next, ports: [{port: 80}], endpoints: [{address: 127.0.0.41}]}")
		next := west.admit(t, "west", "b", nextFile)
		west.admit(t, "west", "c", nextFile)
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, west) })
		if err := west.stop(); err != nil {
			t.Fatal(err)
		}
		await.True(t, longTimeout, "the next owner has published its file", func() bool { return hasAddress(next, "next", "127.0.0.41") })
		if !hasAddress(next, "db", "127.0.0.12") || !hasAddress(next, "cache", "127.0.0.32") {
			t.Error("a host name has lost its address with the health owner")
		}
	})
}
