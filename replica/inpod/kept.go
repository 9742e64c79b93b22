package inpod

import (
	"context"
	"fmt"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/kube/pod"
)

// mayResume fails if the installation asks for a new trust domain, but the volume holds a replica of a different one. That happens
// after a reinstallation, because volumes outlive their StatefulSet.
func (r *runner) mayResume(ctx context.Context) error {
	stored, err := datadir.Dir(r.Config.DataDir).ReplicaInfo()
	if err != nil {
		return nil // the replica reports the error when it starts
	}
	if replica := stored.Replica; replica.Region != r.Region || replica.Cluster != r.Cluster {
		r.Log.Warn("the configured region and cluster are ignored, because the volume holds a replica with others",
			"region", replica.Region, "cluster", replica.Cluster)
	}
	ctx, cancel := context.WithTimeout(ctx, memberAPITimeout)
	defer cancel()
	wanted, err := r.Pod.Founding(ctx) // nil unless the installation asks for a new trust domain
	if err != nil || wanted == nil {   // an existing member must start even if the API server is down
		return nil
	}
	if wanted.TrustDomain != stored.TrustDomain {
		return fmt.Errorf("ConfigMap %s asks for the new trust domain %s, but this volume holds a replica of %s; "+
			"to resume that, remove the trust domain and the recovery key from the installation; "+
			"to start again, uninstall federator with its volumes", pod.InitName, wanted.TrustDomain, stored.TrustDomain)
	}
	r.Log.Warn("the volume already holds this trust domain; it is resumed, and keeps the recovery key that it was created with",
		"trustDomain", stored.TrustDomain)
	return nil
}
