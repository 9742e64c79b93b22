package xdsclients

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

var (
	codeXDSPort    = problem.Clients.Declare("xds-port", problem.Warning, "xDS port cannot be opened")
	codeXDSRefused = problem.Clients.Declare("xds-refused", problem.Error, "Client rejects its configuration",
		problem.See("../clients/grpc.md"))
	codeXDSStalled = problem.Clients.Declare("xds-stalled", problem.Error, "Client no longer follows xDS",
		problem.See("sidecars.md#when-an-xds-client-loses-its-replica"), problem.Follows(problem.PausedReplica))
	codeXDSCertificateRejected = problem.Clients.Declare("xds-certificate-rejected", problem.Error, "Workload's certificate is rejected",
		problem.Has(problem.HurtsAsError))
	codeXDSKept = problem.Clients.Declare("xds-kept", problem.Warning, "Client keeps old configuration",
		problem.See("sidecars.md#when-an-xds-client-loses-its-replica"))
	codeXDSUnknown = problem.Clients.Declare("xds-unknown", problem.Info, "Client requests an unknown service")
)

// ServerSnapshot is the xDS port of a replica with its clients, at one moment.
type ServerSnapshot struct{ XDS *pb.XDSServer }

// Examine reports a failing xDS port, and clients of this replica that reject their configuration or
// request unknown services.
func (snapshot *ServerSnapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	server := snapshot.XDS
	if server.GetError() != "" {
		found, action, _ := strings.Cut(server.GetError(), "; ")
		out = append(out, feature.Problem{Code: codeXDSPort, Subject: "replica " + facts.Replica,
			Expected: "the replica serves xDS",
			Found:    "it " + found,
			Action:   action})
	}
	workloads := feature.Workloads{Facts: facts}
	for _, r := range server.GetRejections() {
		address, _ := netip.ParseAddr(r.GetAddress()) // the replica wrote it
		scope := workloads.Scope(r.GetIdentity(), address)
		scope.Add(feature.OfRegion(facts.Region))
		out = append(out, feature.Problem{Code: codeXDSCertificateRejected,
			Subject:  workloadSubject(r.GetIdentity(), r.GetAddress()),
			Affects:  scope,
			Expected: "a certificate that the replicas accept",
			Found: fmt.Sprintf("its handshake failed, so it keeps its last endpoints and policies, and its mTLS fails: %q",
				r.GetReason()),
			Action: feature.HowToRenew + ". " +
				"The workloads of a region that was removed and added again all need one. " +
				"This report ends at most three minutes after the last attempt"})
	}
	for _, c := range server.GetClients() {
		for _, s := range c.GetSubscriptions() {
			subject := fmt.Sprintf("xDS client %s (%s at %s)", c.GetId(), c.GetIdentity(), c.GetAddress())
			if len(s.GetRefused()) > 0 {
				advice := "read the requirements for this client in docs/clients/grpc.md"
				if c.GetRole() == "gateway" {
					advice = "check that the gateway's --ip is an address of its machine, " +
						"and that no other program uses its ports (docs/install/networks.md)"
				}
				if c.GetRole() == "ingress" {
					advice = "check that Envoy may open the Gateway's ports, and can read its certificate files (docs/ingress/machines.md)"
				}
				out = append(out, feature.Problem{Code: codeXDSRefused, Subject: subject,
					Expected: "the client accepts its configuration",
					Found: fmt.Sprintf("%q rejects %s %q, and keeps its previous configuration: %q",
						c.GetUserAgent(), s.GetType(), s.GetRefused(), s.GetReason()),
					Action:  advice + ", and inspect its configuration: federator xds config --for " + c.GetId(),
					Affects: scopeOfClient(facts, c)})
			}
			switch s.GetState() {
			case "stalled":
				out = append(out, feature.Problem{Code: codeXDSStalled, Subject: subject,
					Expected: "the client watches every resource that its listener refers to",
					Found: fmt.Sprintf("%q does not watch %q, so it ignores changes of endpoints and of allowed callers",
						c.GetUserAgent(), s.GetAffected()),
					Action: "grpc-go does this if its bootstrap has several entries in xds_servers. " +
						"Restart the program with a new bootstrap from: federator xds bootstrap"})
			case "kept":
				out = append(out, feature.Problem{Code: codeXDSKept, Subject: subject,
					Expected: "the client has the replica's configuration",
					Found: fmt.Sprintf("it keeps its earlier %s %q, because the replica has no data of another region yet",
						s.GetType(), s.GetAffected()),
					Action: "this ends when the replica has reached every region; see which one it lacks: federator status"})
			}
			if len(s.GetUnknown()) > 0 {
				out = append(out, feature.Problem{Code: codeXDSUnknown, Subject: subject,
					Expected: "the client requests NAME.NAMESPACE[:PORT] of an existing service",
					Found:    fmt.Sprintf("it requests %q", s.GetUnknown()),
					Action: "ignore this if the service will be exported soon; " +
						"otherwise compare the client's target with the output of federator services"})
			}
		}
	}
	return feature.OfRegion(facts.Region).Cover(append(out, checkEnvoyVersions(facts.Replica, server.GetClients())...))
}

// scopeOfClient returns the replica's region, and the Gateway if the client is one of its Envoys.
func scopeOfClient(facts *feature.Facts, c *pb.XDSClient) feature.Scope {
	scope := feature.OfRegion(facts.Region)
	if id, err := identity.ParseIDString(c.GetIdentity()); err == nil && c.GetRole() == "ingress" {
		scope.Add(feature.OfGateway(traffic.Name{Namespace: id.Namespace, Name: strings.TrimSuffix(id.Name, ingress.Account(""))}))
	}
	return scope
}
