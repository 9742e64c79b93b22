package inpod

import (
	"context"
	"fmt"

	"github.com/federator/federator/federation/internal/datadir"
	"github.com/federator/federator/kube/pod"
)

// mayResume returns an error if the installation is to create another trust domain than that of the replica on the
// volume. Volumes outlive their StatefulSet, and the old federation would pass for the new one.
func (r *runner) mayResume(ctx context.Context) error {
	stored, err := datadir.Dir(r.Config.DataDir).ReplicaInfo()
	if err != nil {
		return nil // the replica reports the error when it starts
	}
	if is := stored.Replica; is.Region != r.Region || is.Cluster != r.Cluster {
		r.Log.Warn("the configured region and cluster are ignored, because the volume holds a replica with others", "region", is.Region, "cluster", is.Cluster)
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	wanted, err := r.Pod.Founding(ctx)
	if err != nil || wanted == nil { // a member starts without the API server
		return nil
	}
	if wanted.TrustDomain != stored.TrustDomain {
		return fmt.Errorf("ConfigMap %s asks for the new trust domain %s, but this volume holds a replica of %s; to resume that, remove the trust domain "+
			"and the recovery key from the installation; to start again, uninstall federator with its volumes", pod.InitName, wanted.TrustDomain, stored.TrustDomain)
	}
	r.Log.Warn("the volume already holds this trust domain; it is resumed, and keeps the recovery key that it was created with", "trustDomain", stored.TrustDomain)
	return nil
}
