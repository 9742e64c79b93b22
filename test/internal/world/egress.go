package world

import (
	"fmt"

	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/test/support/envoy"
)

// EgressGateway starts an Envoy of the default service of egress gateways under "federator run", and waits until it is
// registered. The flags are more flags of "federator egress bootstrap".
func (m *Machine) EgressGateway(flags ...string) *Process {
	m.w.Helper()
	return m.EgressGatewayOf(gateway.DefaultService, flags...)
}

// EgressGatewayOf is like [Machine.EgressGateway], for the service "NAMESPACE/NAME".
func (m *Machine) EgressGatewayOf(service string, flags ...string) *Process {
	m.w.Helper()
	args := []string{"egress", "bootstrap", "--service", service, "--svid", m.SVID(service), "--ip", m.Address()}
	bootstrap := m.w.File("egress.yaml", m.w.Admin(m.region, append(args, flags...)...))
	run := []string{
		"--service", service,
		"--port", fmt.Sprint("tunnel=", gateway.TunnelPort),
		"--check", fmt.Sprintf("http:%d/ready", gateway.StatusPort),
		"--",
	}
	p := m.As(service).Run("egress", append(run, envoy.Command(m.w, bootstrap).Args...)...)
	p.AwaitRegistration(service)
	return p
}
