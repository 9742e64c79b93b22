package explain

import (
	"slices"
	"strings"

	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/dataplane/sidecar"
	"github.com/federator/federator/internal/policy/serverport"
)

// ifConnected corrects the decision of the sidecars of some pods, and returns it. A sidecar that is connected to no replica
// decides by the policies that it received last, which no replica knows.
func (s *servers) ifConnected(d *routespb.Access, pods ...sidecar.PodName) *routespb.Access {
	var names []string
	for _, pod := range pods {
		if s.directory != nil && s.directory.Pod(pod.Namespace, pod.Name) != nil && s.sidecars().Lacks(pod.Namespace, pod.Name) {
			names = append(names, pod.Namespace+"/"+pod.Name)
		}
	}
	if len(names) == 0 || d.Decision != routespb.Allowed && d.Decision != routespb.Denied {
		return d
	}
	slices.Sort(names)
	d.Reason = "the current policies say " + d.Decision + " (" + d.Reason + "), but the sidecar of pod " +
		strings.Join(brief.Most(slices.Compact(names), maxSuggested), ", ") +
		" is connected to no replica, and applies those that it received last; run federator check"
	d.Decision = routespb.Unknown
	return d
}

// podsAt returns the pods of those endpoints that have a sidecar in this replica's cluster.
func (s *servers) podsAt(endpoints ...serverport.Endpoint) (pods []sidecar.PodName) {
	for _, e := range endpoints {
		if e.Sidecar && e.Set.Cluster == s.cluster && s.directory != nil {
			pods = append(pods, s.directory.Destination(e.At, "").Pod)
		}
	}
	return pods
}
