package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/policy/serverport"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/peering/pb"
)

// Problem xds-port (warning): A replica cannot open its xDS port.
//
// Problem xds-refused (error): An [xDS client](xds.md) rejects its configuration.
//
// Problem xds-stalled (error): A gRPC program has [stopped following xDS](../CHANGELOG.md#040-commit-32392591). Restart it with a new
// bootstrap.
//
// Problem xds-certificate-rejected (error): The replicas reject a workload's certificate, so it keeps its last configuration. Restart the
// pod, or issue a new certificate.
//
// Problem xds-kept (warning): A client keeps part of its earlier configuration, because the replica [has no data of another
// region](xds.md#when-replicas-are-lost).
//
// Problem xds-unknown (info): An xDS client requests a service or port that does not exist.
//
// Problem mtls-not-offered (error): A service requires [mTLS](xds.md#mtls), and one of its clusters lists no identity for it.

// checkXDS reports a failing xDS port, and clients of this replica that reject their configuration or
// request unknown services.
func (v *View) checkXDS() (out []problem) {
	if v.XDS.GetError() != "" {
		found, action, _ := strings.Cut(v.XDS.GetError(), "; ")
		out = append(out, problem{severity: warning, code: "xds-port", subject: v.replicaSubject(), expected: "the replica serves xDS", found: "it " + found, action: action})
	}
	for _, r := range v.XDS.GetRejections() {
		out = append(out, problem{severity: severe, code: "xds-certificate-rejected", subject: fmt.Sprintf("workload %s at %s", r.GetIdentity(), r.GetAddress()),
			expected: "a certificate that the replicas accept",
			found:    fmt.Sprintf("its handshake failed, so it keeps its last endpoints and policies: %q", r.GetReason()),
			action: "give it a new certificate: restart its pod, or on a machine the command that writes its certificate. " +
				"The workloads of a region that was removed and added again all need one. This report ends three minutes after the last attempt"})
	}
	for _, c := range v.XDS.GetClients() {
		for _, s := range c.GetSubscriptions() {
			subject := fmt.Sprintf("xDS client %s (%s at %s)", c.GetId(), c.GetIdentity(), c.GetAddress())
			if len(s.GetRefused()) > 0 {
				advice := "read the requirements for this client in docs/xds.md"
				if c.GetRole() == "gateway" {
					advice = "check that the gateway's --ip is an address of its machine, and that no other program uses its ports (docs/networks.md)"
				}
				if c.GetRole() == "ingress" {
					advice = "check that Envoy may open the Gateway's ports, and can read its certificate files (docs/ingress.md)"
				}
				out = append(out, problem{severity: severe, code: "xds-refused", subject: subject, affects: v.scopeOfClient(c),
					expected: "the client accepts its configuration",
					found:    fmt.Sprintf("%q rejects %s %q, and keeps its previous configuration: %q", c.GetUserAgent(), s.GetType(), s.GetRefused(), s.GetReason()),
					action:   advice + ", and inspect its configuration: federator xds config --for " + c.GetId()})
			}
			switch s.GetState() {
			case "stalled":
				out = append(out, problem{severity: severe, code: "xds-stalled", subject: subject,
					expected: "the client watches every resource that its listener refers to",
					found: fmt.Sprintf("%q does not watch %q, so it ignores changes of endpoints and of allowed callers",
						c.GetUserAgent(), s.GetAffected()),
					action: "grpc-go does this if its bootstrap has several entries in xds_servers, as those of release 0.3 and earlier have. " +
						"Restart the program with a new bootstrap from: federator xds bootstrap"})
			case "kept":
				out = append(out, problem{severity: warning, code: "xds-kept", subject: subject,
					expected: "the client has the replica's configuration",
					found: fmt.Sprintf("it keeps its earlier %s %q, because the replica has no data of another region yet",
						s.GetType(), s.GetAffected()),
					action: "this ends when the replica has reached every region; see which one it lacks: federator status"})
			}
			if len(s.GetUnknown()) > 0 {
				out = append(out, problem{severity: info, code: "xds-unknown", subject: subject, expected: "the client requests NAME.NAMESPACE[:PORT] of an existing service",
					found: fmt.Sprintf("it requests %q", s.GetUnknown()), action: "ignore this if the service will be exported soon; otherwise compare the client's target with the output of federator services"})
			}
		}
	}
	return out
}

// scopeOfClient returns the replica's region, and the Gateway if the client is one of its Envoys.
func (v *View) scopeOfClient(c *pb.XDSClient) feature.Scope {
	scope := feature.OfRegion(v.Self.Region)
	if id, err := identity.ParseIDString(c.GetIdentity()); err == nil && c.GetRole() == "ingress" {
		scope.Add(feature.OfGateway(traffic.Name{Namespace: id.Namespace, Name: strings.TrimSuffix(id.Name, ingress.Account(""))}))
	}
	return scope
}

// checkMTLS reports the problems of services that require mTLS.
func (v *View) checkMTLS() (out []problem) {
	for _, s := range v.Services {
		for _, cluster := range v.Conditions.MTLS[s.Name.String()].Lacking(s, v.TrustDomain) {
			out = append(out, problem{severity: severe, code: "mtls-not-offered", subject: "service " + s.Name.String() + " in cluster " + cluster,
				affects:  feature.OfService(s.Name),
				expected: "identities of " + v.TrustDomain + ", since the service requires mTLS", found: "no identities, so no xDS client is sent to this cluster", action: serverport.HowToSetIdentities})
		}
	}
	return slices.Concat(out, v.checkMTLSPorts(), v.checkSharedServers(), v.checkAccess())
}
