package objects

import (
	"strings"

	"github.com/spf13/cobra"

	agentcmd "github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/service"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

// listOf returns "services", "endpoints" or "regions" for one of their names in kubectl's style, and otherwise "". They are not
// kinds in the registry, because they are not applied: most services come from Kubernetes or from an agent's file.
func listOf(word string) string {
	switch strings.ToLower(word) {
	case "services", "service", "svc":
		return "services"
	case "endpoints", "endpoint", "ep":
		return "endpoints"
	case "regions", "region":
		return "regions"
	}
	return ""
}

// getList answers "get services", "get endpoints" and "get regions".
func (c commands) getList(get *cobra.Command, list, namespace string, names []string) error {
	for _, flag := range []string{"cluster", "consistent", "from-clusters", "from-backup"} {
		if get.Flags().Changed(flag) {
			return usage.Errorf("--%s does not apply to %s; for the services that were applied, run: federator get staticservices", flag, list)
		}
	}
	ctx := get.Context()
	switch {
	case c.Format == nameFormat:
		return usage.Errorf("--output name applies only to objects; for %s, use --output json", list)
	case list == "regions" && (len(names) > 0 || namespace != ""):
		return usage.Errorf("expected neither a name nor a namespace after regions")
	case list == "regions":
		return agentcmd.ListRegions(ctx, c.App)
	case len(names) > 1:
		return usage.Errorf("expected at most one service, found %d", len(names))
	case list == "endpoints" && len(names) == 0:
		return usage.Errorf("expected a service, as in: federator get endpoints shop/checkout; to list the services, run: federator get services")
	case list == "endpoints":
		return service.ListEndpoints(ctx, c.App, &pb.EndpointsRequest{Service: usage.ServiceName(names[0], namespace)})
	case len(names) == 1:
		return service.Show(ctx, c.App, usage.ServiceName(names[0], namespace))
	}
	return service.List(ctx, c.App, &pb.ServicesRequest{Namespace: namespace})
}
