package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/mesh/plaintext"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// socketClient reads an agent's live views and applies objects over its Unix socket, as the web page and the command line do.
type socketClient struct {
	t    *testbed
	conn *grpc.ClientConn
	livepb.LiveClient
}

func newSocketClient(t *testbed, a *agent) socketClient {
	conn := a.localConn(t)
	return socketClient{t, conn, livepb.NewLiveClient(conn)}
}

// firstMessage returns the first message of a stream.
func firstMessage[Request, View any](
	client socketClient, watch func(context.Context, *Request, ...grpc.CallOption) (grpc.ServerStreamingClient[View], error), r *Request,
) *View {
	client.t.Helper()
	ctx, cancel := context.WithCancel(client.t.Context())
	defer cancel()
	return must.Get(must.Get(watch(ctx, r)).Recv())
}

func (client socketClient) apply(documents string) {
	client.t.Helper()
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("objects.yaml", []byte(documents), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	if len(l.Errors) > 0 {
		client.t.Fatal(l.Errors)
	}
	request := &kindspb.ChangeRequest{Force: true}
	for _, o := range l.Objects {
		request.Objects = append(request.Objects, &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Spec: o.Spec})
	}
	await.Until(client.t, 2*waitTimeout, "the objects to be applied", func() error {
		_, err := kindspb.NewObjectsClient(client.conn).Apply(client.t.Context(), request)
		return err
	})
}

func (client socketClient) checkout() *livepb.Service {
	return firstMessage(client, client.WatchService, &livepb.ServiceRequest{Resolve: &pb.ResolveRequest{Service: "shop/checkout"}})
}

// awaitHealth waits until every view shows this health level for the federation and for shop/checkout. It calls Check last, so
// that the other views cannot rely on its result.
func (client socketClient) awaitHealth(want string) {
	client.t.Helper()
	agent, ctx := pb.NewOperatorClient(client.conn), client.t.Context()
	await.Until(client.t, 2*waitTimeout, "every view to say "+want, func() error {
		nodes := firstMessage(client, client.WatchHealth, &livepb.HealthRequest{Services: []string{"shop/checkout"}})
		overview := firstMessage(client, client.WatchOverview, &livepb.OverviewRequest{})
		levels := []string{
			must.Get(agent.Status(ctx, &pb.StatusRequest{})).GetHealth(),
			overview.GetHealth().GetLevel(),
			firstMessage(client, client.WatchProblems, &livepb.ProblemsRequest{}).GetHealth().GetLevel(),
			client.checkout().GetSummary().GetHealth().GetLevel(),
			nodes.GetServices()["shop/checkout"].GetHealth().GetLevel(),
		}
		for _, row := range firstMessage(client, client.WatchServices, &livepb.ServicesRequest{}).GetServices() {
			levels = append(levels, row.GetHealth().GetLevel())
		}
		const views = 6 // the five above, and the only row in the list of services
		if slices.Equal(levels, slices.Repeat([]string{want}, views)) {
			levels = []string{must.Get(agent.Check(ctx, &pb.CheckRequest{})).GetHealth()}
		}
		if !slices.Equal(levels, []string{want}) {
			return fmt.Errorf("found %q: %v", levels, overview.GetHealth())
		}
		return nil
	})
}

func routeTo(backend string) string {
	return `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: canary, namespace: shop}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: checkout}]
  rules: [{backendRefs: [{name: ` + backend + `, port: 80}]}]
`
}

// status, check and the views of the web page must all show the same health. The test reads them on replica b, which must also
// show what clients have reported to replica a.
func TestHealthAgreesAcrossViews(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		services := writeServices(t, "127.0.0.11")
		a := startFirstReplica(t, "us-west", "a", services)
		b := a.admit(t, "us-west", "b", services)
		a.admit(t, "us-west", "c", services)
		client := newSocketClient(t, b)
		client.awaitHealth("healthy")

		// A route to a misspelled backend makes the service unhealthy.
		client.apply(routeTo("chekout"))
		client.awaitHealth("unhealthy")
		// During an election, the missing leader comes first.
		await.Until(t, 2*waitTimeout, "the route to be the first reason and the first problem", func() error {
			overview := firstMessage(client, client.WatchOverview, &livepb.OverviewRequest{})
			reason := overview.GetHealth().GetReasons()[0]
			if reason.GetCode() != "route-without-backend" || reason.GetService() != "shop/checkout" ||
				overview.GetServicesByLevel()["unhealthy"] != 1 {
				return fmt.Errorf("found %v and %v", reason, overview.GetServicesByLevel())
			}
			commands := firstMessage(client, client.WatchProblems, &livepb.ProblemsRequest{}).GetProblems()[0].GetCommands()
			if len(commands) != 1 || commands[0].GetLine() != "federator get httproute shop/canary -o yaml" {
				return fmt.Errorf("found the commands %v", commands)
			}
			return nil
		})
		client.apply(routeTo("checkout"))
		client.awaitHealth("healthy")

		// A client reports that 10 of its 100 plaintext calls failed. That is far from a total failure, so the service is only degraded.
		checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
		row := signals.Row{
			Key: signals.Key{
				Service: checkout, Version: checkout, Kind: signals.Federated, Protocol: signals.HTTP, Encryption: signals.Plaintext,
			},
			Counts: signals.Counts{Status2xx: 90, Status5xx: 10, Errors: 10},
		}
		await.Until(t, 2*waitTimeout, "failing calls in plaintext to be shown", func() error {
			a.load.ReceiveGolden(signals.Report{
				Caller:       "spiffe://test.example/ns/shop/sa/web",
				ClientRegion: "us-west",
				Rows:         []signals.Row{row},
			})
			summary, calls := client.checkout().GetSummary(), firstMessage(client, client.WatchCoverage, &livepb.CoverageRequest{}).GetPlaintext()
			errorRate := fmt.Sprintf("%.1f", summary.GetTraffic().GetErrorRate())
			if summary.GetHealth().GetLevel() != "degraded" || errorRate != "0.1" {
				return fmt.Errorf("want a degraded service with an error rate of 0.1, found %v", summary)
			}
			if len(calls) != 1 || calls[0].GetCaller() != "shop/web" {
				return fmt.Errorf("want plaintext calls only from shop/web, found %v", calls)
			}
			return nil
		})

		// Replica a learns of a plaintext caller that has no identity, only an address.
		a.xds.Plaintext.Record(checkout, plaintext.Caller{
			Source: plaintext.Source{Address: netip.MustParseAddr("127.0.0.99")}, Port: 80, LastSeen: time.Now(), SentData: true,
		})
		await.Until(t, 2*waitTimeout, "a caller that another replica knows to be shown", func() error {
			coverage := firstMessage(client, client.WatchCoverage, &livepb.CoverageRequest{})
			if callers := coverage.GetCallers(); len(callers) != 1 || callers[0].GetCaller() != "127.0.0.99" || coverage.GetTotalServices() != 1 {
				return fmt.Errorf("found %v", coverage)
			}
			return nil
		})
	})
}

const objectsWithSecrets = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: outside, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  hostnames: [shop.example.com]
  rules:
    - matches: [{headers: [{name: x-a, value: s3cret}]}]
      backendRefs: [{name: chekout, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: inside, namespace: shop}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: checkout}]
  rules:
    - matches: [{headers: [{name: x-b, type: RegularExpression, value: s3cret.*}], queryParams: [{name: key, value: s3cret}]}]
      filters:
        - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: authorization, value: s3cret}]}}
        - {type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: x-c, value: s3cret}]}}
      backendRefs:
        - name: checkout
          port: 80
          filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-d, value: s3cret}]}}]
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: limits, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: checkout}]
  rateLimits: [{requests: 1000000, unit: Second, header: {name: x-e, value: s3cret}}]
---
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {name: no-admin, namespace: shop}
spec:
  deny: [{paths: [/admin/*]}]
---
apiVersion: federator.dev/v1alpha1
kind: ExternalService
metadata: {name: payments, namespace: shop}
spec: {hosts: [api.payments.example], ports: [{port: 443, protocol: TLS}]}
---
apiVersion: federator.dev/v1alpha1
kind: Maintenance
metadata: {name: kernel}
spec: {endpoint: 127.0.0.11, reason: a new kernel}
`

// Every header and query value in objectsWithSecrets is "s3cret". Each view of the web page must show its objects, with
// "(hidden)" in place of those values. The catalog must keep the real values.
func TestViewsHideHeaderValues(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		client := newSocketClient(t, a)
		client.apply(objectsWithSecrets)
		// These automatic audit entries are newer than the operator's change, for the check of the audit view below.
		for range 5 {
			must.Get(a.region.Propose(t.Context(), a.region.Meta(), &state.Audit{Action: "routine", Target: "x"}))
		}
		// awaitView waits until the JSON of a view has all wanted substrings, and fails if it ever has the secret.
		awaitView := func(view func() proto.Message, wanted ...string) {
			t.Helper()
			await.Until(t, 2*waitTimeout, fmt.Sprintf("a view with %q", wanted), func() error {
				var compact bytes.Buffer // protojson varies its spacing on purpose
				if err := json.Compact(&compact, must.Get(protojson.Marshal(view()))); err != nil {
					t.Fatal(err)
				}
				text := compact.String()
				if strings.Contains(text, "s3cret") {
					t.Fatalf("a value has left the replica: %s", text)
				}
				if i := slices.IndexFunc(wanted, func(w string) bool { return !strings.Contains(text, w) }); i >= 0 {
					return fmt.Errorf("%s is missing in %s", wanted[i], text)
				}
				return nil
			})
		}
		// shop/checkout has the route "inside" with matches and header filters, a rate limit of 1000000 with a header, a policy that denies
		// /admin/*, and its only endpoint in the maintenance "kernel".
		awaitView(func() proto.Message { return client.checkout() },
			"header x-b matches (hidden)", "query parameter key is (hidden)", "header authorization: (hidden)", "x-c: (hidden)", "x-d: (hidden)",
			`"[0].header.value","value":"(hidden)"`, `"value":"1000000"`, `"action":"deny","paths":["/admin/*"]`,
			"checkout.shop.svc.clusterset.local", "checkout.shop.svc.us-west.region.clusterset.local", `"inMaintenance":1`)
		// The Gateway is unhealthy, because the backend of its route is misspelled.
		awaitView(func() proto.Message { return firstMessage(client, client.WatchIngress, &livepb.IngressRequest{}) },
			`"name":"shop/edge","health":{"level":"unhealthy"`, `"host is shop.example.com","header x-a is (hidden)"`,
			`"problems":[{"problem":{"severity":"error","code":"ingress-without-backend"`)
		// No client has called the ExternalService, so its health is unknown.
		awaitView(func() proto.Message { return firstMessage(client, client.WatchExternal, &livepb.ExternalRequest{}) },
			`"name":"shop/payments","health":{"level":"unknown"`, "443 TLS")
		awaitView(func() proto.Message {
			return firstMessage(client, client.WatchMaintenance, &livepb.MaintenanceRequest{})
		},
			"a new kernel", `"endpoints":1,"services":["shop/checkout"]`)
		awaitView(func() proto.Message { return firstMessage(client, client.WatchProblems, &livepb.ProblemsRequest{}) },
			`[{"line":"federator get maintenance kernel"},{"line":"federator delete maintenance kernel","destructive":true}]`)
		awaitView(func() proto.Message {
			return firstMessage(client, client.WatchOverview, &livepb.OverviewRequest{})
		}, `"maintenanceEntries":1`)
		awaitView(func() proto.Message { return firstMessage(client, client.WatchAudit, &livepb.AuditRequest{}) },
			"httproute/shop/inside", "trafficpolicy/shop/limits")

		audit := firstMessage(client, client.WatchAudit, &livepb.AuditRequest{Limit: 1})
		if people := audit.GetByPeople(); len(people) != 1 || !strings.HasPrefix(people[0].GetActor(), fmt.Sprint("uid:", os.Getuid())) {
			t.Errorf("expected the operator's change although automatic ones are newer, found %v", audit)
		}
		if automatic := audit.GetAutomatic(); len(automatic) != 1 || !automatic[0].GetAutomatic() {
			t.Errorf("expected an automatic change, found %v", audit)
		}
		rule := a.catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"}).Traffic.Rules[0]
		if rule.Match.Query[0].Value != "s3cret" {
			t.Errorf("hiding has changed the catalog: %+v", rule)
		}
	})
}
