package link

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/pb"
)

// Join joins a cluster to the federation of another.
type Join struct {
	Cluster, To *laptop.Cluster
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

	tested bool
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

// Plan returns the problems of both clusters and, if none is an error, the steps that Run would
// take. It changes nothing.
func (j *Join) Plan(ctx context.Context) (problems []*pb.Problem, steps []string) {
	purposes := []Purpose{ToJoin}
	if is := Installed(ctx, j.Cluster); j.Wanted.Install && !is.Installed || j.Wanted.changesNetwork(&is) {
		purposes = append(purposes, ToInstall)
		if j.Wanted.Network != "" {
			purposes = append(purposes, ToInstallGateway)
		}
		if bytes.Contains(j.Manifests, []byte("kind: MutatingWebhookConfiguration")) {
			purposes = append(purposes, ToInstallSidecars)
		}
		if bytes.Contains(j.Manifests, []byte("kind: DaemonSet")) {
			purposes = append(purposes, ToInstallCNI)
		}
	}
	to := Look(ctx, j.To, ToAsk)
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
	is := j.Wanted.target(&joining)
	if s, _ := next(&joining, &to, j.Wanted, to.now(j.Now())); s == stepDone {
		return problems, nil
	}
	installs := !joining.Installed || j.Wanted.changesNetwork(&joining)
	if installs {
		steps = append(steps, fmt.Sprintf("install federator in %s as region %s, cluster %s (image %s, replicas reached by %s)", j.Cluster.Context, is.Region, is.Cluster, is.Image, is.Expose))
	}
	if installs && is.Network != "" && !is.NoGateway {
		steps = append(steps, fmt.Sprintf("install the gateways of the network %s in %s, and wait until they are ready", is.Network, j.Cluster.Context))
	}
	if joining.Agent == nil {
		steps = append(steps,
			fmt.Sprintf("create a single-use join token in %s for region %s and cluster %s, valid for %s", j.To.Context, is.Region, is.Cluster, tokenLife),
			fmt.Sprintf("store the token in the Secret %s/%s of %s, which pod %s deletes once it has joined", j.Cluster.Namespace, secretName(), j.Cluster.Context, firstPod))
	}
	return problems, append(steps, fmt.Sprintf("wait until region %s and region %s of %s have each other's data",
		is.Region, to.Agent.GetSelf().GetRegion(), to.trustDomain()))
}

// Run performs the join, skipping finished steps. Call Plan first: Run does not report
// problems, but waits for them to be fixed.
func (j *Join) Run(ctx context.Context) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(j.Within, 10*time.Minute))
	defer cancel()
	var joining, to Facts
	wasLinked := true
	err := poll(ctx, func(ctx context.Context) (string, error) {
		joining, to = Again(ctx, j.Cluster), Again(ctx, j.To)
		if err := joining.overriddenByVolumes(); err != nil && !wasLinked {
			return "", err
		}
		what, why := next(&joining, &to, j.Wanted, to.now(j.Now()))
		if what == stepDone {
			return "", nil
		}
		wasLinked = false
		if what == stepWait {
			if a, b := joining.trustDomain(), to.trustDomain(); a != "" && b != "" && a != b {
				return "", fmt.Errorf("expected one federation, found two: %s in %s and %s in %s", a, joining.Context, b, to.Context)
			}
			return why, nil
		}
		return pollAgain, j.do(ctx, what, &joining, &to)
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

func (j *Join) do(ctx context.Context, what step, joining, to *Facts) error {
	switch what {
	case stepInstall:
		j.Progress("installing federator in " + j.Cluster.Context)
		return Install(ctx, j.Cluster, j.Definitions, j.Manifests, func(string) {})
	case stepReplace:
		j.Progress("the token in " + j.Cluster.Context + " is no longer valid; deleting it")
		return j.withdraw(ctx, joining.Secret)
	case stepRestart:
		return replaceStalePods(ctx, j.Cluster, joining, j.Progress)
	case stepInvite:
		if problems := j.testPodTraffic(ctx, joining, to); len(problems) > 0 {
			if j.Report(problems); len(Severe(problems)) > 0 {
				return fmt.Errorf("the pods of %s and %s cannot connect to each other; federator is installed in %[1]s, but the federation was not changed", j.Cluster.Context, j.To.Context)
			}
		}
		return j.invite(ctx, joining, to)
	}
	return nil
}

// withdraw deletes a Secret whose token is no longer valid.
func (j *Join) withdraw(ctx context.Context, s *JoinSecret) error {
	uid := types.UID(s.UID)
	err := j.Cluster.Core.CoreV1().Secrets(j.Cluster.Namespace).Delete(ctx, secretName(), metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}})
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) { // the Secret was already deleted or replaced
		return fmt.Errorf("delete Secret %s in %s: %w", secretName(), j.Cluster.Context, err)
	}
	return nil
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
	made, err := client.CreateToken(ctx, &pb.CreateTokenRequest{
		Region: joining.Region, Cluster: joining.Cluster, Ttl: durationpb.New(tokenLife),
		Description: "for federator join --context " + strings.Map(printableASCII, j.Cluster.Context),
	})
	if err != nil {
		return fmt.Errorf("create a join token in %s: %w", j.To.Context, err)
	}
	_, err = j.Cluster.Core.CoreV1().Secrets(j.Cluster.Namespace).Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: secretName(), Annotations: map[string]string{
			pod.ExpiresAnnotation: made.GetInfo().GetExpires().AsTime().UTC().Format(time.RFC3339), trustDomainAnnotation: to.trustDomain(), exposeAnnotation: to.Expose,
		}, Labels: map[string]string{managedBy: fieldManager}},
		Data: map[string][]byte{pod.TokenKey: []byte(made.GetToken())},
	}, metav1.CreateOptions{FieldManager: fieldManager})
	if refused(err) {
		revoking, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTimeout)
		defer cancel()
		if _, rerr := client.RevokeToken(revoking, &pb.RevokeTokenRequest{Id: made.GetInfo().GetId()}); rerr != nil {
			j.Progress(fmt.Sprintf("the token %s could not be revoked: %v; it expires in %s", made.GetInfo().GetId(), rerr, tokenLife))
		}
	}
	switch {
	case apierrors.IsAlreadyExists(err):
		return nil // another command created it; the next iteration uses that token
	case err != nil:
		return fmt.Errorf("context %s: Secret %s: %w", j.Cluster.Context, secretName(), err)
	}
	j.Progress(fmt.Sprintf("made a token in %s (%s) and put it in %s", j.To.Context, made.GetInfo().GetId(), j.Cluster.Context))
	return nil
}

// refused reports whether an API server definitely rejected a write. After any other error the
// write may have succeeded.
func refused(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status) && status.Status().Code >= 400 && status.Status().Code < 500
}

// printableASCII replaces a character outside printable ASCII with "?", in texts that are shown to the user or stored in a token.
func printableASCII(r rune) rune {
	if r < ' ' || r > '~' {
		return '?'
	}
	return r
}
