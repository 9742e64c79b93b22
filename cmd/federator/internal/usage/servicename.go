package usage

import (
	"slices"
	"strings"
)

// ServiceName returns NAMESPACE/NAME for a service's DNS name, or for a plain name if namespace is set. It returns anything else
// unchanged. That includes the names in cluster.local and those of one region, which lead to other endpoints than the service's.
func ServiceName(written, namespace string) string {
	if strings.ContainsAny(written, "/:") {
		return written
	}
	labels := strings.Split(strings.ToLower(strings.TrimSuffix(written, ".")), ".")
	switch {
	case len(labels) == 1 && namespace != "":
		return namespace + "/" + written
	case len(labels) < 3 || labels[2] != "svc":
		return written
	case slices.Equal(labels[3:], []string{"cluster", "local"}), len(labels) > 5 && labels[4] == "region":
		return written
	}
	return labels[1] + "/" + labels[0]
}
