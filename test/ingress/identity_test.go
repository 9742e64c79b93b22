//go:build e2e

package ingress

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	xds "github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// askForKeyPair connects as a workload, claims to be an Envoy of a Gateway unless that is empty, and returns the
// secrets that it gets before its listeners.
func askForKeyPair(t *testing.T, r *ingresstest.Replica, workload, gateway, secret string) (names []string, err error) {
	t.Helper()
	secure := credentials.NewTLS(xdsserver.Showing(r.SVID(workload, time.Now())))
	conn, err := grpc.NewClient(r.Address, grpc.WithTransportCredentials(secure), grpc.WithNoProxy())
	must.OK(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	must.OK(t, err)
	node := &corev3.Node{}
	if gateway != "" {
		claim := map[string]any{
			"gateway": gateway, "listen": []string{"::"}, "address": "127.0.0.1", "statusPort": 1, "secrets": "/s", "cpu": ir.LongQueuesCPU,
		}
		text, _ := json.Marshal(map[string]any{"metadata": map[string]any{ingress.MetadataKey: claim}})
		must.OK(t, protojson.Unmarshal(text, node))
	}
	node.UserAgentName = "envoy"
	_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{Node: node, TypeUrl: translate.SDS.URL(), ResourceNamesSubscribe: []string{secret, "*"}})
	_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: translate.LDS.URL()})
	for {
		response, err := stream.Recv()
		if err != nil || response.GetTypeUrl() == translate.LDS.URL() {
			return names, err
		}
		for _, resource := range response.GetResources() {
			names = append(names, resource.GetName())
		}
	}
}

func TestOnlyTheGatewaysIdentityGetsItsKeys(t *testing.T) {
	t.Parallel()
	const own, others = "keypair/shop/site", "keypair/shop/second"
	newReplica := func(option func(*xds.Config)) *ingresstest.Replica {
		r, ca := ingresstest.NewReplica(t, option), ingresstest.NewAuthority(t)
		r.CreateSecret("shop/site", ca.Issue("site", "a.test"))
		r.CreateSecret("shop/second", ca.Issue("second", "b.test"))
		r.Create(gateway(httpsListener) + strings.NewReplacer("edge", "second", "site", "second").Replace(gateway(httpsListener)))
		return r
	}
	usual := newReplica(func(*xds.Config) {})
	elsewhere := newReplica(func(c *xds.Config) { c.Self.Region = "east" })
	starting := newReplica(func(c *xds.Config) { c.Ingress = compile.New(compile.Config{Cluster: "west-1"}) })
	for name, c := range map[string]struct {
		replica                   *ingresstest.Replica
		workload, gateway, secret string
		gets                      string
		code                      codes.Code
	}{
		"its own":                  {usual, "shop/edge-gateway", "edge", own, own, codes.OK},
		"that of another Gateway":  {usual, "shop/edge-gateway", "edge", others, "", codes.OK},
		"as another Gateway":       {usual, "shop/second-gateway", "edge", own, "", codes.PermissionDenied},
		"as another account":       {usual, "shop/web", "edge", own, "", codes.PermissionDenied},
		"from another namespace":   {usual, "bank/edge-gateway", "edge", own, "", codes.OK},
		"without the role":         {usual, "shop/edge-gateway", "", own, "", codes.OK},
		"from another region's CA": {elsewhere, "shop/edge-gateway", "edge", own, "", codes.PermissionDenied},
		"before Secrets are known": {starting, "shop/edge-gateway", "edge", own, "", codes.Unavailable},
		"with an invalid node":     {usual, "shop/edge-gateway", "../edge", own, "", codes.InvalidArgument},
	} {
		got, err := askForKeyPair(t, c.replica, c.workload, c.gateway, c.secret)
		if strings.Join(got, " ") != c.gets || status.Code(err) != c.code {
			t.Errorf("%s: got %q and %v, want %q and %v", name, got, err, c.gets, c.code)
		}
	}
}

func TestEnvoyIsReadyAndListedOnlyWithItsWholeConfiguration(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	e := r.NewEnvoy("shop/edge")
	taken := newBackendAt(t, e.At(8081), "another program", nil)
	notReady := func(why string) {
		t.Helper()
		if _, err := e.Status(ingress.ReadyPath); err == nil || len(r.Ingresses()) > 0 {
			t.Errorf("%s, readiness is %v and the replica lists %v", why, err, r.Ingresses())
		}
	}
	e.Start()
	await.Until(t, patience, "the status port", func() error {
		_, err := e.Status("/stats/prometheus?filter=none")
		return err
	})
	notReady("without a Gateway")

	r.Create(gateway(httpListener, "name: second, port: 8081, protocol: HTTP"))
	await.True(t, patience, "a rejection", func() bool { return r.Metric("federator_xds_refusals_total") > 0 })
	newClient(t, e.At(8080), nil).await(t, "404", "http://any/")
	notReady("without one of its ports")

	must.OK(t, taken.server.Close())
	e.AwaitReady()
	await.True(t, patience, "the replica to list it", func() bool { return len(r.Ingresses()) > 0 })
	if listed := r.Ingresses(); len(listed) != 1 || listed[0].Gateway.String() != "shop/edge" || listed[0].Node.Address != e.Node.Address {
		t.Errorf("the replica lists %v", listed)
	}
	e.Kill()
	await.True(t, patience, "the end of the stream", func() bool { return len(r.Ingresses()) == 0 })
}

// While Envoy is disconnected, its route moves to another backend, and the routes grow to several tables.
func TestAnEnvoyThatReconnectsStaysReadyAndFailsNoRequest(t *testing.T) {
	t.Parallel()
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	r.CreateService("shop/a", "", newBackend(t, "a", nil).address)
	r.CreateService("shop/b", "", newBackend(t, "b", nil).address)
	r.CreateService("shop/h2c", "kubernetes.io/h2c", newBackend(t, "h2c", nil).address)
	r.CreateSecret("shop/site", ca.Issue("site", "app.test"))
	r.Create(gateway(httpsListener) + route("busy", "app.test", to("a")))
	link := newLink(t, r.Address)
	r.Address = link.address
	e := r.StartEnvoy("shop/edge")
	c := newClient(t, e.At(8443), &tls.Config{RootCAs: ca.Pool})
	stop := underLoad(t, map[string]client{"https://app.test/": c})
	for _, step := range []struct{ routes, backend string }{{padding(), "b"}, {"", "a"}} {
		link.cut(func() { r.Create(route("busy", "app.test", to(step.backend)) + step.routes) })
		await.True(t, patience, "the new route", func() bool {
			_, err := e.Status(ingress.ReadyPath)
			must.OK(t, err)
			return c.outcome("https://app.test/") == step.backend
		})
	}
	stop()
	equal(t, "changed listeners", metric(t, e, "listener_manager_listener_modified"), 0)
	await.True(t, patience, "the replica to list it", func() bool { return len(r.Ingresses()) == 1 })
}
