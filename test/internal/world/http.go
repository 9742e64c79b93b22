package world

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/support/fleet"
)

// callTimeout limits a call of [Machine.Get] or [Program.Get].
const callTimeout = 30 * time.Second

// URL is that of a port of the service "NAMESPACE/NAME", for a program with a sidecar.
func URL(service string, port int) string {
	return fmt.Sprintf("http://%s:%d", strings.TrimSuffix(fleet.ServiceName(service), "."), port)
}

// URL is that of a port at the machine's current address.
func (m *Machine) URL(port int) string { return fmt.Sprintf("http://%s:%d", m.Address(), port) }

// Get returns a call that requests a URL from the machine, without a sidecar and on a new connection each time. The URL
// must have an IP address.
func (m *Machine) Get(url string) load.Call { return Request(newClient(m), http.MethodGet, url, "") }

func newClient(from fleet.Dialer) *http.Client {
	return &http.Client{Timeout: callTimeout, Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}}
}

// Request returns a call whose answer is the body of a response. It fails unless the status is 200. If host is not empty,
// it replaces that of the URL in the request.
func Request(client *http.Client, method, url, host string) load.Call {
	return func(ctx context.Context) (string, error) {
		request, err := http.NewRequestWithContext(ctx, method, url, nil)
		if err != nil {
			return "", err
		}
		if host != "" {
			request.Host = host
		}
		response, err := client.Do(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", response.Status, body)
		}
		return string(body), err
	}
}

// ServeText answers every HTTP request to a port of the machine's current address with a text. The server runs in the
// test's process, without "federator run", until it is closed or the test ends.
func (m *Machine) ServeText(port int, text string) *http.Server {
	m.w.Helper()
	listener, err := m.Listen("tcp", fmt.Sprintf("%s:%d", m.Address(), port))
	m.w.Must(err)
	server := textServer(text)
	go func() { _ = server.Serve(listener) }() // it ends by Close
	m.w.Cleanup(func() { _ = server.Close() })
	return server
}

func textServer(text string) *http.Server {
	answer := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }
	return &http.Server{Handler: http.HandlerFunc(answer), ReadHeaderTimeout: 2 * time.Minute}
}

// webServerRole has the arguments ADDRESS TEXT.
var webServerRole = Role{Name: "web-server", Run: func(args []string) error {
	listener, err := net.Listen("tcp", args[0])
	if err != nil {
		return err
	}
	return textServer(args[1]).Serve(listener)
}}
