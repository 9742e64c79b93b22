//go:build e2e

package encryption

import (
	"fmt"
	"strings"

	"github.com/federator/federator/test/support/suite"
)

// callThroughEgressGateway watches only the caller's link, because the server asks for plaintext from the gateway.
func (s *site) callThroughEgressGateway() {
	suite.Full.Require(s)
	outside, exit := s.Outside("west"), s.Machine("west", "exit")
	outside.Names.Set("plain.example.com. 5 A " + outside.Address())
	outside.ServeText(81, marker)
	outside.ServeText(82, marker)
	s.Apply(fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: EgressGateway, metadata: {name: exit},
  spec: {namespaces: [shop], regions: [{name: west, exitAddresses: [%s]}], allowedNetworks: [%s]}}
---
{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: plain, namespace: shop},
  spec: {hosts: [plain.example.com], networks: [%[2]s], ports: [{port: 81, protocol: HTTP}, {port: 82, protocol: TCP}], via: exit}}`,
		exit.Address(), outside.Address()))
	leaving := s.Machine("west", "leaving")
	capture := s.Capture(marker, leaving)
	program := leaving.AsCaller("shop/frontend").Program("--mesh")
	callAll := func() (err error) {
		for _, port := range []string{":81", ":82"} {
			request := "GET /" + marker + " HTTP/1.1\r\nHost: plain.example.com\r\nConnection: close\r\n\r\n"
			if answer, failure := send(program, outside.Address()+port, request)(s.Context()); !strings.Contains(answer, marker) {
				err = fmt.Errorf("port %s answers %.60q, %v", port, answer, failure)
			}
		}
		return err
	}
	if callAll() == nil {
		s.Error("the calls were answered before the gateway ran")
	}
	exit.EgressGateway()
	s.Await("the calls to pass the gateway", callAll)
	if flows := capture.Plaintext(); len(flows) > 0 {
		s.Errorf("the marker was readable on %v", flows)
	}
}
