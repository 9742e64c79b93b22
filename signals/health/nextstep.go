package health

import (
	"cmp"
	"strings"

	"github.com/federator/federator/signals"
)

// nextSteps says what to do about each cause. NAMESPACE/NAME stands for the service, and NAMESPACE/ACCOUNT for the caller.
var nextSteps = map[signals.Cause]string{
	signals.ServerError: "read the server's log; see which requests fail: federator tap NAMESPACE/NAME --failed",
	signals.ErrorStatus: "read the server's log; see the statuses: federator tap NAMESPACE/NAME --failed",
	signals.GRPCError:   "read the server's log; see which calls fail, and their statuses: federator tap NAMESPACE/NAME --failed",
	signals.ProgramDown: "check that the program runs, and listens on the port and address of its endpoint: federator endpoints NAMESPACE/NAME",
	signals.ConnectionRefused: "start the program, correct the port if it listens on another one, or open a firewall that rejects it; " +
		"compare with: federator endpoints NAMESPACE/NAME",
	signals.ConnectTimeout: "look for a firewall or a NetworkPolicy that drops the packets, or a host that is down, at these addresses: " +
		"federator endpoints NAMESPACE/NAME",
	signals.ConnectFailed: "check the routes and firewalls between the caller and these addresses: federator endpoints NAMESPACE/NAME",
	signals.TLSExpired:    "renew the server's certificate, and check the clocks of both machines",
	signals.TLSUntrusted:  "give the server a certificate of this federation, and the caller the current roots; see: federator ca status",
	signals.TLSWrongName: "run the server with an identity that its service declares, or remove an address that now belongs to another " +
		"workload: federator endpoints NAMESPACE/NAME",
	signals.TLSCallerRejected: "renew the caller's certificate if it has expired, and give the server the current roots; see: " +
		"federator ca status",
	signals.TLSFailed: "check that the server speaks TLS on this port; see the handshake's error: federator tap NAMESPACE/NAME --failed",
	signals.Reset: "check whether the program crashes or does not listen behind its sidecar, and read its log; see which requests fail: " +
		"federator tap NAMESPACE/NAME --failed",
	signals.Closed: "check whether the program crashes, is at its limit of connections or does not listen behind its sidecar, " +
		"and that the caller speaks its protocol, at: federator endpoints NAMESPACE/NAME",
	signals.BrokenResponse: "look for a crash or a write timeout in the server's log; see which requests break off: " +
		"federator tap NAMESPACE/NAME --failed",
	signals.Timeout: "make the server faster, or raise the timeout; see which policy or route sets it: " +
		"federator resolve NAMESPACE/NAME --path /",
	signals.NoAnswer: "find out what the server is waiting for, which may be the rest of a request's body; see which requests hang: federator tap NAMESPACE/NAME --failed",
	signals.DeadlineExceeded: "find out why the server is slow to end its streams, or give the callers a longer deadline; see which calls expire: " +
		"federator tap NAMESPACE/NAME --failed",
	signals.CallerLeft: "check whether the server hangs, or the callers' timeout is too short; see how long they wait: " +
		"federator tap NAMESPACE/NAME --failed",
	signals.NoEndpoint:     "start a server, or repair its health check; see: federator endpoints NAMESPACE/NAME",
	signals.MissingBackend: "correct the name and port of the route's backend, or export it; see the status: federator get all",
	signals.InjectedFault: "unless a drill or a test is running, remove the fault from its TrafficPolicy; see which one has it: " +
		"federator resolve NAMESPACE/NAME --path /",
	signals.FixedResponse: "when the maintenance is over, remove fixedResponse from its TrafficPolicy; see which one has it: " +
		"federator resolve NAMESPACE/NAME --path /",
	signals.UnresolvedName: "correct the host name, or the DNS server that the callers use",
	signals.ProtocolError: "check that the port's name or appProtocol declares the protocol that the server speaks; see the error: " +
		"federator tap NAMESPACE/NAME --failed",
	signals.KeysUnavailable: "check that the gateway can reach the JWKS URL of its EdgePolicy, and trusts its certificate; see: federator get all",
	signals.AuthUnavailable: "check that the authorization server runs, answers within the timeout, and lets the gateway call it; " +
		"see which policy names it: federator top NAMESPACE/NAME --by cause,rule",
	signals.ProcessorFailed: "check that the processor runs and lets the gateway call it, and read its log; " +
		"see which policy names it: federator top NAMESPACE/NAME --by cause,rule",
	signals.ProcessorTimeout: "make the processor faster, or raise externalProcessor.timeout; " +
		"see which policy names it: federator top NAMESPACE/NAME --by cause,rule",
	signals.LimitUnavailable: "check that the servers can reach the replicas of their region: federator status",

	signals.Denied: "if the caller needs this access, correct the policy; see the decision for a request: " +
		"federator resolve NAMESPACE/NAME --as NAMESPACE/ACCOUNT --path /PATH",
	signals.RateLimited: "raise the limit, or make the caller send less; see its rate: federator top NAMESPACE/NAME --by caller,cause,rule",
	signals.EgressDenied: "if the caller needs the destination, allow it in the EgressPolicy; the caller's Envoy logs each address as " +
		`"egress denied"`,
	signals.PlaintextRefused: "give the caller a sidecar or a certificate, or exempt the port, as that of an admission webhook must be; see its address: " +
		"federator tap NAMESPACE/NAME --failed",
}

// externalSteps replace those that speak of endpoints and of the federation's certificates.
var externalSteps = map[signals.Cause]string{
	signals.ServerError:       "check the provider's status; see which requests fail: federator tap NAMESPACE/NAME --failed",
	signals.GRPCError:         "check the provider's status; see which calls fail: federator tap NAMESPACE/NAME --failed",
	signals.Reset:             "check the provider's status; see which requests fail: federator tap NAMESPACE/NAME --failed",
	signals.BrokenResponse:    "check the provider's status; see which requests break off: federator tap NAMESPACE/NAME --failed",
	signals.ConnectionRefused: "check that the provider is up, and the host and port of the ExternalService",
	signals.ConnectTimeout:    "check that the provider is up, and that no firewall drops the packets to it",
	signals.ConnectFailed:     "check the routes and firewalls between the caller and the provider",
	signals.Closed:            "check that the provider is up, and accepts connections from the caller's address",
	signals.TLSUntrusted:      "have the provider repair its certificate, or add its CA to tls.caCertificates of the ExternalService",
	signals.TLSWrongName:      "correct the host of the ExternalService, or have the provider repair its certificate",
	signals.TLSCallerRejected: "give the ExternalService the tls.clientCertificateRef that the provider requires, or renew that certificate",
	signals.Timeout:           "ask the provider why it is slow, or raise the timeout of the ExternalService",
	signals.MissingBackend:    "correct the ExternalService, or give the caller its client certificate; see the status: federator get all",
	signals.InjectedFault:     "unless a test is running, remove the fault from the ExternalService",
}

// nextStep says what to do about an outcome.
func nextStep(to Destination, o Outcome) string {
	step := cmp.Or(nextSteps[o.Cause], "see why Envoy ends the requests: federator tap NAMESPACE/NAME --failed")
	if to.External {
		step = cmp.Or(externalSteps[o.Cause], step)
	}
	switch {
	case to.Gateway: // which is no service
		if advice, _, found := strings.Cut(step, "resolve NAMESPACE/NAME"); found {
			step = advice + "resolve https://HOST/PATH"
		}
	case o.Proxyless && o.Cause == signals.GRPCError: // which no tap sees
		step = "read the server's log; see which callers and versions fail: federator top NAMESPACE/NAME --by caller,version,region"
	case o.TCP && o.Cause == signals.TLSFailed:
		step = "check that the server speaks TLS on this port"
	case o.TCP && o.Cause == signals.Denied:
		step = "if the caller needs this access, correct the policy; see the decision: federator resolve NAMESPACE/NAME --as NAMESPACE/ACCOUNT"
	}
	switch o.Cause {
	case signals.ConnectionRefused, signals.ConnectTimeout, signals.ConnectFailed, signals.Closed, signals.Reset:
		if !to.External && o.Region != "" && o.ClientRegion != "" && o.Region != o.ClientRegion {
			step = "if " + o.Region + " is in another network, first check the east-west gateways of both regions; otherwise " + step
		}
	}
	return strings.NewReplacer("NAMESPACE/NAME", to.Name.String(), "NAMESPACE/ACCOUNT", cmp.Or(o.Caller, "NAMESPACE/ACCOUNT")).Replace(step)
}
