package inpod

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/podrecovery"
	"github.com/federator/federator/replica"
)

// errRecoveryRequested stops the replica, so that its next start can work on the disk.
var errRecoveryRequested = errors.New("a recovery of the region was requested")

// awaitRecoveryRequest returns [errRecoveryRequested] once "federator region recover --context" has stored a request.
func (r *runner) awaitRecoveryRequest(ctx context.Context) error {
	for wait.For(ctx, r.pollInterval()) {
		if request, _ := podrecovery.Load(r.Config.DataDir); request != nil && !request.Done { // the command replaces an unreadable one
			r.Log.Warn("this replica restarts, because an operator is recovering its region", "action", request.Action)
			r.drain(ctx)
			return errRecoveryRequested
		}
	}
	return nil
}

// drainLimit ends the wait for the kubelet, which needs two failed readiness probes.
const drainLimit = 30 * time.Second

// drain takes the pod out of its Services while the replica still answers. A container that exits by itself runs no preStop hook,
// and so would get lookups until Kubernetes has noticed.
func (r *runner) drain(ctx context.Context) {
	r.restarting.Store(true)
	limited, cancel := context.WithTimeout(ctx, drainLimit)
	defer cancel()
	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	for wait.For(limited, r.pollInterval()) {
		self, err := r.Pod.Core.CoreV1().Pods(r.Pod.Self.Namespace).Get(limited, r.Pod.Self.Name, metav1.GetOptions{})
		if err == nil && !slices.ContainsFunc(self.Status.Conditions, isReady) {
			break
		}
	}
	wait.For(ctx, 2*r.pollInterval()) // for every node's kube-proxy, as in the preStop hook
}

// recoverIfRequested carries out a stored request, and stores the result. After a failure the replica starts as usual.
func (r *runner) recoverIfRequested() error {
	request, _ := podrecovery.Load(r.Config.DataDir)
	if request == nil || request.Done {
		return nil
	}
	if err := r.carryOut(request); err != nil {
		r.Log.Error("could not recover the region", "action", request.Action, "error", err)
		request.Error = err.Error()
	}
	request.Done = true
	return request.Store(r.Config.DataDir)
}

func (r *runner) carryOut(request *podrecovery.Request) error {
	dir := datadir.Dir(r.Config.DataDir)
	info, err := dir.ReplicaInfo()
	switch {
	case err != nil:
		return err
	case info.Replica.DiskID != request.DiskID:
		return errors.New("the request is for an earlier replica of this pod")
	case request.Action == podrecovery.Discard:
		return dir.MarkLeft() // vacate then empties the disk
	}
	_, err = replica.RecoverRegion(r.Config.DataDir)
	return err
}
