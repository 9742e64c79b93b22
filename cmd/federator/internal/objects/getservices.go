package objects

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

// isServices reports whether a word is one of kubectl's names for services. Services are not a kind in the registry, because
// most services come from Kubernetes or from an agent's file.
func isServices(word string) bool {
	return slices.Contains([]string{"services", "service", "svc"}, strings.ToLower(word))
}

// getServices answers "get services [NAME]" with the commands "services list" and "services get".
func getServices(get *cobra.Command, namespace string, names []string) error {
	for _, flag := range []string{"cluster", "consistent", "from-clusters"} {
		if get.Flags().Changed(flag) {
			return usage.Errorf("--%s does not apply to services; for those that were applied, run: federator get staticservices", flag)
		}
	}
	verb := "list"
	switch {
	case len(names) > 1:
		return usage.Errorf("expected at most one service, found %d", len(names))
	case len(names) == 1:
		verb = "get"
		if namespace != "" && !strings.Contains(names[0], "/") {
			names = []string{namespace + "/" + names[0]}
		}
	}
	cmd, _, err := get.Root().Find([]string{"services", verb})
	if verb == "list" {
		err = errors.Join(err, cmd.Flags().Set("namespace", namespace))
	}
	if err != nil {
		return err
	}
	cmd.SetContext(get.Context())
	return cmd.RunE(cmd, names)
}
