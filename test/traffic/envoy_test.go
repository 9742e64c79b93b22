//go:build e2e

package traffic

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/internal/xds/bootstrap"
)

// envoy is a running Envoy.
type envoy struct {
	s *scenario
	// node is its name in "federator xds clients", and log is the path of its output.
	node, log string
	// address is its port for HTTP and gRPC, or that of --serve.
	address      string
	adminAddress string
}

// envoy starts an Envoy for the clients in a region, which runs as an account and reaches the
// services of the scenario's namespace. flags are more flags of "federator xds bootstrap".
func (s *scenario) envoy(region, account string, flags ...string) *envoy {
	s.Helper()
	address := s.local.Address() + ":15001"
	return s.startEnvoy(region, account, address, append([]string{"--listen", address, "--service", "$NS/*"}, flags...)...)
}

// startEnvoy returns when Envoy listens at an address. It skips the test if Envoy is not installed.
func (s *scenario) startEnvoy(region, account, address string, flags ...string) *envoy {
	s.Helper()
	if xdsserver.Envoy() == "" {
		s.Skip(xdsserver.NoEnvoy)
	}
	e := &envoy{s: s, address: address, adminAddress: s.local.Address() + ":15000"}
	var config string
	if !slices.Contains(flags, "--admin") {
		flags = slices.Concat(flags, []string{"--admin", e.adminAddress})
	}
	config, e.node = s.bootstrap(region, account, append([]string{"--envoy"}, flags...)...)
	e.log = filepath.Join(s.local.Dir, e.node+".log")
	args := slices.Concat([]string{"-c", s.local.Write(e.node+".yaml", config), "--concurrency", "1", "-l", "warning", "--file-flush-interval-msec", "100"}, bootstrap.EnvoyFlags())
	process, err := child.Launch(s.local.Start, e.log, exec.Command(xdsserver.Envoy(), args...))
	s.must(err)
	s.Cleanup(func() {
		if process.Kill(); s.Failed() {
			s.Logf("the end of the log of Envoy %s:\n%s", e.node, child.Tail(e.log, 10))
		}
	})
	s.await("Envoy to listen", func() error {
		if !process.Running() {
			s.Fatal("Envoy has exited")
		}
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return e
}

// http returns a client that sends HTTP/1.1 requests to a service through Envoy.
func (e *envoy) http(service string) *client { return e.s.httpClient(e.address, e.s.host(service)) }

// grpc returns a client that sends gRPC calls to a service through Envoy.
func (e *envoy) grpc(service string) *client {
	e.s.Helper()
	return e.s.dialGRPC("gRPC through Envoy", e.address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(e.s.host(service)))
}

// admin returns an admin page, such as "/stats?filter=retry".
func (e *envoy) admin(path string) (string, error) {
	answer, err := (&http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + e.adminAddress + path)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", path, answer.Status)
	}
	return string(page), err
}
