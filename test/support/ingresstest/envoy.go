package ingresstest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

// Envoy is an Envoy of a Gateway, on a loopback address of its own.
type Envoy struct {
	*envoy.Process
	Node ingress.Node
	// AdminSocket and Config are paths.
	AdminSocket, Config string

	t     testing.TB
	fleet *fleet.Fleet
}

// place chooses the address and the paths of an Envoy. It ends the test if Envoy is not installed.
func place(t testing.TB, gateway string) *Envoy {
	envoy.Program(t)
	f := fleet.New(t, "")
	address := netip.MustParseAddr(f.Address())
	e := &Envoy{t: t, fleet: f, AdminSocket: filepath.Join(f.Dir, "envoy-admin.sock")}
	e.Node = ingress.Node{
		Gateway: Name(gateway).Name, Listen: []netip.Addr{address}, Address: address, StatusPort: ingress.StatusPort,
		Secrets: f.Dir, Files: filepath.Join(f.Dir, "files"),
	}
	return e
}

func identityOf(gateway string) string {
	return Name(gateway).Namespace + "/" + ingress.Account(Name(gateway).Name)
}

// NewEnvoy writes the files of an Envoy of the Gateway NAMESPACE/NAME.
func (r *Replica) NewEnvoy(gateway string) *Envoy {
	e, b := place(r.t, gateway), r.Bootstrap(identityOf(gateway))
	for name, text := range b.EnvoySecrets() {
		e.fleet.Write(name, string(text))
	}
	text, err := json.Marshal(b.Ingress(e.Node, e.AdminSocket))
	must.OK(r.t, err)
	e.Config = e.fleet.Write("envoy.json", string(text))
	return e
}

// NewPrinted is like [Replica.NewEnvoy] for an agent, and runs the commands that an operator would.
func NewPrinted(t testing.TB, agent *fleet.Replica, gateway string, flags ...string) *Envoy {
	t.Helper()
	e := place(t, gateway)
	await.Until(t, xdsserver.Patience, "a certificate", func() error {
		if issued := agent.CLI("svid", "issue", identityOf(gateway), "--out", e.Node.Secrets); issued.Code != 0 {
			return fmt.Errorf("%v", issued)
		}
		return nil
	})
	args := []string{"ingress", "bootstrap", gateway, "--ip", e.Node.Address.String(), "--svid", e.Node.Secrets, "--certificates", e.Node.Files}
	e.Config = e.fleet.Write("envoy.yaml", agent.CLI(append(args, flags...)...).OK(t).Out)
	return e
}

// StartPrinted returns the result of [NewPrinted] when it is ready.
func StartPrinted(t testing.TB, agent *fleet.Replica, gateway string, flags ...string) *Envoy {
	t.Helper()
	e := NewPrinted(t, agent, gateway, flags...)
	e.Start()
	e.AwaitReady()
	return e
}

// StartEnvoy returns a new Envoy of a Gateway when it is ready.
func (r *Replica) StartEnvoy(gateway string) *Envoy {
	r.t.Helper()
	e := r.NewEnvoy(gateway)
	e.Start()
	e.AwaitReady()
	return e
}

// Start runs Envoy until the test ends, or until it is killed.
func (e *Envoy) Start() {
	e.t.Helper()
	flags := append(envoyprocess.IngressFlags(), "--file-flush-interval-msec", "50")
	e.Process = envoy.Start(e.t, envoy.Options{File: e.Config, Flags: flags})
}

// AwaitReady returns when Envoy reports that it is ready.
func (e *Envoy) AwaitReady() {
	e.t.Helper()
	e.Await("Envoy to be ready", func() error {
		_, err := e.Status(ingress.ReadyPath)
		return err
	})
}

// At returns the address of one of its ports.
func (e *Envoy) At(port uint16) string { return netip.AddrPortFrom(e.Node.Address, port).String() }

// Status returns a page of the status port, and an error unless it has status 200.
func (e *Envoy) Status(path string) (string, error) {
	client := &http.Client{Timeout: xdsserver.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + e.At(e.Node.StatusPort) + path)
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

// WriteFile replaces a file of the Secret or the ConfigMap NAMESPACE/NAME on Envoy's machine.
func (e *Envoy) WriteFile(object, name string, data []byte) {
	e.t.Helper()
	dir := filepath.Join(e.Node.Files, object)
	must.OK(e.t, os.MkdirAll(dir, 0o700))
	must.OK(e.t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
}
