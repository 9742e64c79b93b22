package federation

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/external"
)

// serviceNames tells "top" which services clients can call.
type serviceNames struct{ r *Replica }

func (n serviceNames) Exists(name catalog.ServiceName) bool {
	if local := n.r.kube.Directory(); local != nil && local.Service(name, "") != nil {
		return true
	}
	return n.r.catalog.Service(name) != nil || slices.ContainsFunc(n.r.external.Statuses(), func(s external.Status) bool {
		return s.Origin.Namespace == name.Namespace && s.Origin.Name == name.Name
	})
}

func (n serviceNames) Federated() (names []string) {
	for _, s := range n.r.catalog.Services() {
		names = append(names, s.Name.String())
	}
	return names
}

func (n serviceNames) RoutedTo(backend catalog.ServiceName) []catalog.ServiceName {
	return n.r.catalog.RoutedTo(backend)
}
