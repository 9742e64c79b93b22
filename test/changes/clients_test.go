//go:build e2e

package changes

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	_ "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/test/internal/world"
)

func TestMain(m *testing.M) { world.Main(m, grpcClient) }

// grpcClient is a proxyless client of shop/api. For each HTTP request to its address, it calls the method of that path,
// and answers with the name of the backend or with the error.
var grpcClient = world.Role{Name: "grpc-client", Run: func(args []string) error {
	conn, err := grpc.NewClient("xds:///api.shop:8080", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	return http.ListenAndServe(args[0], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var header metadata.MD
		if err := conn.Invoke(r.Context(), r.URL.Path, &emptypb.Empty{}, &emptypb.Empty{}, grpc.Header(&header)); err != nil {
			fmt.Fprint(w, err)
		}
		fmt.Fprint(w, strings.Join(header.Get("backend"), ""))
	}))
}}

// serveBackend answers HTTP and gRPC with a name.
func serveBackend(w *world.World, m *world.Machine, port int, name string) {
	listener, err := m.Host().Listen("tcp", fmt.Sprintf("%s:%d", m.Address(), port))
	w.Must(err)
	server := &http.Server{Protocols: &http.Protocols{}, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			fmt.Fprint(w, name)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Backend", name)
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		_, _ = w.Write(make([]byte, 5)) // an empty message
	})}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = server.Serve(listener) }() // it ends by Close
	w.Cleanup(func() { _ = server.Close() })
}

// probe is one request of one client.
type probe struct {
	name   string
	client *http.Client
	url    string
	host   string
	header http.Header
	// want returns the response that is right for a configuration.
	want func(configuration) string
}

// send returns the body of the response, or its status if that is not 200, or the error.
func (p *probe) send(ctx context.Context) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url, nil)
	if err != nil {
		return err.Error()
	}
	request.Host = cmp.Or(p.host, request.Host)
	request.Header = p.header.Clone()
	response, err := p.client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err.Error()
	case response.StatusCode != http.StatusOK:
		return strconv.Itoa(response.StatusCode)
	}
	return string(body)
}

func newClient(w *world.World, dial func(context.Context, string, string) (net.Conn, error)) *http.Client {
	client := &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 8}, Timeout: time.Minute}
	w.Cleanup(client.CloseIdleConnections)
	return client
}

// startClients starts a gateway, a program with a sidecar and a gRPC client in a region. It returns the probes of each.
func startClients(w *world.World, region string, f files) [][]*probe {
	gateway := w.Machine(region, region+"-edge")
	gateway.IngressGateway(world.Ingress{Gateway: "shop/edge"})
	proxyless := w.Machine(region, region+"-grpc")
	cmd := proxyless.Command(world.Self(grpcClient, proxyless.Address()+":8000")...)
	cmd.Env = append(cmd.Env, "GRPC_XDS_BOOTSTRAP_CONFIG="+w.Admin(region, "xds", "bootstrap", "--svid", proxyless.SVID("shop/frontend")))
	proxyless.Launch("grpc-client", cmd)
	meshed := newClient(w, w.Machine(region, region+"-caller").AsCaller("shop/frontend").Program("--mesh").DialContext)
	plain := newClient(w, proxyless.Host().DialContext)

	var edge, sidecar, grpcCalls []*probe
	for _, path := range []string{"/", "/admin", "/extra"} {
		for _, has := range [][]credential{nil, {"token-0", "key-0"}, {"token-1", "key-1"}, {"token-0", "key-1"}} {
			p := &probe{name: fmt.Sprint(region, " gateway ", path, has), client: plain, url: at(gateway.URL(80), path), host: "app.test"}
			p.want = func(c configuration) string { return c.atGateway(path, has) }
			p.header = http.Header{}
			if has != nil {
				p.header.Set("Authorization", "Bearer "+f.issuers[has[0]].Token(nil))
				p.header.Set("X-Api-Key", has[1].apiKey())
			}
			edge = append(edge, p)
		}
	}
	for _, path := range []string{"/other/Get", "/admin/Get", "/extra/Get"} {
		want := func(c configuration) string { return c.inMesh(path) }
		sidecar = append(sidecar, &probe{name: region + " sidecar " + path, client: meshed, url: at(world.URL("shop/api", 8080), path), want: want})
		grpcCalls = append(grpcCalls, &probe{name: region + " gRPC " + path, client: plain, url: at(proxyless.URL(8000), path), want: want})
	}
	for _, path := range accessPaths {
		want := func(c configuration) string { return c.behindSidecar(path) }
		sidecar = append(sidecar, &probe{name: region + " access " + path, client: meshed, url: at(world.URL("shop/guarded", 8080), path), want: want})
	}
	return [][]*probe{edge, sidecar, grpcCalls}
}

func at(server, path string) string { return strings.TrimSuffix(server, "/") + path }
