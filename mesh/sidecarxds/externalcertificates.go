package sidecarxds

import (
	"fmt"
	"slices"
	"strings"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"github.com/federator/federator/dataplane/clientcert"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/translate/envoy"
)

// clientCertificates are those that a sidecar has for external services. The zero value has none.
type clientCertificates struct {
	// names has commas between them, so that the value can be a part of a cache key.
	names, dir string
}

func clientCertificatesOf(node *sidecar.Node) clientCertificates {
	if len(node.ClientCertificates) == 0 {
		return clientCertificates{}
	}
	return clientCertificates{names: strings.Join(node.ClientCertificates, ","), dir: node.Secrets}
}

// lack reports whether a port needs a certificate that the sidecar does not have.
func (c clientCertificates) lack(port external.Port) bool {
	name := port.TLS.ClientCertificate()
	return name != "" && !slices.Contains(strings.Split(c.names, ","), name)
}

func missingCertificate(t target) string {
	return fmt.Sprintf("%s requires the client certificate %s; name that Secret in the pod's annotation "+
		"federator.dev/client-certificates, or on a machine pass --client-certificate %[2]s=DIR", t.Origin, t.port.TLS.ClientCertificate())
}

// secrets returns the certificate that a port presents, if it has one.
func (c clientCertificates) secrets(o *external.Origination) []*tlsv3.SdsSecretConfig {
	if o.ClientCertificate() == "" {
		return nil
	}
	return []*tlsv3.SdsSecretConfig{envoy.SecretIn(c.dir, clientcert.SecretName(o.ClientCertificate()))}
}
