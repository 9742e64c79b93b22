package service

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/routespb"
)

func (a *app) explainCmd() *cobra.Command {
	request := &routespb.ExplainRequest{}
	var headers, query []string
	var machine bool
	cmd := &cobra.Command{
		Use:   "explain NAMESPACE/POD HOST:PORT",
		Short: "Explain a call from a pod or a machine: what it matches, whether it uses mTLS, and which rule decides",
		Long: `Explain what happens when the program in a pod connects to an address: which Service or pod
the address belongs to, whether the sidecar reads HTTP, which route applies, whether the call
uses mTLS, and which access or egress rule allows or denies it. No call is made.

HOST is an IP address or the DNS name of a Service. The replica must run in the pod's cluster.

With --machine, the first argument is the NAMESPACE/ACCOUNT of a program under "federator run
--mesh". Ask a replica of that machine's region.`,
		Example: `  federator explain shop/web-abc12 10.96.3.4:80 --context west-1
  federator explain shop/web-abc12 cart:80 --method POST --path /items --context west-1
  federator explain shop/frontend web.shop.svc.clusterset.local:8080 --machine`,
		Args: usage.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := addHeadersAndQuery(request, headers, query); err != nil {
				return err
			}
			caller := args[0]
			if machine {
				caller = routespb.MachinePrefix + caller
			}
			return a.explainCall(cmd.Context(), &routespb.ExplainCallRequest{
				Pod: caller, Destination: args[1], Method: request.GetMethod(), Path: request.GetPath(), Headers: request.GetHeaders(),
			})
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&machine, "machine", false, "the caller is a machine with a sidecar, and the first argument is its identity")
	flags.StringVar(&request.Path, "path", "", "the path of an HTTP request (default: /)")
	flags.StringVar(&request.Method, "method", "", "the method of an HTTP request (default: GET)")
	flags.StringArrayVar(&headers, "header", nil, "a header of the request, as NAME=VALUE; can be repeated")
	flags.StringArrayVar(&query, "query", nil, "a query parameter of the request, as NAME=VALUE; can be repeated")
	return cmd
}

func (a *app) explainCall(ctx context.Context, request *routespb.ExplainCallRequest) error {
	return askRoutes(ctx, a, routespb.RoutesClient.ExplainCall, request, showCall)
}

func showCall(p *output.Printer, r *routespb.ExplainCallResponse) {
	caller := "pod " + r.GetPod()
	if fromMachine(r) {
		caller = "a machine"
	}
	p.Line("from\t%s, %s", caller, cmp.Or(r.GetIdentity(), "without a sidecar"))
	p.Line("to\t%s, %s", r.GetAddress(), describeMatch(r))
	p.Line("protocol\t%s: %s", strings.ToUpper(r.GetProtocol()), r.GetProtocolReason())
	routing := r.GetRouting()
	if r.GetProtocol() == routespb.ProtocolHTTP && r.GetMatch() != routespb.MatchOutside {
		p.Line("request\t%s %s", routing.GetMethod(), routing.GetPath())
		showRoute(p, routing)
	}
	p.Line("mTLS\t%s: %s", r.GetMtls(), r.GetMtlsReason())
	showAccess(p, r.GetAccess())
	if r.GetExit() != "" {
		p.Line("exit\t%s", r.GetExit())
	}
	showRouting(p, routing)
	output.ShowWarningsAfterGap(p, r.GetWarnings())
}

func fromMachine(r *routespb.ExplainCallResponse) bool {
	return strings.HasPrefix(r.GetPod(), routespb.MachinePrefix)
}

func describeMatch(r *routespb.ExplainCallResponse) string {
	switch r.GetMatch() {
	case routespb.MatchService:
		return "Service " + r.GetTarget() + " in this cluster"
	case routespb.MatchClusterset:
		if fromMachine(r) {
			return "service " + r.GetTarget()
		}
		return "the clusterset IP of " + r.GetTarget()
	case routespb.MatchEndpoint:
		return "an endpoint of a service"
	case routespb.MatchPod:
		return "pod " + r.GetTarget()
	case routespb.MatchCluster:
		return "an address in the cluster that is no port of a Service or pod"
	}
	if r.GetTarget() != "" {
		return "external service " + r.GetTarget()
	}
	if fromMachine(r) {
		return "outside the mesh"
	}
	return "outside the cluster"
}
