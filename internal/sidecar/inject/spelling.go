package inject

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// sidecarAnnotations returns the annotations with which users configure a sidecar.
func sidecarAnnotations() []string {
	names := []string{ExcludeInboundPorts, ExcludeOutboundPorts, ExcludeOutboundNetworks, ConcurrencyAnnotation, ClientCertificatesAnnotation}
	for _, amount := range []string{"proxy-cpu", "proxy-memory", "agent-cpu", "agent-memory"} {
		names = append(names, "federator.dev/"+amount, "federator.dev/"+amount+"-limit")
	}
	return names
}

// checkSpelling refuses labels and annotations that are meant for the sidecar but would have no effect. A
// warning would not do, because nobody sees the warnings that a controller gets.
func checkSpelling(pod *corev1.Pod) error {
	var errs []error
	if value, set := pod.Labels[InjectLabel]; set && value != Enabled && value != Disabled {
		errs = append(errs, fmt.Errorf("label %s: expected %s or %s, found %.80q", InjectLabel, Enabled, Disabled, value))
	}
	if value, set := pod.Annotations[InjectLabel]; set && value != Enabled {
		errs = append(errs, errors.New(InjectLabel+" has no effect as an annotation"))
	}
	known := sidecarAnnotations()
	for _, name := range slices.Sorted(maps.Keys(pod.Annotations)) {
		family, _, _ := strings.Cut(name, "-")
		related := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !strings.HasPrefix(k, family+"-") })
		if len(related) > 0 && !slices.Contains(related, name) {
			errs = append(errs, fmt.Errorf("annotation %.120q is unknown: expected one of %s", name, strings.Join(related, ", ")))
			break
		}
	}
	return errors.Join(errs...)
}
