package cause

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// WrongProtocol describes the mistake of a caller whose request has failed with a cause, because it used a version of HTTP that
// the port of a cluster does not declare. Otherwise it returns "". Many servers speak both versions, so the version alone is no
// mistake.
func (e *Ending) WrongProtocol(v *ir.View, c signals.Cause, cluster, version string) string {
	got, sent := e.earlierAttempts()
	version = cmp.Or(sent, version)
	// A gRPC server closes the connection, and may have sent its first frame by then.
	mayBeMismatch := c == signals.ProtocolError || c == signals.Reset && (version == "HTTP/1.1" || got == ir.GotNothing)
	if !mayBeMismatch || cluster == "" || ir.IsExternal(cluster) {
		return ""
	}
	_, _, local := ir.ParseLocalCluster(cluster)
	name := ir.ServiceOfTarget(cluster)
	for _, s := range (Call{Local: local, Service: name, Version: name}).services(v) {
		port := s.Input.Service.TCPPort(ir.PortOfCluster(cluster))
		declared := access.DeclaredProtocol(port.Name, port.AppProtocol)
		if slices.Contains(otherVersion[version], declared) {
			return fmt.Sprintf("%s to port %d, which declares %s", version, port.Number, declared)
		}
	}
	return ""
}

// otherVersion has, for each of Envoy's names of a version, the protocols of the ports that need not speak it.
var otherVersion = map[string][]string{
	"HTTP/1.1": {"grpc", "http2", "h2c"},
	"HTTP/2":   {"http", "ws"},
}
