package envoy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/await"
)

// patience is how long a test waits for Envoy on a busy machine.
const patience = 90 * time.Second

// Options describe an Envoy. Set either Bootstrap or File.
type Options struct {
	// Bootstrap is the text of the bootstrap, in YAML or JSON.
	Bootstrap string
	// File is the path of the bootstrap.
	File string
	// Flags are those of [Command].
	Flags []string
	// Name identifies this Envoy in the test's output.
	Name string
	// Start starts the process and Dial connects to it, for example in a network namespace. The default is this machine.
	Start func(*exec.Cmd) error
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

// Process is an Envoy that runs until it is killed or the test ends.
type Process struct {
	*child.Process
	// Log is the path of its output.
	Log string

	tb   testing.TB
	name string
	dial func(ctx context.Context, network, address string) (net.Conn, error)
	// adminFile is where Envoy writes the address of its admin interface.
	adminFile string
}

// Start starts an Envoy, and does not wait for it. If the test fails, it prints the end of Envoy's log.
func Start(tb testing.TB, o Options) *Process {
	tb.Helper()
	dir := tb.TempDir()
	if o.File == "" {
		o.File = filepath.Join(dir, "envoy.yaml")
		if json.Valid([]byte(o.Bootstrap)) {
			o.File = filepath.Join(dir, "envoy.json") // Envoy chooses the parser by the extension
		}
		if err := os.WriteFile(o.File, []byte(o.Bootstrap), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	if o.Start == nil {
		starter := child.NewStarter()
		tb.Cleanup(starter.Close)
		o.Start = starter.Start
	}
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	p := &Process{
		Log:       filepath.Join(dir, "envoy.log"),
		tb:        tb,
		name:      strings.TrimSpace("Envoy " + o.Name),
		dial:      o.Dial,
		adminFile: filepath.Join(dir, "admin"),
	}
	cmd := Command(tb, o.File, o.Flags...)
	cmd.Args = append(cmd.Args, "--admin-address-path", p.adminFile)
	var err error
	p.Process, err = child.Launch(o.Start, p.Log, cmd)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		p.Kill()
		if tb.Failed() {
			tb.Logf("the end of the log of %s:\n%s", p.name, child.Tail(p.Log, 15))
		}
	})
	return p
}

// Await is [await.Until] for a condition that needs this Envoy. It ends the test at once if Envoy exits.
func (p *Process) Await(what string, try func() error) {
	p.tb.Helper()
	await.Until(p.tb, patience, what, func() error {
		if !p.Running() {
			p.tb.Fatalf("waiting for %s: %s has exited", what, p.name)
		}
		return try()
	})
}

// AwaitListening returns when Envoy accepts connections at a TCP address.
func (p *Process) AwaitListening(address string) {
	p.tb.Helper()
	p.Await(p.name+" to listen at "+address, func() error {
		conn, err := p.dial(p.tb.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Admin returns a page of the admin interface, such as "/stats?filter=retry", and an error unless it has status 200.
// The bootstrap must enable the interface, on a TCP address or a Unix socket.
func (p *Process) Admin(path string) (string, error) {
	address, err := os.ReadFile(p.adminFile)
	if err != nil {
		return "", fmt.Errorf("%s has no admin interface yet: %w", p.name, err)
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if filepath.IsAbs(string(address)) {
			return new(net.Dialer).DialContext(ctx, "unix", string(address))
		}
		return p.dial(ctx, "tcp", string(address))
	}
	client := &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response, err := client.Get("http://localhost" + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", path, response.Status)
	}
	return string(page), err
}
