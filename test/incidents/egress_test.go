//go:build e2e

package incidents

import (
	"fmt"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
)

// throughEgressGateway gives the row an external service, and a gateway with one Envoy. admit names the gateway's only namespace.
func (s *fixture) throughEgressGateway() (call load.Call, envoy *world.Process, admit func(namespace string)) {
	v, exit := &server{machine: s.machine()}, s.machine()
	host, service := s.name+".example", "exits/"+s.name[len("exit-"):]
	s.names.set(host, v.machine.Address())
	envoy = exit.EgressGatewayOf(service)
	admit = func(namespace string) {
		s.Apply(fmt.Sprintf("{apiVersion: federator.dev/v1alpha1, kind: EgressGateway, metadata: {name: %s}, spec: {service: %s, "+
			"namespaces: [%s], regions: [{name: west, exitAddresses: [%s]}], allowedNetworks: [%s]}}",
			s.name, service, namespace, exit.Address(), v.machine.Address()))
	}
	admit("shop")
	s.apply("ExternalService", fmt.Sprintf("{hosts: [%s], ports: [{port: %d, protocol: HTTP}], via: %s}", host, port+1, s.name))
	listener, err := v.machine.Listen("tcp", fmt.Sprint(v.machine.IP(), ":", port+1)) // via guards its port, which other rows must not share
	s.serve(v, listener, err)
	return s.frontend.Get(fmt.Sprintf("http://%s:%d/", host, port+1)), envoy, admit
}
