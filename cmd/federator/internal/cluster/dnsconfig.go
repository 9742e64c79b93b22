package cluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dns/resolverconfig"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/settingspb"
	"github.com/federator/federator/internal/brief"
)

// dnsConfig is the JSON output of "dns config".
type dnsConfig struct {
	Program       string   `json:"program"`
	Configuration string   `json:"configuration"`
	Warnings      []string `json:"warnings"`
}

func (a *app) dnsConfigCmd() *cobra.Command {
	var service, port string
	programs := strings.Join(resolverconfig.Programs(), ", ")
	cmd := &cobra.Command{
		Use: "config PROGRAM", Short: "Print the configuration of a resolver or a proxy, with this region's addresses",
		Args: usage.Args(oneProgram), ValidArgs: resolverconfig.Programs(),
		Long: `Print the tested configuration with which a program resolves the names of services. It keeps
working while replicas are down. Its first line says where to put it. PROGRAM is one of:
` + programs + `. If you are free to choose, use unbound.

Ask a replica of the region in which the program runs, and repeat the command when you add
or remove replicas. For the pods of a Kubernetes cluster, use "federator dns install".`,
		Example: "  federator dns config unbound\n  federator dns config haproxy --service shop/checkout --port http=8080",
		RunE: func(cmd *cobra.Command, args []string) error {
			program := args[0]
			if !slices.Contains(resolverconfig.Programs(), program) {
				return usage.Errorf("PROGRAM %.64q: expected one of %s", program, programs)
			}
			if !isProxy(program) && (cmd.Flags().Changed("service") || cmd.Flags().Changed("port")) {
				return usage.Errorf("--service and --port are only for nginx and haproxy")
			}
			in, err := proxyTarget(service, port)
			if err != nil {
				return err
			}
			return a.printDNSConfig(cmd.Context(), program, in)
		},
	}
	cmd.Flags().StringVar(&service, "service", "shop/checkout", "the service to which nginx or haproxy sends requests, as NAMESPACE/NAME")
	cmd.Flags().StringVar(&port, "port", "http=8080", "the port of that service's endpoints, as NAME=NUMBER")
	return cmd
}

func oneProgram(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("expected one PROGRAM of %s", strings.Join(resolverconfig.Programs(), ", "))
	}
	return nil
}

func isProxy(program string) bool { return program == "nginx" || program == "haproxy" }

func proxyTarget(service, port string) (in resolverconfig.Input, err error) {
	if in.Service, err = catalog.ParseServiceName(service); err != nil {
		return in, usage.Errorf("--service: %v", err)
	}
	name, text, _ := strings.Cut(port, "=")
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || number == 0 || catalog.ValidateLabel("port", name) != nil {
		return in, usage.Errorf("--port %.64q: expected NAME=NUMBER, such as http=8080", port)
	}
	in.PortName = name
	in.Port = uint16(number)
	return in, nil
}

func (a *app) printDNSConfig(ctx context.Context, program string, in resolverconfig.Input) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	servers, err := a.NameServers(ctx)
	if err != nil {
		return err
	}
	in.Zone = servers.GetZone()
	if in.Own, err = resolveAll(ctx, servers.GetOwn()); err != nil {
		return err
	}
	if program == "dnsmasq" {
		if in.Others, err = resolveAll(ctx, servers.GetOthers()); err != nil {
			return err
		}
	}
	for _, network := range servers.GetClientNetworks() {
		prefix, err := netip.ParsePrefix(network)
		if err != nil {
			return err
		}
		in.ClientNetworks = append(in.ClientNetworks, prefix)
	}
	text, err := resolverconfig.Render(program, in)
	if err != nil {
		return err
	}
	result := dnsConfig{Program: program, Configuration: text, Warnings: dnsConfigWarnings(program, servers)}
	if isProxy(program) {
		err := a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
			warnings, err := proxyWarnings(ctx, agent, program, in)
			result.Warnings = append(result.Warnings, warnings...)
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, warning := range result.Warnings {
		a.Progress("warning: " + warning)
	}
	return a.PrintResult(result, strings.TrimSuffix(text, "\n"))
}

func dnsConfigWarnings(program string, servers *settingspb.NameServers) []string {
	warnings := []string{}
	if servers.GetInPod() {
		warnings = append(warnings, "the replicas run in pods, whose addresses change; replace them with that of a load balancer")
	}
	if program == "dnsmasq" && len(servers.GetOthers()) == 0 {
		warnings = append(warnings, "lookups will fail while all replicas of this region are down, because no other region of this network "+
			"knows its clients; list them under clients in the services file, or use: federator dns config unbound")
	}
	return warnings
}

// proxyWarnings reports a service or a port that does not exist. That is no error, because the proxy may be set up first.
func proxyWarnings(ctx context.Context, agent pb.OperatorClient, program string, in resolverconfig.Input) ([]string, error) {
	var ports []string
	for request := (&pb.EndpointsRequest{Service: in.Service.String(), Page: &pb.Page{}}); ; {
		found, err := agent.Endpoints(ctx, request)
		if status.Code(err) == codes.NotFound {
			return []string{"--service: " + status.Convert(err).Message()}, nil
		}
		if err != nil {
			return nil, err
		}
		for _, e := range found.GetEndpoints() {
			for name, number := range e.GetPorts() {
				if number == uint32(in.Port) && (name == in.PortName || program == "nginx") { // nginx uses only the number
					return nil, nil
				}
				ports = append(ports, fmt.Sprintf("%s=%d", name, number))
			}
		}
		if request.Page.After = found.GetNextPage(); request.Page.After == "" {
			break
		}
	}
	warning := fmt.Sprintf("--port: no endpoint of %s has the port %s=%d", in.Service, in.PortName, in.Port)
	if len(ports) > 0 {
		slices.Sort(ports)
		warning += "; they have " + brief.List(slices.Compact(ports), 5)
	}
	return []string{warning}, nil
}

// resolveAll turns HOST:PORT into IP:PORT, because a resolver cannot look up its own servers.
func resolveAll(ctx context.Context, addresses []string) (resolved []netip.AddrPort, err error) {
	for _, address := range addresses {
		host, text, _ := net.SplitHostPort(address)
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("a replica has the DNS address %q: expected HOST:PORT", address)
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			return nil, fmt.Errorf("a replica has the DNS address %q, which this machine cannot resolve: %w", address, err)
		}
		resolved = append(resolved, netip.AddrPortFrom(ips[0].Unmap().WithZone(""), uint16(port)))
	}
	return resolved, nil
}
