package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
)

// Join joins a cluster to the federation of another.
type Join struct {
	Cluster, To *laptop.Cluster // Cluster joins, and To is already a member
	Wanted      Wanted
	// Manifests and Definitions are applied if federator must be installed; see [Install].
	Manifests, Definitions []byte
	// Within limits the wait until the clusters are linked. 0 means 10 minutes.
	Within time.Duration
	// Progress receives one line for each step and each wait.
	Progress func(string)
	Now      func() time.Time
	// SkipSchedulingCheck installs even if [Unschedulable] reports a problem.
	SkipSchedulingCheck bool
	// Report enables the test of whether the pods of two clusters in one network can connect to each
	// other. The test needs a running pod, so Run performs it if Plan could not, before it creates
	// a token. Run passes the problems to Report, and stops if one is an error.
	Report func([]*pb.Problem)

	tested bool // the connection test has run
}

// tokenLife is the lifetime of a join token. It allows time for pulling the image.
const tokenLife = time.Hour

// Result describes a completed join.
type Result struct {
	TrustDomain string `json:"trustDomain"`
	Context     string `json:"context"`
	Region      string `json:"region"`
	To          string `json:"to"`
	ToRegion    string `json:"toRegion"`
	// Already is true if the clusters were linked before.
	Already bool `json:"already"`
	// Regions lists the regions that the joining cluster now knows.
	Regions []string `json:"regions"`
}

// Plan returns the problems of both clusters and, if none is an error, the steps that Run would take. It changes nothing.
func (j *Join) Plan(ctx context.Context) (problems []*pb.Problem, steps []string) {
	purposes := []Purpose{ToJoin} // the purposes select which of the user's permissions Look checks
	existing := Installed(ctx, j.Cluster)
	if (j.Wanted.Install && !existing.Installed) || j.Wanted.changesNetwork(&existing) {
		purposes = append(purposes, ToInstall)
		if j.Wanted.Network != "" {
			purposes = append(purposes, ToInstallGateway)
		}
		if bytes.Contains(j.Manifests, []byte("kind: MutatingWebhookConfiguration")) {
			purposes = append(purposes, ToInstallSidecars)
		}
		if bytes.Contains(j.Manifests, []byte("kind: DaemonSet")) {
			purposes = append(purposes, ToInstallDaemonSet)
		}
	}
	to := Look(ctx, j.To, ToAsk) // collects the facts of the member cluster, which is only queried
	joining := Look(ctx, j.Cluster, purposes...)
	problems = Preflight(&joining, &to, j.Wanted)
	if slices.Contains(purposes, ToInstall) && joining.Unreachable == "" && !j.SkipSchedulingCheck {
		more, _ := Unschedulable(ctx, j.Cluster, &joining, j.Manifests) // Run reports manifests that cannot be read
		problems = append(problems, more...)
	}
	if len(Severe(problems)) == 0 {
		problems = append(problems, j.testPodTraffic(ctx, &joining, &to)...)
	}
	if len(Severe(problems)) > 0 {
		return problems, nil
	}
	target := j.Wanted.target(&joining)
	if s, _ := next(&joining, &to, j.Wanted, to.now(j.Now())); s == stepDone {
		return problems, nil
	}
	installs := !joining.Installed || j.Wanted.changesNetwork(&joining)
	if installs {
		steps = append(steps, fmt.Sprintf("install federator in %s as region %s, cluster %s (image %s, replicas reached by %s)",
			j.Cluster.Context, target.Region, target.Cluster, target.Image, target.Expose))
	}
	if installs && target.Network != "" && !target.NoGateway {
		steps = append(steps, fmt.Sprintf("install the gateways of the network %s in %s, and wait until they are ready", target.Network, j.Cluster.Context))
	}
	if joining.Agent == nil { // no replica responds, so the cluster still needs a token
		steps = append(steps,
			fmt.Sprintf("create a single-use join token in %s for region %s and cluster %s, valid for %s", j.To.Context, target.Region, target.Cluster, tokenLife),
			fmt.Sprintf("store the token in the Secret %s/%s of %s, which pod %s deletes once it has joined",
				j.Cluster.Namespace, joinSecretName(), j.Cluster.Context, firstPod))
	}
	if to.runsIn(target.Region) {
		return problems, append(steps, fmt.Sprintf("wait until the replicas of cluster %s are members of region %s, and share its votes",
			target.Cluster, target.Region))
	}
	return problems, append(steps, fmt.Sprintf("wait until region %s and region %s of %s have each other's data",
		target.Region, to.Agent.GetSelf().GetRegion(), to.trustDomain()))
}

// Run performs the join, skipping finished steps. Call Plan first: Run does not report problems, but waits for them to be fixed.
func (j *Join) Run(ctx context.Context) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(j.Within, 10*time.Minute))
	defer cancel()
	var joining, to Facts
	wasLinked := true // until a step turns out to be needed
	err := poll(ctx, func(ctx context.Context) (string, error) {
		joining, to = Again(ctx, j.Cluster), Again(ctx, j.To) // Again collects only the facts that change during a join
		// Volumes of an earlier installation may hold another region. That is no error for clusters that are already linked.
		if err := joining.overriddenByVolumes(); err != nil && !wasLinked {
			return "", err
		}
		nextStep, awaited := next(&joining, &to, j.Wanted, to.now(j.Now())) // tokens expire by the member's clock
		if nextStep == stepDone {
			return "", nil
		}
		wasLinked = false
		if nextStep == stepWait {
			if a, b := joining.trustDomain(), to.trustDomain(); a != "" && b != "" && a != b {
				return "", fmt.Errorf("expected one federation, found two: %s in %s and %s in %s", a, joining.Context, b, to.Context)
			}
			return awaited, nil
		}
		return pollAgain, j.do(ctx, nextStep, &joining, &to)
	}, j.Progress)
	if err != nil {
		return Result{}, err
	}
	r := Result{
		TrustDomain: to.trustDomain(), Context: joining.Context, Region: joining.Agent.GetSelf().GetRegion(),
		To: to.Context, ToRegion: to.Agent.GetSelf().GetRegion(), Already: wasLinked,
	}
	for _, region := range joining.Agent.GetRegions() {
		if !region.GetRemoved() {
			r.Regions = append(r.Regions, region.GetName())
		}
	}
	return r, nil
}

func (j *Join) do(ctx context.Context, nextStep step, joining, to *Facts) error {
	switch nextStep {
	case stepInstall:
		j.Progress("installing federator in " + j.Cluster.Context)
		return Install(ctx, j.Cluster, j.Definitions, j.Manifests, func(string) {})
	case stepDeleteToken:
		j.Progress("the token in " + j.Cluster.Context + " is no longer valid; deleting it")
		return j.deleteJoinSecret(ctx, joining.Secret)
	case stepRestart:
		return replaceStalePods(ctx, j.Cluster, joining, j.Progress)
	case stepInvite:
		if problems := j.testPodTraffic(ctx, joining, to); len(problems) > 0 {
			j.Report(problems)
			if len(Severe(problems)) > 0 {
				return fmt.Errorf("the network test between the pods of %s and %s has failed; "+
					"federator is installed in %[1]s, but the federation was not changed", j.Cluster.Context, j.To.Context)
			}
		}
		return j.invite(ctx, joining, to)
	}
	return nil
}

func (j *Join) deleteJoinSecret(ctx context.Context, s *JoinSecret) error {
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(s.UID)}
	err := j.Cluster.Core.CoreV1().Secrets(j.Cluster.Namespace).Delete(ctx, joinSecretName(), options)
	return deleteError("Secret "+joinSecretName()+" in "+j.Cluster.Context, err)
}

// invite creates a token in one cluster and stores it in the other. If the Secret is definitely
// rejected, it revokes the token. If the outcome is unknown, the next iteration finds out.
func (j *Join) invite(ctx context.Context, joining, to *Facts) error {
	agent, err := j.To.Agent(ctx)
	if err != nil {
		return err
	}
	defer agent.Close()
	client := pb.NewOperatorClient(agent)
	token, err := client.CreateToken(ctx, &pb.CreateTokenRequest{
		Region: joining.Region, Cluster: joining.Cluster, Ttl: durationpb.New(tokenLife),
		Description: "for federator join --context " + brief.ASCII(j.Cluster.Context),
	})
	if err != nil {
		return fmt.Errorf("create a join token in %s: %w", j.To.Context, err)
	}
	_, err = j.Cluster.Core.CoreV1().Secrets(j.Cluster.Namespace).Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: joinSecretName(), Annotations: map[string]string{
			pod.ExpiresAnnotation: token.GetInfo().GetExpires().AsTime().UTC().Format(time.RFC3339),
			trustDomainAnnotation: to.trustDomain(),
			exposeAnnotation:      to.Expose,
		}, Labels: map[string]string{managedBy: fieldManager}},
		Data: map[string][]byte{pod.TokenKey: []byte(token.GetToken()), kubenames.ReplicaKey: []byte(replicaName(joining, to))},
	}, metav1.CreateOptions{FieldManager: fieldManager})
	if refused(err) {
		revoking, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTimeout)
		defer cancel()
		if _, rerr := client.RevokeToken(revoking, &pb.RevokeTokenRequest{Id: token.GetInfo().GetId()}); rerr != nil {
			j.Progress(fmt.Sprintf("the token %s could not be revoked: %v; it expires in %s", token.GetInfo().GetId(), rerr, tokenLife))
		}
	}
	switch {
	case apierrors.IsAlreadyExists(err):
		return nil // another command created it; the next iteration uses that token
	case err != nil:
		return fmt.Errorf("context %s: Secret %s: %w", j.Cluster.Context, joinSecretName(), err)
	}
	j.Progress(fmt.Sprintf("made a token in %s (%s) and put it in %s", j.To.Context, token.GetInfo().GetId(), j.Cluster.Context))
	return nil
}

// refused reports whether an API server definitely rejected a write. After any other error the write may have succeeded.
func refused(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status) && status.Status().Code >= 400 && status.Status().Code < 500
}
