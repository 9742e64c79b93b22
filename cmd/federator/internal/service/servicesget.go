package service

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
)

// Show prints the ports, DNS names, policy and clusters of the service NAMESPACE/NAME.
func Show(ctx context.Context, a *cli.App, name string) error {
	return a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		s, err := findService(ctx, agent, name)
		if err != nil {
			return err
		}
		return a.Print(s, func(p *output.Printer) { showService(p, s) })
	})
}

func findService(ctx context.Context, agent pb.OperatorClient, name string) (found *pb.ServiceSummary, err error) {
	namespace, _, ok := strings.Cut(name, "/")
	if !ok || namespace == "" {
		return nil, usage.Errorf("service %q: expected NAMESPACE/NAME, for example shop/checkout", name)
	}
	err = pages.Each(ctx, &pb.ServicesRequest{Namespace: namespace, Page: &pb.Page{}}, agent.Services, func(page *pb.ServicesResponse, _ bool) error {
		for _, s := range page.GetServices() {
			if s.GetName() == name {
				found = s
			}
		}
		return nil
	})
	if err == nil && found == nil {
		err = fmt.Errorf("service %s does not exist; to list the services, run: federator services -n %s", name, namespace)
	}
	return found, err
}

func showService(p *output.Printer, s *pb.ServiceSummary) {
	p.Line("service\t%s", s.GetName())
	p.Line("kind\t%s", serviceKind(s))
	p.Line("ports\t%s", cmp.Or(output.PortList(s.GetPorts()), "none"))
	for _, name := range s.GetDnsNames() {
		p.Line("DNS name\t%s", name)
	}
	p.Line("policy\t%s", cmp.Or(s.GetPolicy(), "built-in"))
	if backend := s.GetActiveBackend(); backend != "" {
		p.Line("active backend\t%s", backend)
	}
	p.Line("healthy\t%d of %d endpoints", s.GetHealthy(), s.GetEndpoints())
	for _, conflict := range s.GetConflicts() {
		p.Line("conflict\t%s", conflict)
	}
	p.Gap()
	p.Row("REGION", "CLUSTER", "SOURCE", "HEALTHY", "STALE")
	for _, b := range s.GetBackends() {
		p.Row(b.GetRegion(), b.GetCluster(), b.GetSource(), fmt.Sprintf("%d/%d", b.GetHealthy(), b.GetEndpoints()), output.Yes(b.GetStale()))
	}
}

func serviceKind(s *pb.ServiceSummary) string {
	if s.GetHeadless() {
		return "headless"
	}
	return "clusterset"
}
