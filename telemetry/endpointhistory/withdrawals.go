package endpointhistory

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/source/setmerge"
)

// withdrawal is the end of a service's last set of endpoints.
type withdrawal struct {
	at              time.Time
	cluster, source string
	// token is the ID of the token of the last machine, if there was one.
	token string
	// hasServed is false if the service has never had an available endpoint.
	hasServed bool
}

func withdrawalOf(last *catalog.Service, hasServed bool, now time.Time) withdrawal {
	w := withdrawal{at: now, hasServed: hasServed}
	for _, b := range last.Backends {
		w.cluster = b.Set.Cluster
		w.source = b.Set.Source
		for _, e := range b.Set.Endpoints {
			w.token = setmerge.TokenOf(e.Origin)
		}
	}
	return w
}

// Withdrawal says when and how a service has left the catalog, in words that follow its name. It returns "" if the service
// exists, or has not left since this replica's start and within a day.
func (h *History) Withdrawal(name catalog.ServiceName) (how string, at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	w, hasLeft := h.left[name]
	if !hasLeft || h.services[name] != nil {
		return "", time.Time{}
	}
	how = "cluster %s stopped exporting it"
	switch w.source {
	case "file":
		how = "the services file of cluster %s stopped listing it"
	case "machine":
		how = "its last machine in cluster %s stopped registering it"
		if h.isRevoked(w.token) {
			how = "its last machine in cluster %s left; that machine's token " + w.token + " is revoked"
		}
	case "api":
		how = "its StaticService in cluster %s was deleted"
	}
	if !h.mayExport(name, w.cluster) {
		how = "cluster %s was removed, or an export rule refused its export"
	}
	return fmt.Sprintf("was withdrawn at %s, when "+how, w.at.UTC().Format(time.RFC3339), w.cluster), w.at
}

func (h *History) isRevoked(tokenID string) bool {
	if h.catalog == nil || !token.ValidID(tokenID) {
		return false
	}
	stored := h.catalog.Object(token.MachineKey(tokenID))
	return stored != nil && stored.Deleted
}

// mayExport reports whether the source of a service can have been what withdrew it.
func (h *History) mayExport(name catalog.ServiceName, cluster string) bool {
	if h.catalog == nil {
		return true
	}
	_, exists := h.catalog.Conditions().ClusterRegion[cluster]
	return exists && len(h.catalog.RefusalsOf(name)) == 0
}
