//go:build e2e

package percentiles

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { world.Main(m) }

// federation has one replica in each region, on loopback.
type federation struct{ *world.World }

func newFederation(t *testing.T, regions ...string) federation {
	f := federation{world.OnLoopback(t)}
	f.Grow(1, regions...)
	return f
}

func (f federation) load(region string) loadpb.LoadClient {
	conn, err := grpc.NewClient("unix:"+f.Replicas(region)[0].Sock, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must.OK(f, err)
	f.Cleanup(func() { _ = conn.Close() })
	return loadpb.NewLoadClient(conn)
}

// serve makes one server the endpoint of some services of shop in a region. The server waits for the duration in the query
// parameter delay, and fails if there is a parameter fail.
func (f federation) serve(region string, services ...string) {
	address := f.Address()
	l, err := net.Listen("tcp", address+":8080")
	must.OK(f, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		delay, _ := time.ParseDuration(r.URL.Query().Get("delay"))
		time.Sleep(delay)
		if r.URL.Query().Has("fail") {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}
	go server.Serve(l)
	f.Cleanup(func() { _ = server.Close() })
	var documents strings.Builder
	for _, name := range services {
		fmt.Fprintf(&documents, "---\n{apiVersion: federator.dev/v1alpha1, kind: StaticService, metadata: {name: %s, namespace: shop}, "+
			"spec: {ports: [{name: http, port: 8080}], endpoints: [{address: %s}]}}\n", name, address)
	}
	f.Admin(region, "apply", "-f", f.File("services.yaml", documents.String()))
}

// proxy is the HTTP port of a running Envoy.
type proxy struct {
	address   string
	transport *http.Transport
}

// startEnvoy runs the printed bootstrap of a workload, after a function has edited its JSON.
func (f federation) startEnvoy(region, workload string, edit func(string) string) proxy {
	e := proxy{address: f.Address() + ":15001", transport: &http.Transport{MaxIdleConnsPerHost: 100}}
	config := f.Admin(region, "xds", "bootstrap", "--envoy", "--svid", f.Machine(region, "client").SVID(workload), "--listen", e.address, "-o", "json")
	flags := append(envoyprocess.Flags(), "--concurrency", "2", "-l", "error")
	process := envoy.Start(f, envoy.Options{Name: "in " + region, Bootstrap: edit(config), Flags: flags})
	f.Cleanup(func() {
		e.transport.CloseIdleConnections()
		process.Kill()
		if text := child.Tail(process.Log, 10); strings.TrimSpace(text) != "" {
			f.Errorf("expected no error in the log of the Envoy in %s, found\n%s", region, text)
		}
	})
	return e
}

// get sends a request to a service of shop, and fails unless the status is 200.
func (e proxy) get(service, query string) error {
	request, _ := http.NewRequest(http.MethodGet, "http://"+e.address+"/?"+query, nil)
	request.Host = service + ".shop"
	response, err := e.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answered %s", service, response.Status)
	}
	_ = response.Body.Close()
	return err
}
