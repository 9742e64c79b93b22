package inject

import corev1 "k8s.io/api/core/v1"

// hasForeignSidecar reports whether a new pod has a sidecar that could never reach this cluster's replicas, as one
// that was saved from another cluster or from an earlier installation does.
func (r Reviewer) hasForeignSidecar(pod *corev1.Pod) bool {
	if !Has(pod) {
		return false
	}
	current, err := r.Settings()
	if err != nil {
		return false // the pod may be right, and check reports it otherwise
	}
	saved := SettingsOf(pod)
	return saved.TrustDomain != current.TrustDomain || saved.Region != current.Region || saved.Cluster != current.Cluster ||
		saved.Agents != current.Agents || saved.XDS != current.XDS
}
