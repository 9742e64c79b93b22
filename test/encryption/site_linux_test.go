//go:build e2e

package encryption

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

const (
	// marker is in every request of a meshed program, and in every answer of a meshed server.
	marker = "card-4111111111111111"
	// callLimit ends a call whose packets are dropped.
	callLimit = 3 * time.Second
)

func TestMain(m *testing.M) { world.Main(m) }

// site is one region with a meshed caller, and with a machine that has no sidecar.
type site struct {
	*world.World
	caller   *world.Program
	stranger *world.Machine
}

func TestNothingSecretIsReadable(t *testing.T) {
	region := world.Region{Name: "west"}
	if suite.Full.Selected() {
		region.Replicas = 3
	}
	w := world.Start(t, region)
	s := &site{World: w, stranger: w.Machine("west", "stranger")}
	s.caller = w.Machine("west", "caller").AsCaller("shop/frontend").Program("--mesh")
	s.watch("requests to an external service", s.callExternalService)
	s.Step("requests through an egress gateway", s.callThroughEgressGateway)
	s.watch("names and numbers of ports", s.namePorts)
	s.watch("events", s.playEvents)
}

// watch plays a step, and fails it if the marker has crossed a link meanwhile.
func (s *site) watch(name string, play func()) {
	s.Step(name, func() {
		capture := s.Capture(marker)
		defer func() {
			if flows := capture.Plaintext(); len(flows) > 0 {
				s.Errorf("the marker was readable on %d connections, first on %v", len(flows), flows[0])
			}
		}()
		play()
	})
}

// send returns a call that writes a request on a new connection. Its answer is everything that comes back.
func send(from fleet.Dialer, address, request string) load.Call {
	return func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, callLimit)
		defer cancel()
		conn, err := from.DialContext(ctx, "tcp", address)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		if _, err := io.WriteString(conn, request); err != nil {
			return "", err
		}
		answer, err := io.ReadAll(conn)
		return string(answer), err
	}
}

// get returns a call that sends a text to a server of [site.serve]. It fails unless that server answers.
func get(from fleet.Dialer, address, text string) load.Call {
	call := send(from, address, "GET /"+text+" HTTP/1.1\r\nHost: web\r\nConnection: close\r\n\r\n")
	return func(ctx context.Context) (string, error) {
		answer, err := call(ctx)
		if !strings.Contains(answer, marker) {
			return "", errors.Join(err, fmt.Errorf("%s answers %.60q", address, answer))
		}
		return "served", nil
	}
}

// server is a meshed program that answers with the marker.
type server struct {
	*world.Program
	ports []int
	web   *http.Server
}

// serve starts a server of a service, and waits until it is registered. Each declared port is NUMBER or NAME=NUMBER.
func (s *site) serve(on *world.Workload, service string, declared []string, flags ...string) *server {
	s.Helper()
	v := &server{}
	for _, port := range declared {
		var number int
		_, err := fmt.Sscan(port[strings.Index(port, "=")+1:], &number)
		s.Must(err)
		v.ports = append(v.ports, number)
		flags = append(flags, "--port", port)
	}
	v.Program = on.Program(slices.Concat([]string{"--mesh", "--service", service}, flags)...)
	s.listen(v)
	s.Cleanup(func() { _ = v.web.Close() })
	v.AwaitRegistration(service)
	return v
}

// listen opens the server's ports. They outlive the program, like those of a child that has survived it.
func (s *site) listen(v *server) {
	s.Helper()
	answer := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, marker) }
	web := &http.Server{Handler: http.HandlerFunc(answer)}
	v.web = web
	for _, port := range v.ports {
		var listener net.Listener
		v.Await("the program to listen", func() (err error) {
			listener, err = v.Listen("tcp", fmt.Sprint(":", port))
			return err
		})
		go func() { _ = web.Serve(listener) }() // it ends by Close
	}
}

func (v *server) address(port int) string { return fmt.Sprint(v.Machine.Address(), ":", port) }

// awaitStrict waits until a port answers the meshed caller, and refuses plaintext.
func (s *site) awaitStrict(address string) {
	s.Helper()
	s.Await(address+" to refuse plaintext", func() error {
		// The answer to HEAD has no marker.
		answer, _ := send(s.stranger, address, "HEAD / HTTP/1.0\r\n\r\n")(s.Context())
		if strings.HasPrefix(answer, "HTTP/") {
			return errors.New("it answers")
		}
		return nil
	})
	s.AwaitAnswer(get(s.caller, address, marker), "served")
}
