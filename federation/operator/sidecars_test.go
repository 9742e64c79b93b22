package operator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/dataplane/sidecar"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/region/membership"
	"github.com/federator/federator/internal/sidecar/localcatalog"
	"github.com/federator/federator/internal/sidecar/plaintext"
	"github.com/federator/federator/internal/sidecar/strictmtls"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/peering/pb"
)

// meshedCluster is a Kubernetes cluster whose Services are not exported.
type meshedCluster struct {
	*localcatalog.Catalog
	surveyor *strictmtls.Surveyor
}

func shopService(name string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "shop", Name: name}
}

// newMeshedCluster has been watched for an hour by a replica that reaches no other.
func (w *world) newMeshedCluster(self catalog.Replica) *meshedCluster {
	local := localcatalog.New(localcatalog.Config{Region: self.Region, Cluster: self.Cluster, Federation: w.server.Catalog})
	local.SetReady()
	var running sync.WaitGroup
	running.Go(func() { local.Run(w.t.Context()) })
	w.t.Cleanup(running.Wait)
	log := &plaintext.Table{Started: time.Now().Add(-time.Hour)}
	describe := func(_ context.Context, pod sidecar.PodName) (sidecar.PodDescription, bool) {
		end := strings.LastIndex(pod.Name, "-")
		app := pod.Name[:max(0, end)]
		return sidecar.PodDescription{Workload: "deployment/" + app, Account: app}, end >= 0
	}
	return &meshedCluster{local, &strictmtls.Surveyor{
		Members: &membership.Members{Self: self, TrustDomain: domain, Catalog: w.server.Catalog},
		Catalog: w.server.Catalog,
		Connect: func(catalog.Replica) (*grpc.ClientConn, error) { return nil, errors.New("no route") },
		Log:     log,
		Cluster: &strictmtls.Cluster{Directory: local, Namespace: "federator-system", Describe: describe},
	}}
}

// deploy adds the Service shop/APP at 10.96.0.N with the ports 80 (HTTP) and 81, and its pods APP-0, APP-1, ... at 10.1.N.0, ...
func (c *meshedCluster) deploy(app string, n byte, sidecars ...bool) {
	labels := map[string]string{"app": app}
	service := localcatalog.Service{
		Name: shopService(app), Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 96, 0, n})}, Selector: labels,
		Ports: []localcatalog.Port{{Name: "http", Number: 80, Target: 8080}, {Name: "admin", Number: 81}},
	}
	for i, has := range sidecars {
		name, address := fmt.Sprint(app, "-", i), netip.AddrFrom4([4]byte{10, 1, n, byte(i)})
		c.SetPod(localcatalog.Pod{
			PodName: sidecar.PodName{Namespace: "shop", Name: name}, UID: name, Account: app, Addresses: []netip.Addr{address}, Sidecar: has, Labels: labels,
		})
		service.Endpoints = append(service.Endpoints, localcatalog.Endpoint{Address: address, Pod: name, Ports: map[string]uint16{"http": 8080, "admin": 81}})
	}
	c.SetService(service)
}

func (c *meshedCluster) recordCall(pod sidecar.PodName, port uint16, age time.Duration, sentData bool) {
	source := plaintext.Source{Address: netip.MustParseAddr("10.1.9.9"), Pod: pod}
	c.surveyor.Log.Record(shopService("cart"), plaintext.Caller{Source: source, Port: port, LastSeen: time.Now().Add(-age), SentData: sentData})
}

func newMeshedWorld(t *testing.T) (*world, *meshedCluster) {
	w := newWorld(t)
	c := w.newMeshedCluster(w.server.Self)
	w.server.Sidecars = c.surveyor
	return w, c
}

func wantsText(t *testing.T, found any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(found), part) {
			t.Errorf("expected %q in: %v", part, found)
		}
	}
}

func TestAPortBecomesStrictOnlyWhenNoCallWouldFail(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	require := func(r *pb.RequireMTLSRequest) error {
		r.Service = "shop/cart"
		return w.requireMTLS(r)
	}
	wants(t, require(&pb.RequireMTLSRequest{}), codes.NotFound, "NOT_FOUND")
	cluster.deploy("cart", 1, false, false)
	wants(t, require(&pb.RequireMTLSRequest{Force: true}), codes.FailedPrecondition, "NOT_OFFERED")
	cluster.deploy("cart", 1, true, false)
	wantsText(t, w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/catr"}), "shop/cart")
	_, unexported := w.server.Resolve(w.as(), &pb.ResolveRequest{Service: "shop/cart"})
	wantsText(t, unexported, "is not exported", "federator explain")
	wantsText(t, require(&pb.RequireMTLSRequest{}), "endpoint shop/cart-1 in cluster west-1 has no sidecar")

	cluster.deploy("cart", 1, true, true)
	cluster.recordCall(sidecar.PodName{Namespace: "jobs", Name: "batch-1"}, 81, 10*time.Minute, true)
	cluster.recordCall(sidecar.PodName{Namespace: "federator-system", Name: "a"}, 80, 0, false) // a replica's probe
	hour := durationpb.New(time.Hour)
	err := require(&pb.RequireMTLSRequest{Window: hour})
	wants(t, err, codes.FailedPrecondition, "PLAINTEXT_CALLERS")
	wantsText(t, err, "pod jobs/batch-1 (deployment/batch) called port 81 in cluster west-1 in plaintext, last seen 10m",
		"replica e0 in cluster eu-1 could not be asked", "--force")
	if blocking, _, _ := strings.Cut(err.Error(), "does not block"); strings.Contains(blocking, "replica e0") {
		t.Errorf("a replica that does not block the command is listed among the callers: %v", err)
	}
	wants(t, require(&pb.RequireMTLSRequest{Window: durationpb.New(time.Second)}), codes.InvalidArgument, "INVALID")
	w.must(require(&pb.RequireMTLSRequest{Ports: []string{"http"}, Window: hour}))

	cluster.recordCall(sidecar.PodName{}, 80, 0, true)
	w.must(require(&pb.RequireMTLSRequest{Ports: []string{"http"}, Callers: []string{"shop/web"}})) // the port is strict already
	w.must(require(&pb.RequireMTLSRequest{Callers: []string{"shop/web"}}))                          // batch-1 is not in the default window
	if policy := w.server.Catalog.Conditions().MTLS["shop/cart"]; len(policy.Servers.Identities) > 0 {
		t.Errorf("the policy also applies to other servers that run as %v", policy.Servers.Identities)
	}
	listed, err := w.server.ListMTLS(w.as(), &pb.ListMTLSRequest{})
	w.must(err)
	wantsText(t, listed, "shop/cart", "shop/web")

	_, err = w.server.DeleteMTLS(w.as(), &pb.DeleteMTLSRequest{Service: "shop/cart"})
	w.must(err)
	wantsText(t, require(&pb.RequireMTLSRequest{}), "address 10.1.9.9 called port 80")
	forced, err := w.server.RequireMTLS(w.as(), &pb.RequireMTLSRequest{Service: "shop/cart", Force: true})
	w.must(err)
	wantsText(t, forced.GetWarnings(), "address 10.1.9.9 called port 80")
}

func TestThePlaintextCallersOfAnotherRegionAreNamed(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	cluster.deploy("cart", 1, true)
	europe := w.newMeshedCluster(replicaOf("eu-central", "e0", "eu-1"))
	europe.deploy("cart", 1, true)
	europe.recordCall(sidecar.PodName{Namespace: "shop", Name: "web-7"}, 80, 0, false)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	server := grpc.NewServer()
	europe.surveyor.Feature().Register(server)
	go func() { _ = server.Serve(listener) }() // Stop ends it
	defer server.Stop()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.must(err)
	defer conn.Close()
	cluster.surveyor.Connect = func(catalog.Replica) (*grpc.ClientConn, error) { return conn, nil }

	wantsText(t, w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}), "pod shop/web-7 (deployment/web) called port 80 in cluster eu-1")
}

func TestAnExportWithSidecarsNeedsNoIdentities(t *testing.T) {
	w, _ := newMeshedWorld(t)
	sets := []catalog.EndpointSet{set("west-1", "kube", "cart", "10.1.0.1"), set("west-1", "kube", "cart-headless", "10.1.0.1")}
	for i := range sets {
		sets[i].Endpoints[0].Sidecar = "default"
	}
	canary := set("west-1", "kube", "cart-v2") // it has no pods yet
	w.do(&state.PutSets{Cluster: "west-1", Source: "kube", Upserts: append(sets, canary)})
	w.applyDocuments(shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2}]}]"), false)
	w.must(w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"}))
	for _, b := range w.server.Catalog.Service(shopService("cart")).Traffic.Rules[0].Backends {
		if b.Problem != "" {
			t.Errorf("backend %s fails its requests: %s", b.Service, b.Problem)
		}
	}
	for _, code := range []string{"mtls-not-offered", "mtls-shared-servers"} {
		if p := w.problems()[code]; p != nil {
			t.Errorf("check reports %v", p)
		}
	}
}

func TestCallsFromAPodAreExplained(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	cluster.deploy("web", 1, true, false)
	cluster.deploy("cart", 2, true)
	cluster.deploy("vault", 3, true)
	cluster.deploy("mixed", 4, true, false)
	w.must(w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/vault", Callers: []string{"shop/cart"}}))
	policy := access.Decode(traffic.Origin{Kind: access.AccessPolicy, Cluster: "west-1", Namespace: "shop", Name: "readers"},
		[]byte(`{"spec":{"targetRefs":[{"kind":"Service","name":"cart"}],"allow":[{"callers":["shop/web"],"methods":["GET"],"ports":[80]}]}}`))
	partner := sidecar.EgressException{Network: netip.MustParsePrefix("192.0.2.0/24")}
	narrower := sidecar.EgressException{Network: partner.Network, Ports: []uint16{443}}
	cluster.SetObjects(localcatalog.Objects{
		Access: []*access.Object{policy},
		Egress: map[string]sidecar.Egress{"shop": {
			Enforced: &sidecar.EgressRules{Policies: []string{"partners"}, Allow: []sidecar.EgressException{partner}},
			DryRun:   &sidecar.EgressRules{Policies: []string{"tls-only"}, Allow: []sidecar.EgressException{narrower}},
		}},
	})
	await.True(t, time.Minute, "the cluster to learn the policy", func() bool { return cluster.Conditions().MTLS["shop/vault"] != nil })

	explain := func(pod, to, method string) (*routespb.ExplainCallResponse, error) {
		return w.server.RoutesServer().ExplainCall(w.as(), &routespb.ExplainCallRequest{Pod: "shop/" + pod, Destination: to, Method: method})
	}
	for _, c := range []struct{ pod, to, method, want, reason string }{
		{"web-0", "10.96.0.2:80", "GET", "service shop/cart http yes allowed", "allow[0] of accesspolicy/shop/readers"},
		{"web-0", "cart:80", "POST", "service shop/cart http yes denied", "no allow rule matches"},
		{"web-0", "cart.shop.svc.cluster.local.:81", "", "service shop/cart tcp yes denied", "no allow rule matches"},
		{"web-1", "cart.shop:80", "", "service shop/cart tcp no denied", "the caller is unknown"},
		{"web-0", "10.1.2.0:8080", "", "pod shop/cart-0 tcp yes allowed", "allow[0]"},
		{"web-0", "10.1.1.1:8080", "", "pod shop/web-1 tcp no not-enforced", "no sidecar"},
		{"web-0", "10.96.0.2:99", "", "cluster  tcp no not-enforced", "no sidecar"},
		{"web-0", "mixed:80", "", "service shop/mixed http partly allowed not-enforced", "1 of 2 endpoints"},
		{"web-0", "vault:80", "", "service shop/vault http yes denied", "mtlspolicy/shop/vault does not list the caller"},
		{"cart-0", "vault:80", "", "service shop/vault http yes allowed", "the port is strict"},
		{"web-1", "vault:80", "", "service shop/vault tcp no denied", "the call is in plaintext"},
		{"web-0", "192.0.2.1:443", "", "outside  tcp no allowed", "192.0.2.0/24 in egresspolicy/shop/partners"},
		{"web-0", "192.0.2.1:80", "", "outside  tcp no allowed", "no exception in egresspolicy/shop/tls-only"},
		{"web-0", "[2001:db8::1]:80", "", "outside  tcp no denied", "no exception in egresspolicy/shop/partners"},
		{"web-1", "198.51.100.1:80", "", "outside  tcp no not-enforced", "only a sidecar enforces"},
	} {
		r, err := explain(c.pod, c.to, c.method)
		w.must(err)
		found, reasons := []string{r.GetMatch(), r.GetTarget(), r.GetProtocol(), r.GetMtls()}, r.GetMtlsReason()
		for _, d := range r.GetAccess() {
			found, reasons = append(found, d.GetDecision()), reasons+"; "+d.GetReason()+"; "+d.GetDryRun()
		}
		if strings.Join(found, " ") != c.want || !strings.Contains(reasons, c.reason) {
			t.Errorf("%s to %s: got %q because of %q, want %q because of %q", c.pod, c.to, found, reasons, c.want, c.reason)
		}
	}
	for to, code := range map[string]codes.Code{
		"cart": codes.InvalidArgument, "cart:0": codes.InvalidArgument, "www.example.com:443": codes.InvalidArgument,
		"cart:99": codes.NotFound, "cart.bank:80": codes.NotFound, "cart.shop.svc.clusterset.local:80": codes.NotFound,
	} {
		if _, err := explain("web-0", to, ""); status.Code(err) != code {
			t.Errorf("%s: got %v, want %s", to, err, code)
		}
	}
	_, err := explain("absent", "cart:80", "")
	wants(t, err, codes.NotFound, "NOT_FOUND")
}

func TestThePodOfAGatewayIsNotExplainedAsAPlaintextCaller(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	cluster.deploy("cart", 1, true)
	w.withGateways().applyDocuments(publicGateway, false)
	_, err := w.server.RoutesServer().ExplainCall(w.as(), &routespb.ExplainCallRequest{Pod: "shop/public-gateway-0", Destination: "cart:80"})
	wants(t, err, codes.FailedPrecondition, "GATEWAY_POD")
	wantsText(t, err, "federator resolve URL --gateway shop/public")
}

func TestACallToAClustersetIPFollowsTheRoutesOfTheFederation(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	cluster.deploy("web", 1, true)
	sets := []catalog.EndpointSet{set("west-1", "kube", "cart", "10.1.7.1"), set("west-1", "kube", "cart-v2", "10.1.7.2")}
	sets[1].Endpoints[0].Sidecar = "cart"
	w.do(&state.PutSets{Cluster: "west-1", Source: "kube", Upserts: sets})
	w.applyDocuments(shopRoute("cart", "[{matches: [{path: {value: /new}}], backendRefs: [{name: cart-v2}]}, {backendRefs: [{name: cart}]}]"), false)
	vips := []netip.Addr{netip.MustParseAddr("10.96.0.9")}
	w.server.VIPs = func(catalog.ServiceName) []netip.Addr { return vips }
	cluster.SetService(localcatalog.Service{
		Name: shopService("derived"), Imports: "cart", Addresses: vips, Ports: []localcatalog.Port{{Name: "http", Number: 80}},
	})
	await.True(t, time.Minute, "the cluster to learn the clusterset IP", func() bool {
		return cluster.Destination(netip.AddrPortFrom(vips[0], 80), "shop").Kind == sidecar.FederatedService
	})
	for path, want := range map[string]string{"/new": "clusterset rule 1 yes", "/": "clusterset rule 2 no"} {
		request := &routespb.ExplainCallRequest{Pod: "shop/web-0", Destination: "cart.shop.svc.clusterset.local:80", Path: path}
		r, err := w.server.RoutesServer().ExplainCall(w.as(), request)
		w.must(err)
		matches := r.GetRouting().GetMatches()
		if found := fmt.Sprintf("%s rule %d %s", r.GetMatch(), matches[len(matches)-1].GetRule(), r.GetMtls()); found != want {
			t.Errorf("%s: got %q, want %q", path, found, want)
		}
	}
	w.server.Sidecars = nil
	cart := sets[0]
	cart.Identities = []string{"shop/cart"}
	w.do(&state.PutSets{Cluster: "west-1", Source: "kube", Upserts: []catalog.EndpointSet{cart}})
	info, err := w.server.RequireMTLS(w.as(), &pb.RequireMTLSRequest{Service: "shop/cart", Force: true})
	w.must(err)
	wantsText(t, info.GetWarnings(), "port 80 of shop/cart-v2 is strict too")
}

func TestAnAccessPolicyOfAnUnexportedServiceWithSidecarsIsInEffect(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	w.applyDocuments(shopObject("AccessPolicy", "readers", "{targetRefs: [{kind: Service, name: cart}], allow: [{callers: [shop/web]}]}"), false)
	for _, c := range []struct {
		sidecars []bool
		want     string
	}{
		{[]bool{false}, "access-policy-rejected"},
		{[]bool{true, false}, "access-policy-ineffective"},
		{[]bool{true, true}, ""},
	} {
		cluster.deploy("cart", 1, c.sidecars...)
		found := ""
		for code := range w.problems() {
			if strings.HasPrefix(code, "access-") {
				found += code
			}
		}
		if found != c.want {
			t.Errorf("with the sidecars %v, check reports %q, want %q", c.sidecars, found, c.want)
		}
	}
}

// connectedClients is a region with one replica, which has these xDS clients.
type connectedClients struct {
	XDS
	clients []*pb.XDSClient
}

func (c connectedClients) RegionStatus(context.Context, *pb.XDSStatusRequest) []*pb.XDSServer {
	return []*pb.XDSServer{{Clients: c.clients}}
}

func TestExplainClaimsNoDenialByASidecarThatIsNotConnected(t *testing.T) {
	w, cluster := newMeshedWorld(t)
	cluster.deploy("web", 1, true)
	cluster.deploy("cart", 2, true)
	policy := access.Decode(traffic.Origin{Kind: access.AccessPolicy, Cluster: "west-1", Namespace: "shop", Name: "closed"},
		[]byte(`{"spec":{"targetRefs":[{"kind":"Service","name":"cart"}],"defaultDeny":true}}`))
	cluster.SetObjects(localcatalog.Objects{
		Access: []*access.Object{policy},
		Egress: map[string]sidecar.Egress{"shop": {Enforced: &sidecar.EgressRules{Policies: []string{"closed"}}}},
	})
	for _, c := range []struct{ connected, to, want string }{
		{"cart-0", "cart:80", routespb.Denied},
		{"web-0", "cart:80", routespb.Unknown},
		{"cart-0", "10.1.2.0:8080", routespb.Denied},
		{"web-0", "10.1.2.0:8080", routespb.Unknown},
		{"web-0", "192.0.2.1:80", routespb.Denied},
		{"cart-0", "192.0.2.1:80", routespb.Unknown},
	} {
		client := &pb.XDSClient{Role: "sidecar", Node: c.connected, Identity: "spiffe://" + domain + "/ns/shop/sa/any"}
		w.server.XDS = connectedClients{clients: []*pb.XDSClient{client}}
		r, err := w.server.RoutesServer().ExplainCall(w.as(), &routespb.ExplainCallRequest{Pod: "shop/web-0", Destination: c.to})
		w.must(err)
		if got := r.GetAccess(); len(got) != 1 || got[0].GetDecision() != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
