package federation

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

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/sidecar/plaintext"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/internal/wiring/builtin"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// viewer reads the views of an agent over its socket, as the web page and the command line do.
type viewer struct {
	t    *testing.T
	conn *grpc.ClientConn
	livepb.LiveClient
}

func newViewer(t *testing.T, a *agent) viewer {
	conn := got(rpc.LocalClient(a.cfg.Listen.Socket))(t)
	t.Cleanup(func() { _ = conn.Close() })
	return viewer{t, conn, livepb.NewLiveClient(conn)}
}

// firstMessage returns the first message of a stream.
func firstMessage[Request, View any](
	v viewer, watch func(context.Context, *Request, ...grpc.CallOption) (grpc.ServerStreamingClient[View], error), r *Request,
) *View {
	v.t.Helper()
	ctx, cancel := context.WithCancel(v.t.Context())
	defer cancel()
	return got(got(watch(ctx, r))(v.t).Recv())(v.t)
}

func (v viewer) apply(documents string) {
	v.t.Helper()
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("objects.yaml", []byte(documents), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	if len(l.Mistakes) > 0 {
		v.t.Fatal(l.Mistakes)
	}
	request := &kindspb.ChangeRequest{Force: true}
	for _, o := range l.Objects {
		request.Objects = append(request.Objects, &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Spec: o.Spec})
	}
	await.Until(v.t, 2*patience, "the objects to be applied", func() error {
		_, err := kindspb.NewObjectsClient(v.conn).Apply(v.t.Context(), request)
		return err
	})
}

func (v viewer) checkout() *livepb.Service {
	return firstMessage(v, v.WatchService, &livepb.ServiceRequest{Resolve: &pb.ResolveRequest{Service: "shop/checkout"}})
}

// agree waits until every view gives the federation and shop/checkout this level. check comes last, so that the other
// views must have found out by themselves.
func (v viewer) agree(want string) {
	v.t.Helper()
	agent, ctx := pb.NewOperatorClient(v.conn), v.t.Context()
	await.Until(v.t, 2*patience, "every view to say "+want, func() error {
		nodes := firstMessage(v, v.WatchHealth, &livepb.HealthRequest{Services: []string{"shop/checkout"}})
		overview := firstMessage(v, v.WatchOverview, &livepb.OverviewRequest{})
		levels := []string{
			got(agent.Status(ctx, &pb.StatusRequest{}))(v.t).GetHealth(),
			overview.GetHealth().GetLevel(),
			firstMessage(v, v.WatchProblems, &livepb.ProblemsRequest{}).GetHealth().GetLevel(),
			v.checkout().GetSummary().GetHealth().GetLevel(),
			nodes.GetServices()["shop/checkout"].GetHealth().GetLevel(),
		}
		for _, row := range firstMessage(v, v.WatchServices, &livepb.ServicesRequest{}).GetServices() {
			levels = append(levels, row.GetHealth().GetLevel())
		}
		if slices.Equal(levels, slices.Repeat([]string{want}, 6)) {
			levels = []string{got(agent.Check(ctx, &pb.CheckRequest{}))(v.t).GetHealth()}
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

func TestHealthAgreesAcrossViews(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	services := writeServices(t, "127.0.0.11")
	a := startFirstReplica(t, "us-west", "a", services)
	b := a.admit(t, "us-west", "b", services)
	a.admit(t, "us-west", "c", services)
	v := newViewer(t, b)
	v.agree("healthy")

	v.apply(routeTo("chekout"))
	v.agree("unhealthy")
	// During an election, the missing leader comes first.
	await.Until(t, 2*patience, "the route to be the first reason and the first problem", func() error {
		overview := firstMessage(v, v.WatchOverview, &livepb.OverviewRequest{})
		reason := overview.GetHealth().GetReasons()[0]
		if reason.GetCode() != "route-without-backend" || reason.GetService() != "shop/checkout" || overview.GetServicesByLevel()["unhealthy"] != 1 {
			return fmt.Errorf("found %v and %v", reason, overview.GetServicesByLevel())
		}
		commands := firstMessage(v, v.WatchProblems, &livepb.ProblemsRequest{}).GetProblems()[0].GetCommands()
		if len(commands) != 1 || commands[0].GetLine() != "federator get httproute shop/canary -o yaml" {
			return fmt.Errorf("found the commands %v", commands)
		}
		return nil
	})
	v.apply(routeTo("checkout"))
	v.agree("healthy")

	checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	row := signals.Row{
		Key: signals.Key{
			Service: checkout, Version: checkout, Kind: signals.Federated, Protocol: signals.HTTP, Encryption: signals.Plaintext,
		},
		Counts: signals.Counts{Status2xx: 90, Status5xx: 10, Errors: 10},
	}
	await.Until(t, 2*patience, "failing calls in plaintext to be shown", func() error {
		a.load.ReceiveGolden(signals.Report{Caller: "spiffe://test.example/ns/shop/sa/web", ClientRegion: "us-west", Rows: []signals.Row{row}})
		summary, calls := v.checkout().GetSummary(), firstMessage(v, v.WatchCoverage, &livepb.CoverageRequest{}).GetPlaintext()
		found := fmt.Sprintf("%s %.1f", summary.GetHealth().GetLevel(), summary.GetTraffic().GetErrorRate())
		if found != "degraded 0.1" || len(calls) != 1 || calls[0].GetCaller() != "shop/web" {
			return fmt.Errorf("found %v and %v", summary, calls)
		}
		return nil
	})

	a.xds.Plaintext.Record(checkout, plaintext.Caller{
		Source: plaintext.Source{Address: netip.MustParseAddr("127.0.0.99")}, Port: 80, LastSeen: time.Now(), SentData: true,
	})
	await.Until(t, 2*patience, "a caller that another replica knows to be shown", func() error {
		coverage := firstMessage(v, v.WatchCoverage, &livepb.CoverageRequest{})
		if callers := coverage.GetCallers(); len(callers) != 1 || callers[0].GetCaller() != "127.0.0.99" || coverage.GetTotalServices() != 1 {
			return fmt.Errorf("found %v", coverage)
		}
		return nil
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

func TestViewsHideHeaderValues(t *testing.T) {
	t.Parallel()
	a := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
	v := newViewer(t, a)
	v.apply(objectsWithSecrets)
	for range 5 {
		got(a.region.Propose(t.Context(), a.region.Meta(), &state.Audit{Action: "routine", Target: "x"}))(t)
	}
	shows := func(view func() proto.Message, wanted ...string) {
		t.Helper()
		await.Until(t, 2*patience, fmt.Sprintf("a view with %q", wanted), func() error {
			var compact bytes.Buffer // protojson varies its spacing on purpose
			if err := json.Compact(&compact, got(protojson.Marshal(view()))(t)); err != nil {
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
	shows(func() proto.Message { return v.checkout() },
		"header x-b matches (hidden)", "query parameter key is (hidden)", "header authorization: (hidden)", "x-c: (hidden)", "x-d: (hidden)",
		`"[0].header.value","value":"(hidden)"`, `"value":"1000000"`, `"action":"deny","paths":["/admin/*"]`,
		"checkout.shop.svc.clusterset.local", "checkout.shop.svc.us-west.region.clusterset.local", `"inMaintenance":1`)
	shows(func() proto.Message { return firstMessage(v, v.WatchIngress, &livepb.IngressRequest{}) },
		`"name":"shop/edge","health":{"level":"unhealthy"`, `"host is shop.example.com","header x-a is (hidden)"`,
		`"problems":[{"problem":{"severity":"error","code":"ingress-without-backend"`)
	shows(func() proto.Message { return firstMessage(v, v.WatchExternal, &livepb.ExternalRequest{}) },
		`"name":"shop/payments","health":{"level":"unknown"`, "443 TLS")
	shows(func() proto.Message { return firstMessage(v, v.WatchMaintenance, &livepb.MaintenanceRequest{}) },
		"a new kernel", `"endpoints":1,"services":["shop/checkout"]`)
	shows(func() proto.Message { return firstMessage(v, v.WatchProblems, &livepb.ProblemsRequest{}) },
		`[{"line":"federator get maintenance kernel"},{"line":"federator delete maintenance kernel","destructive":true}]`)
	shows(func() proto.Message { return firstMessage(v, v.WatchOverview, &livepb.OverviewRequest{}) }, `"maintenanceEntries":1`)
	shows(func() proto.Message { return firstMessage(v, v.WatchAudit, &livepb.AuditRequest{}) }, "httproute/shop/inside", "trafficpolicy/shop/limits")

	audit := firstMessage(v, v.WatchAudit, &livepb.AuditRequest{Limit: 1})
	if people := audit.GetByPeople(); len(people) != 1 || !strings.HasPrefix(people[0].GetActor(), fmt.Sprint("uid:", os.Getuid())) {
		t.Errorf("expected the operator's change although automatic ones are newer, found %v", audit)
	}
	if automatic := audit.GetAutomatic(); len(automatic) != 1 || !automatic[0].GetAutomatic() {
		t.Errorf("expected an automatic change, found %v", audit)
	}
	if rule := a.catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"}).Traffic.Rules[0]; rule.Match.Query[0].Value != "s3cret" {
		t.Errorf("hiding has changed the catalog: %+v", rule)
	}
}
