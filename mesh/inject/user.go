package inject

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/dataplane/sidecar"
)

// UserRangeAnnotation is the range of user IDs that OpenShift admits in a namespace, as FIRST/COUNT or FIRST-LAST.
const UserRangeAnnotation = "openshift.io/sa.scc.uid-range"

// userIn returns the user for the sidecars of a namespace with these annotations, or 0 for [sidecar.User]. OpenShift
// gives the first ID of the range to the pod's own containers, so the sidecar takes the last.
func userIn(namespace map[string]string) int64 {
	text := namespace[UserRangeAnnotation]
	firstText, secondText, counted := strings.Cut(text, "/")
	if !counted {
		firstText, secondText, _ = strings.Cut(text, "-")
	}
	first, firstErr := strconv.ParseInt(firstText, 10, 32)
	last, lastErr := strconv.ParseInt(secondText, 10, 32)
	if counted {
		last += first - 1
	}
	if firstErr != nil || lastErr != nil || first < 0 || last < first || last > math.MaxInt32 {
		return 0
	}
	return last
}

// user returns the user of the injected containers. With [CaptureInit] the pod must be allowed to run as root, and so as any user.
func (s Settings) user() int64 {
	if s.Capture == CaptureInit {
		return sidecar.User
	}
	return cmp.Or(s.User, sidecar.User)
}

// UserOf returns the user that runs the Envoy of an injected pod.
func UserOf(pod *corev1.Pod) int64 {
	if c := initContainer(pod, ProxyContainer).SecurityContext; c != nil && c.RunAsUser != nil && *c.RunAsUser > 0 {
		return *c.RunAsUser
	}
	return sidecar.User
}
