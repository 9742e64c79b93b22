package imports

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
)

// affinity is the timeout of a ClientIP session affinity in seconds. Zero means no affinity.
type affinity uint32

// kubernetes converts the affinity to the fields of a Service or a ServiceImport.
func (a affinity) kubernetes() (corev1.ServiceAffinity, *corev1.SessionAffinityConfig) {
	if a == 0 {
		return corev1.ServiceAffinityNone, nil
	}
	return corev1.ServiceAffinityClientIP, &corev1.SessionAffinityConfig{ClientIP: &corev1.ClientIPConfig{
		TimeoutSeconds: new(int32(min(a, catalog.MaxAffinitySeconds))),
	}}
}

// affinity returns the session affinity of the oldest export.
func (in *Input) affinity() affinity { return affinity(in.oldest().Set.AffinitySeconds) }

// oldest returns the export that was created first, whose settings apply if the clusters disagree (KEP-1645). Backends are
// sorted by region and cluster, which breaks a tie.
func (in *Input) oldest() *catalog.Backend {
	first := &in.Service.Backends[0]
	for i := range in.Service.Backends {
		if b := &in.Service.Backends[i]; b.Set.CreatedAt.Before(first.Set.CreatedAt) {
			first = b
		}
	}
	return first
}
