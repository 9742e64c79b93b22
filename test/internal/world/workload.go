package world

import (
	"fmt"
	"net/netip"
	"path"
	"slices"

	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
)

// Workload is an identity on a machine, with a token for "federator run". A machine can have several.
type Workload struct {
	*Machine
	// Token is the file of the token, and State the directory of the machine's key.
	Token, State string
}

// As returns a workload with the identity "NAMESPACE/ACCOUNT". It may register every service of its namespace, at any
// address of its region.
func (m *Machine) As(identity string) *Workload {
	m.w.Helper()
	addresses := netip.PrefixFrom(m.IP(), 16).Masked()
	return m.WithToken(identity, "--service", path.Dir(identity)+"/*", "--cidr", addresses.String())
}

// AsCaller returns a workload that may register nothing.
func (m *Machine) AsCaller(identity string) *Workload {
	m.w.Helper()
	return m.WithToken(identity)
}

// WithToken returns a workload whose token has these flags of "svid token create".
func (m *Machine) WithToken(identity string, flags ...string) *Workload {
	m.w.Helper()
	token := m.w.Admin(m.region, append([]string{"svid", "token", "create", identity}, flags...)...)
	return &Workload{Machine: m, Token: m.w.File("token", token), State: m.w.Path("state")}
}

// RunArgs returns the command line of "federator run" with the workload's token and more arguments.
func (wl *Workload) RunArgs(args ...string) []string {
	wl.w.Helper()
	if slices.Contains(args, "--mesh") {
		wl.Host() // capture rules must stay in a namespace
		envoy.Program(wl.w)
	}
	return append([]string{wl.w.Binary(), "run", "--join", wl.Token, "--state", wl.State}, args...)
}

// Run starts "federator run" with these arguments, and does not wait for it.
func (wl *Workload) Run(name string, args ...string) *Process {
	wl.w.Helper()
	return wl.Launch(name, wl.Command(wl.RunArgs(args...)...))
}

// Serve runs a web server of the service "NAMESPACE/NAME" that answers every request with a text, and waits until it is
// registered. The flags are those of "federator run", such as --mesh.
func (wl *Workload) Serve(service string, port int, text string, flags ...string) *Process {
	wl.w.Helper()
	args := []string{"--service", service, "--port", fmt.Sprint("http=", port), "--check", "http:/", "--check-timeout", "10s"}
	listen := fmt.Sprint(":", port)
	if wl.host == nil {
		listen = wl.Address() + listen
		args = append(args, "--ip", wl.Address())
	}
	p := wl.Run(path.Base(service), slices.Concat(args, flags, []string{"--"}, Self(webServerRole, listen, text))...)
	p.AwaitRegistration(service)
	return p
}

// AwaitRegistration waits until the DNS of the machine's region has its address for a service.
func (p *Process) AwaitRegistration(service string) {
	m := p.Machine
	m.w.Helper()
	p.Await(service+" to be registered", func() error {
		found, err := m.w.Replica(m.region).Lookup(fleet.PinnedName(service, m.region))
		if err == nil && !slices.Contains(found, m.Address()) {
			err = fmt.Errorf("found %v", found)
		}
		return err
	})
}
