package strictmtls

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/plaintextpb"
)

// Report is the result of a survey, as lines for the operator.
type Report struct {
	// Obstacles are the calls that would fail, and the clusters with sidecars of which nothing is known.
	Obstacles []string
	// Gaps say where the survey may have missed a caller.
	Gaps []string
}

// newReport merges the replies. withSidecars has the clusters whose exports of the service have sidecars.
func newReport(replies []reply, withSidecars map[string]bool, window time.Duration) Report {
	answered := map[string]bool{}
	for _, r := range replies {
		if r.err == nil {
			answered[r.replica.Cluster] = true
		}
		if r.GetHasSidecars() {
			withSidecars[r.replica.Cluster] = true
		}
	}
	report := Report{Obstacles: slices.Concat(describeCallers(replies), describeBarePods(replies))}
	for _, r := range replies {
		cluster := r.replica.Cluster
		watched := r.GetWatched().AsDuration()
		who := fmt.Sprintf("replica %s in cluster %s", r.replica.Name, cluster)
		switch {
		case len(withSidecars) == 0:
		case r.err != nil:
			line := fmt.Sprintf("%s could not be asked for plaintext callers: %.200s", who, status.Convert(r.err).Message())
			if withSidecars[cluster] && !answered[cluster] {
				report.Obstacles = append(report.Obstacles, line)
			} else {
				report.Gaps = append(report.Gaps, line)
			}
		case !r.GetHasSidecars():
		case watched < MinWindow:
			report.Obstacles = append(report.Obstacles, fmt.Sprintf("%s has just started, and may not know of open connections for another %s",
				who, (MinWindow-watched).Truncate(time.Second)+time.Second))
		case watched < window:
			report.Gaps = append(report.Gaps, fmt.Sprintf("%s knows the plaintext callers of only the last %s, because it started then",
				who, watched.Round(time.Second)))
		}
	}
	return report
}

// describeCallers lists each caller once, although it may reach sidecars that report to several replicas.
func describeCallers(replies []reply) (lines []string) {
	type key struct {
		cluster, address, pod string
		port                  uint32
	}
	latest := map[key]*plaintextpb.Caller{}
	more := false
	for _, r := range replies {
		more = more || r.GetMoreCallers()
		for _, c := range r.GetCallers() {
			k := key{r.replica.Cluster, c.GetAddress(), c.GetPod(), c.GetPort()}
			if known := latest[k]; known == nil || c.GetAge().AsDuration() < known.GetAge().AsDuration() {
				latest[k] = c
			}
		}
	}
	keys := slices.SortedFunc(maps.Keys(latest), func(a, b key) int {
		return cmp.Or(cmp.Compare(latest[a].GetAge().AsDuration(), latest[b].GetAge().AsDuration()), cmp.Compare(a.address, b.address))
	})
	for _, k := range keys[:min(len(keys), maxListed)] {
		lines = append(lines, fmt.Sprintf("%s called port %d in cluster %s in plaintext, last seen %s ago",
			describeCaller(latest[k]), k.port, k.cluster, latest[k].GetAge().AsDuration().Round(time.Second)))
	}
	if more || len(keys) > maxListed {
		lines = append(lines, "more callers used plaintext than are listed here")
	}
	return lines
}

func describeCaller(c *plaintextpb.Caller) string {
	switch {
	case c.GetPod() == "":
		return fmt.Sprintf("address %.50s", c.GetAddress())
	case c.GetWorkload() == "":
		return fmt.Sprintf("pod %.320s", c.GetPod())
	}
	return fmt.Sprintf("pod %.320s (%.320s)", c.GetPod(), c.GetWorkload())
}

// describeBarePods uses one answer from each cluster, whose replicas all see the same pods.
func describeBarePods(replies []reply) (lines []string) {
	described := map[string]bool{}
	for _, r := range replies {
		cluster := r.replica.Cluster
		if r.GetBarePodCount() == 0 || described[cluster] {
			continue
		}
		described[cluster] = true
		listed := r.GetBarePods()[:min(len(r.GetBarePods()), maxListed)]
		for _, pod := range listed {
			lines = append(lines, fmt.Sprintf("endpoint %.320s in cluster %s has no sidecar, so callers with one would not use it", pod, cluster))
		}
		if rest := int(r.GetBarePodCount()) - len(listed); rest > 0 {
			lines = append(lines, fmt.Sprintf("%d more endpoints in cluster %s have no sidecar", rest, cluster))
		}
	}
	return lines
}
