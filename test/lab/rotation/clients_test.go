//go:build e2e

package rotation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/envoy"
)

// client opens a connection with the files of one workload to the server of another.
type client func(from, to *workload) (connection, error)

// connection is one connection, and never a second: use fails if it broke.
type connection struct {
	use   func(context.Context) error
	close func()
}

func byGRPC(from, to *workload) (connection, error) {
	config, err := from.config(nil)
	if err != nil {
		return connection{}, err
	}
	config.ServerName = "grpc-go"
	return stream(to.address(), credentials.NewTLS(config))
}

// stream keeps a stream open, and makes a call beside it at each use.
func stream(address string, creds credentials.TransportCredentials) (connection, error) {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(creds), grpc.WithNoProxy(), patient)
	if err != nil {
		return connection{}, err
	}
	health := healthpb.NewHealthClient(conn)
	watch, err := health.Watch(context.Background(), &healthpb.HealthCheckRequest{})
	if err != nil {
		return connection{}, errors.Join(err, conn.Close())
	}
	open, broke := context.WithCancelCause(context.Background())
	go func() {
		for open.Err() == nil {
			if _, err := watch.Recv(); err != nil {
				broke(err)
			}
		}
	}()
	return connection{func(ctx context.Context) error {
		_, err := health.Check(ctx, &healthpb.HealthCheckRequest{})
		return errors.Join(err, context.Cause(open))
	}, func() { _ = conn.Close() }}, nil
}

// byOpenSSL speaks just enough HTTP/2 through s_client: settings, which the server confirms.
func (ws *workloads) byOpenSSL(from, to *workload) (connection, error) {
	dir, err := filepath.EvalSymlinks(filepath.Join(from.dir, "..data"))
	cmd := exec.Command("openssl", "s_client", "-quiet", "-connect", to.address(), "-servername", "openssl", "-alpn", "h2", "-verify_return_error",
		"-cert", svid.CertificateFile, "-cert_chain", svid.CertificateFile, "-key", svid.KeyFile, "-CAfile", svid.BundleFile, "-no-CApath", "-no-CAstore")
	var said bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &said
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(err, inErr, outErr, ws.Start(cmd)); err != nil {
		return connection{}, err
	}
	end := sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	_, _ = io.WriteString(in, http2.ClientPreface) // the first use tells
	frames := http2.NewFramer(in, out)
	return connection{func(ctx context.Context) error {
		defer context.AfterFunc(ctx, end)()
		for err := frames.WriteSettings(); ; {
			frame, readErr := frames.ReadFrame()
			if err := errors.Join(err, readErr); err != nil {
				end()
				return fmt.Errorf("%w: %s", err, &said)
			}
			if settings, is := frame.(*http2.SettingsFrame); is && settings.IsAck() {
				return nil
			}
		}
	}, end}, nil
}

// startEnvoy runs one with a TCP port for each pair. It watches the files as "xds bootstrap" has it.
func (ws *workloads) startEnvoy() client {
	const api = "type.googleapis.com/envoy.extensions."
	at := func(host string, port int) string {
		return fmt.Sprintf("{socket_address: {address: %s, port_value: %d}}", host, port)
	}
	port := func(to *workload) int { return 15000 + slices.Index(ws.all, to) }
	secret := func(w *workload, kind, files string) string {
		name := w.name + "-" + kind
		path := ws.Write(name+".yaml", fmt.Sprintf(`resources: [{"@type": %stransport_sockets.tls.v3.Secret, name: %s, %s: {%s, watched_directory: {path: %s}}}]`, api, name, kind, strings.ReplaceAll(files, "DIR", w.dir), w.dir))
		return fmt.Sprintf("{name: %s, sds_config: {path_config_source: {path: %s}}}", name, path)
	}
	var listeners, clusters []string
	ws.eachPair(func(from, to *workload) {
		name := from.name + "-" + to.name
		listeners = append(listeners, fmt.Sprintf(`{address: %s, filter_chains: [{filters: [{name: tcp, typed_config: {"@type": %sfilters.network.tcp_proxy.v3.TcpProxy, stat_prefix: tcp, cluster: %s}}]}]}`, at(from.host, port(to)), api, name))
		clusters = append(clusters, fmt.Sprintf(`{name: %s, connect_timeout: 60s, load_assignment: {cluster_name: %[1]s, endpoints: [{lb_endpoints: [{endpoint: {address: %s}}]}]}, transport_socket: {name: tls, typed_config: {"@type": %stransport_sockets.tls.v3.UpstreamTlsContext, sni: envoy,
  common_tls_context: {alpn_protocols: [h2], tls_certificate_sds_secret_configs: [%s], validation_context_sds_secret_config: %s}}}}`, name, at(to.host, 9000), api,
			secret(from, "tls_certificate", "certificate_chain: {filename: DIR/svid.pem}, private_key: {filename: DIR/key.pem}"), secret(from, "validation_context", "trusted_ca: {filename: DIR/bundle.pem}")))
	})
	config := ws.Write("envoy.yaml", fmt.Sprintf("{node: {id: probe, cluster: probe}, static_resources: {listeners: [%s], clusters: [%s]}}", strings.Join(listeners, ", "), strings.Join(clusters, ", ")))
	e := envoy.Start(ws, envoy.Options{File: config, Start: ws.Start, Flags: []string{"-l", "info"}})
	e.Await("Envoy to start", func() error {
		if said := child.Tail(e.Log, 10); !strings.Contains(said, "starting main dispatch loop") {
			return errors.New(said)
		}
		return nil
	})
	return func(from, to *workload) (connection, error) {
		return stream(fmt.Sprint(from.host, ":", port(to)), insecure.NewCredentials())
	}
}
