package world

import (
	"cmp"
	"os"
	"path"
	"path/filepath"

	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/envoy"
)

// GatewayIdentity is that of east-west gateways.
const GatewayIdentity = "federator-system/federator-gateway"

// Envoy starts an Envoy with the text of a bootstrap, and does not wait for it. The flags are those of [envoy.Command].
func (m *Machine) Envoy(name, bootstrap string, flags ...string) *Process {
	m.w.Helper()
	return m.Launch(name, envoy.Command(m.w, m.w.File(name+".yaml", bootstrap), flags...))
}

// SVID issues a certificate of the identity "NAMESPACE/ACCOUNT" in the machine's region, and returns its directory.
func (m *Machine) SVID(identity string) string {
	m.w.Helper()
	dir := m.w.Path("svid")
	m.w.Admin(m.region, "svid", "issue", identity, "--out", dir)
	return dir
}

// RenewSVID is like [Machine.SVID], with a process that keeps the certificate current.
func (m *Machine) RenewSVID(identity string) (dir string, renewer *Process) {
	w := m.w
	w.Helper()
	dir = w.Path("svid")
	cmd := w.Command("svid", "issue", identity, "--out", dir, "--renew", "--socket", w.Replica(m.region).Sock)
	renewer = m.Launch("svid-"+path.Base(identity), cmd)
	renewer.Await("the certificate of "+identity, func() error {
		_, err := os.Stat(filepath.Join(dir, svid.CertificateFile))
		return err
	})
	return dir, renewer
}

// Gateway describes an east-west gateway. Every field is optional.
type Gateway struct {
	Name string
	// IP is the address at which it listens, and Advertise the HOST:PORT that other networks dial. The defaults are the
	// machine's address and port 7445.
	IP, Advertise string
	// SVID is the directory of its certificate. The default is a new one, which is not renewed.
	SVID string
	// Flags are more flags of "federator gateway bootstrap".
	Flags      []string
	EnvoyFlags []string
}

// EastWestGateway starts a gateway of the machine's region, and does not wait for it.
func (m *Machine) EastWestGateway(g Gateway) *Process {
	m.w.Helper()
	if g.SVID == "" {
		g.SVID = m.SVID(GatewayIdentity)
	}
	ip := cmp.Or(g.IP, m.Address())
	advertise := cmp.Or(g.Advertise, m.Address()+":7445")
	args := []string{"gateway", "bootstrap", "--svid", g.SVID, "--ip", ip, "--advertise", advertise}
	if g.Name != "" {
		args = append(args, "--name", g.Name)
	}
	return m.Envoy("gateway", m.w.Admin(m.region, append(args, g.Flags...)...), g.EnvoyFlags...)
}

// Ingress describes an Envoy of a Gateway of the Gateway API.
type Ingress struct {
	// Gateway is its "NAMESPACE/NAME". The Envoy has the identity NAMESPACE/NAME-gateway.
	Gateway string
	// Flags are more flags of "federator ingress bootstrap".
	Flags      []string
	EnvoyFlags []string
}

// IngressGateway starts an Envoy of a Gateway at the machine's address, and does not wait for it.
func (m *Machine) IngressGateway(i Ingress) *Process {
	m.w.Helper()
	args := []string{"ingress", "bootstrap", i.Gateway, "--svid", m.SVID(i.Gateway + "-gateway"), "--ip", m.Address()}
	return m.Envoy("ingress", m.w.Admin(m.region, append(args, i.Flags...)...), i.EnvoyFlags...)
}
