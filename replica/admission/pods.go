package admission

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/attest"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
)

// Attest enables [Admission.IssueSVID]: a pod gets a certificate if the API server confirms its service account token.
// Only Raft voters hold the region's CA, so a replica in a cluster without a voter asks a voter elsewhere to sign.
func (a *Admission) Attest(cluster kubernetes.Interface, metrics prometheus.Registerer) error {
	a.cluster = cluster
	a.pods = attest.New(cluster, a.Members.Self.Cluster, a.Members.TrustDomain)
	a.svids = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "federator_kube_svids_total",
		Help: "Certificate requests from pods: issued, refused or unanswered (the API server or the region's voters did not respond).",
	}, []string{"result"})
	for _, result := range []string{svidIssued, svidRefused, svidUnanswered} {
		a.svids.WithLabelValues(result)
	}
	return metrics.Register(a.svids)
}

// Attesting returns the state of token reviews for the operator; nil without Kubernetes.
func (a *Admission) Attesting() func() (time.Time, error) {
	if a.pods == nil {
		return nil
	}
	return a.pods.Fault
}

// The outcomes of a pod's request.
const (
	svidIssued     = "issued"
	svidRefused    = "refused"
	svidUnanswered = "unanswered"
)

// IssueSVID attests a pod of the local cluster and has its certificate signed. The token goes to the API
// server of the cluster and nowhere else.
func (a *Admission) IssueSVID(ctx context.Context, attempt enroll.SVIDAttempt) (*pb.IssueSVIDResponse, error) {
	if a.pods == nil {
		return nil, enroll.ErrNoCluster
	}
	pod, chain, err := a.issue(ctx, attempt)
	switch {
	case err == nil:
		a.svids.WithLabelValues(svidIssued).Inc()
		a.logIssued(pod, chain, attempt.Origin)
		a.noteFetched(pod.Namespace+"/"+pod.ServiceAccount, chain, attempt.Pins)
		return &pb.IssueSVIDResponse{SvidChain: chain, TrustList: a.Verifier.Signed()}, nil
	case errors.Is(err, enroll.ErrNotAttested), errors.Is(err, enroll.ErrInvalid):
		a.svids.WithLabelValues(svidRefused).Inc()
	default:
		a.svids.WithLabelValues(svidUnanswered).Inc()
	}
	return nil, err
}

// noteFetched records an issued certificate, so that a key rotation knows which pods it must wait for. pins are the root keys
// that the pod's client has pinned.
func (a *Admission) noteFetched(name string, chain [][]byte, pins []identity.KeyID) {
	a.Certs.RecordIssued(rotation.Workloads, name, chain)
	if len(pins) > 0 && a.Certs.Plan().IsOldPin(pins) {
		a.Certs.RecordIssued(rotation.OldPins, name, chain)
	}
}

func (a *Admission) issue(ctx context.Context, attempt enroll.SVIDAttempt) (attest.Pod, [][]byte, error) {
	ca, voter := a.Certs.Signer()
	if !voter {
		// Voters do not sign for a standby whose cluster has a voter (see SignFor), so fail before reviewing the token.
		if voters := a.VotersIn(a.Members.Self.Cluster); len(voters) > 0 {
			return attest.Pod{}, nil, fmt.Errorf("%w: this replica does not hold the certificate authority of region %s; in its cluster %s", enroll.ErrUnavailable, a.Members.Self.Region, describeHolders(voters))
		}
	}
	pod, err := a.pods.Review(ctx, attempt.Token)
	if err != nil {
		return pod, nil, attestError(err)
	}
	id := identity.WorkloadID(a.Members.TrustDomain, pod.Namespace, pod.ServiceAccount)
	if err := attempt.Request.CheckWorkload(id); err != nil {
		return pod, nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
	}
	lifetime, err := a.sidecarLifetime(ctx, pod)
	if err != nil {
		return pod, nil, err
	}
	if voter {
		chain, err := a.Certs.SignWorkload(ca, id, attempt.Request, lifetime)
		return pod, chain, err
	}
	chain, err := a.askVoter(ctx, &pb.SignWorkloadRequest{
		Csr: attempt.CSR, Namespace: pod.Namespace, ServiceAccount: pod.ServiceAccount, Pod: pod.Name, PodUid: pod.UID,
		LifetimeSeconds: uint32(lifetime.Seconds()),
	})
	return pod, chain, err
}

// sidecarLifetime returns the lifetime of the certificate of a pod with a sidecar or of a Gateway, and zero for other pods.
func (a *Admission) sidecarLifetime(ctx context.Context, pod attest.Pod) (time.Duration, error) {
	mayBeGateway := a.Ingress && strings.HasSuffix(pod.ServiceAccount, ingress.Account("")) // a Gateway's account is NAME-gateway
	if !a.Sidecars.Enabled && !mayBeGateway {
		return 0, nil
	}
	found, err := a.cluster.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	if err != nil {
		return 0, fmt.Errorf("%w: read the pod %s/%s: %w", enroll.ErrUnavailable, pod.Namespace, pod.Name, err)
	}
	isGateway := mayBeGateway && found.Labels[ingress.ManagedByLabel] == ingress.ComponentName
	if !inject.Has(found) && !isGateway {
		return 0, nil
	}
	return a.Sidecars.Lifetime(), nil
}

// askVoter asks a voter in another cluster to sign for a pod that this replica has attested.
func (a *Admission) askVoter(ctx context.Context, req *pb.SignWorkloadRequest) ([][]byte, error) {
	chain, err := membership.Ask(ctx, a.Peers, a.Members.Siblings(), 5*time.Second, func(ctx context.Context, c *grpc.ClientConn) ([][]byte, error) {
		answer, err := pb.NewSiblingsClient(c).SignWorkload(ctx, req)
		return answer.GetSvidChain(), err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: no voter of region %s signed: %w", enroll.ErrUnavailable, a.Members.Self.Region, err)
	}
	return chain, nil
}

// SignsForPods is false for a standby in a cluster that has a voter, because voters do not accept its attestations.
func (a *Admission) SignsForPods() bool {
	return a.Keystore.HoldsCA() || len(a.VotersIn(a.Members.Self.Cluster)) == 0
}

// SignPod issues a certificate for the key that a kubelet created for a local pod.
func (a *Admission) SignPod(ctx context.Context, r identity.WorkloadRequest, pod, uid string) (chain [][]byte, err error) {
	defer func() { a.Certs.RecordIssued(rotation.Pods, r.Namespace+"/"+r.ServiceAccount, chain) }()
	if ca, ok := a.Certs.Signer(); ok {
		return ca.SignPod(r, a.Certs.Clock.Now())
	}
	key, err := identity.MarshalPublic(r.PublicKey)
	if err != nil {
		return nil, err
	}
	return a.askVoter(ctx, &pb.SignWorkloadRequest{
		KubeletKey: key, LifetimeSeconds: uint32(r.TTL.Seconds()), Namespace: r.Namespace, ServiceAccount: r.ServiceAccount, Pod: pod, PodUid: uid,
	})
}

func attestError(err error) error {
	if errors.Is(err, attest.ErrRefused) {
		return fmt.Errorf("%w: %w", enroll.ErrNotAttested, err)
	}
	return fmt.Errorf("%w: %w", enroll.ErrUnavailable, err)
}

func (a *Admission) logIssued(pod attest.Pod, chain [][]byte, origin string) {
	leaf, err := identity.ParseCertificate(chain[0])
	if err != nil {
		return // the pod verifies the certificate too, and reports the error
	}
	a.Log.Info("a pod got its certificate", "id", leaf.URIs[0].String(), "namespace", pod.Namespace, "serviceAccount", pod.ServiceAccount,
		"pod", pod.Name, "uid", pod.UID, "node", pod.Node, "credential", pod.Credential,
		"serial", identity.Serial(leaf), "until", leaf.NotAfter.Format(time.RFC3339), "peer", origin)
}

// VotersIn names the voters of the region in a cluster.
func (a *Admission) VotersIn(cluster string) []string {
	return votersOf(a.Region.Servers(), a.Region.Replicas(), cluster)
}

func votersOf(servers []state.Server, replicas []*catalog.Replica, cluster string) []string {
	var out []string
	for _, replica := range replicas {
		if replica.Cluster == cluster && slices.ContainsFunc(servers, func(s state.Server) bool { return s.Voter && s.ID == replica.RaftID() }) {
			out = append(out, replica.Name)
		}
	}
	slices.Sort(out)
	return out
}

// describeHolders names the replicas that hold the region's CA, for a message.
func describeHolders(names []string) string {
	if len(names) == 1 {
		return names[0] + " does"
	}
	return strings.Join(names, ", ") + " do"
}

// SignFor signs for a pod that another replica has attested. It trusts that replica only if its cluster has no voter.
// Otherwise pods must get their certificates from that voter, which sees the API server's response itself.
func (a *Admission) SignFor(caller identity.ID, req *pb.SignWorkloadRequest) (*pb.SignResponse, error) {
	var record *catalog.Replica
	a.Region.Read(func(st *state.State) { record = st.Replica(caller.Name) })
	if record == nil {
		return nil, a.Region.NotRegistered(caller.Name)
	}
	if voters := a.VotersIn(record.Cluster); len(voters) > 0 {
		return nil, fmt.Errorf("%w: replica %s may not request certificates for its pods: in its cluster %s", enroll.ErrNotAttested, caller.Name, describeHolders(voters))
	}
	ca, ok := a.Certs.Signer()
	if !ok {
		return nil, fmt.Errorf("%w: this replica does not hold the region's certificate authority; try another replica", enroll.ErrUnavailable)
	}
	id := identity.WorkloadID(a.Members.TrustDomain, req.GetNamespace(), req.GetServiceAccount())
	chain, err := a.signAttested(ca, id, req)
	if err != nil {
		return nil, err
	}
	a.Log.Info("signed the certificate of a pod that another replica verified", "id", id.String(), "sibling", caller.Name, "cluster", record.Cluster,
		"pod", fmt.Sprintf("%.253q", req.GetPod()), "uid", fmt.Sprintf("%.64q", req.GetPodUid())) // the formats limit their lengths
	return &pb.SignResponse{SvidChain: chain, TrustList: a.Verifier.Signed()}, nil
}

func (a *Admission) signAttested(ca *identity.Intermediate, id identity.ID, req *pb.SignWorkloadRequest) ([][]byte, error) {
	if len(req.GetKubeletKey()) > 0 {
		key, _ := x509.ParsePKIXPublicKey(req.GetKubeletKey()) // nil on an error, and SignPod refuses that
		chain, err := ca.SignPod(identity.WorkloadRequest{
			Namespace: id.Namespace, ServiceAccount: id.Name, PublicKey: key,
			TTL: time.Duration(req.GetLifetimeSeconds()) * time.Second,
		}, a.Certs.Clock.Now())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
		}
		return chain, nil
	}
	parsed, err := identity.ParseRequest(req.GetCsr())
	if err == nil {
		err = parsed.CheckWorkload(id)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
	}
	return a.Certs.SignWorkload(ca, id, parsed, time.Duration(req.GetLifetimeSeconds())*time.Second)
}
