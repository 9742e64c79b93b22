package inpod

import (
	"context"
	"errors"
	"fmt"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/kube/connectiontest"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica"
)

// joinWithName chooses the replica's name, and joins.
//
// "federator join" and the replicas of the cluster store the name beside the token. A token from a secret store comes without
// one. If the pod's own region has issued it, that region exists, so the first pod is adding its cluster to it.
func (r *runner) joinWithName(ctx context.Context, admission pod.Admission, tok token.Token) (replica.JoinResult, error) {
	join := func(name string) (replica.JoinResult, error) {
		return replica.Join(ctx, replica.JoinOptions{
			Place: r.place(name), Token: tok, Log: r.Log,
			Progress: func(step string) { r.setWaitingFor("the join: " + step) },
		})
	}
	podName := r.Pod.Self.Name
	_, ordinal, _ := r.Pod.Self.Ordinal() // Admit has checked the name
	switch {
	case admission.Replica != "":
		return join(admission.Replica)
	case ordinal != 0:
		return join(podName)
	case tok.Region != r.Region:
		result, err := join(podName)
		return result, r.explainTakenName(err, "create the token in a cluster of that region")
	}
	if err := r.checkNear(ctx, tok.Addresses); err != nil {
		return replica.JoinResult{}, err
	}
	result, err := join(kubenames.Qualified(r.Cluster, podName))
	return result, r.explainTakenName(err, "install this one under a cluster name of its own")
}

// checkNear refuses to add the cluster to a distant region. The join itself reports replicas that cannot be reached.
func (r *runner) checkNear(ctx context.Context, addresses []string) error {
	roundTrip, err := connectiontest.RoundTrip(ctx, addresses)
	if err != nil || roundTrip <= connectiontest.MaxRoundTrip {
		return nil
	}
	return fmt.Errorf("cluster %s is too far from the replicas of region %s: %s; install it as a region of its own",
		r.Cluster, r.Region, connectiontest.TooFar(roundTrip))
}

// explainTakenName replaces the advice of [enroll.ErrNameTaken], which is for machines.
func (r *runner) explainTakenName(err error, toShare string) error {
	if !errors.Is(err, enroll.ErrNameTaken) {
		return err
	}
	return fmt.Errorf("region %s already has a replica of a pod %s; to add a cluster to that region, %s; "+
		"only if this cluster was rebuilt, remove the old one with federator unlink --cluster NAME --from CONTEXT", r.Region, r.Pod.Self.Name, toShare)
}
