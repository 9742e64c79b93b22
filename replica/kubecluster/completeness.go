package kubecluster

import (
	"errors"
	"slices"

	"github.com/federator/federator/kube"
	"github.com/federator/federator/locality/follow/completeness"
)

// unlisted returns the resources that DNS needs, and that have not been listed yet.
func (k *Cluster) unlisted() []string {
	resources := k.Pods.Unlisted()
	if !k.VIPs.Complete() {
		resources = append(resources, "serviceimports")
	}
	return resources
}

// Completeness says how well the cluster's pods and clusterset IPs are known. k may be nil.
func (k *Cluster) Completeness() completeness.Cluster {
	if k == nil {
		return completeness.Current
	}
	known := completeness.Current
	if k.IsUnreachable() {
		known = completeness.Outdated
	}
	for _, resource := range k.unlisted() {
		switch _, err := k.API.Lacking(resource); {
		case errors.Is(err, kube.ErrNotInstalled): // without the CRD there are no imports
		case err != nil && (resource == "pods" || resource == "nodes"): // the EndpointSlices still have the cluster's DNS servers
			known = completeness.Outdated
		default:
			return completeness.Unlisted
		}
	}
	return known
}

// IsListing reports whether a list that DNS needs is still expected. A list that the API server refuses is not.
func (k *Cluster) IsListing() bool {
	return slices.ContainsFunc(k.unlisted(), func(resource string) bool {
		_, refusal := k.API.Lacking(resource)
		return refusal == nil
	})
}

// IsUnreachable reports whether the cluster has not been readable for a few seconds.
func (k *Cluster) IsUnreachable() bool {
	_, err := k.API.State()
	return err != nil
}
