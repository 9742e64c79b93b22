package replica

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	authentication "k8s.io/api/authentication/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/test/support/await"
)

var (
	validPodToken  = podToken(true)
	forgedPodToken = podToken(false)
)

// noRequestedID makes a certificate request name no identity, so that the replica chooses it.
var noRequestedID identity.ID

// podToken returns a token for the pod web-0 of shop/web. apiServer accepts it only if good is true.
func podToken(good bool) string {
	signature := "c2lnbmF0dXJl"
	if !good {
		signature = "Zm9yZ2Vk"
	}
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"system:serviceaccount:shop:web"}`)) + "." + signature
}

// apiServer is a fake Kubernetes API server that answers TokenReviews. It accepts only validPodToken.
type apiServer struct {
	mu      sync.Mutex
	reviews int
	down    bool
	pods    []runtime.Object
}

// attesting is the component that issues a replica's pod certificates (SVIDs), with its metrics.
type attesting struct {
	*admission.Admission
	metrics *prometheus.Registry
}

// attachTo returns a copy of the agent's admission that verifies the tokens of pods with this API server.
func (s *apiServer) attachTo(a *agent) attesting {
	core := fake.NewSimpleClientset(s.pods...)
	core.PrependReactor("create", "tokenreviews", func(action kubetesting.Action) (bool, runtime.Object, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reviews++
		if s.down {
			return true, nil, errors.New("connection refused")
		}
		review := action.(kubetesting.CreateAction).GetObject().(*authentication.TokenReview).DeepCopy()
		if review.Spec.Token != validPodToken {
			review.Status.Error = "invalid bearer token"
			return true, review, nil
		}
		review.Status = authentication.TokenReviewStatus{
			Authenticated: true, Audiences: review.Spec.Audiences,
			User: authentication.UserInfo{
				Username: "system:serviceaccount:shop:web", Groups: []string{"system:serviceaccounts", "system:serviceaccounts:shop"},
				Extra: map[string]authentication.ExtraValue{
					"authentication.kubernetes.io/pod-name": {"web-0"},
					"authentication.kubernetes.io/pod-uid":  {"u1"},
				},
			},
		}
		return true, review, nil
	})
	copied := *a.admission
	out := attesting{&copied, prometheus.NewRegistry()}
	if err := copied.Attest(core, out.metrics); err != nil {
		panic(err) // the registry is new
	}
	return out
}

// counted returns the number of requests with the given result.
func (s attesting) counted(t *testbed, result string) float64 {
	t.Helper()
	all, err := s.metrics.Gather()
	if err != nil || len(all) != 1 {
		t.Fatal(err, all)
	}
	for _, m := range all[0].GetMetric() {
		if m.GetLabel()[0].GetValue() == result {
			return m.GetCounter().GetValue()
		}
	}
	return 0
}

// newSVIDRequest is a pod's request with a key of its own.
func newSVIDRequest(t *testbed, token string, id identity.ID) enroll.SVIDAttempt {
	t.Helper()
	key, err := identity.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := identity.NewRequest(key, id, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := identity.ParseRequest(csr)
	if err != nil {
		t.Fatal(err)
	}
	return enroll.SVIDAttempt{Token: token, CSR: csr, Request: parsed, Origin: "10.0.0.9:1"}
}

// admitInto is like admit, for the given cluster.
func (a *agent) admitInto(t *testbed, cluster, name string) *agent {
	t.Helper()
	p := newPlace(t, a.info.Replica.Region, name)
	p.Cluster = cluster
	a.join(t, p)
	b := start(t, p, noServices)
	await.True(t, waitTimeout, "the region knows the replica and the replica the region", func() bool {
		return a.region.Registered(name) && b.region.Registered(name) && len(b.members.Siblings()) > 0 &&
			b.admission.VotersIn(a.info.Replica.Cluster) != nil
	})
	return b
}

// A pod of shop/web gets a certificate for its own SPIFFE ID, whether its request names that ID or none. The log must identify
// the pod, and must not contain its token.
func TestIssueSVIDCertifiesAndLogsPod(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		api := &apiServer{}
		s := api.attachTo(west)
		web := identity.WorkloadID("test.example", "shop", "web")
		for _, id := range []identity.ID{{}, web} {
			answer, err := s.IssueSVID(t.Context(), newSVIDRequest(t, validPodToken, id))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := west.verifier.VerifyChain(answer.GetSvidChain(), time.Now()); err != nil || got != web {
				t.Errorf("expected %s, found %s, %v", web, got, err)
			}
		}
		if n := s.counted(t, "issued"); n != 2 {
			t.Errorf("%v are counted as issued, want 2", n)
		}
		log := west.logged(t)
		// The fake API server reports the pod web-0 with the UID u1, and newSVIDRequest sets the peer's address.
		for _, want := range []string{"spiffe://test.example/ns/shop/sa/web", "pod=web-0", "uid=u1", "serial=", "peer=10.0.0.9:1"} {
			if !strings.Contains(log, want) {
				t.Errorf("expected the log to say %s, found %s", want, log)
			}
		}
		if strings.Contains(log, strings.Split(validPodToken, ".")[1]) {
			t.Error("the token is in the log")
		}
	})
}

// validPodToken belongs to the service account shop/web. A request with another token, or for another identity, must be
// refused.
func TestIssueSVIDRejectsUnattestedRequests(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		api := &apiServer{}
		s := api.attachTo(west)
		for name, tt := range map[string]struct {
			token string
			id    identity.ID
			want  error
		}{
			"a forged token":    {forgedPodToken, noRequestedID, enroll.ErrNotAttested},
			"no token":          {"x", noRequestedID, enroll.ErrNotAttested},
			"another account":   {validPodToken, identity.WorkloadID("test.example", "shop", "api"), enroll.ErrInvalid},
			"another namespace": {validPodToken, identity.WorkloadID("test.example", "bank", "web"), enroll.ErrInvalid},
			"another domain":    {validPodToken, identity.WorkloadID("b.example", "shop", "web"), enroll.ErrInvalid},
			"a replica":         {validPodToken, identity.ReplicaID("test.example", "us-west", "a"), enroll.ErrInvalid},
		} {
			if answer, err := s.IssueSVID(t.Context(), newSVIDRequest(t, tt.token, tt.id)); !errors.Is(err, tt.want) || answer != nil {
				t.Errorf("%s: expected %q, found %v", name, tt.want, err)
			}
		}
		if n := s.counted(t, "refused"); n != 6 {
			t.Errorf("%v are counted as refused, want 6, one for each case", n)
		}
		api.down = true
		if _, err := s.IssueSVID(t.Context(), newSVIDRequest(t, validPodToken, noRequestedID)); !errors.Is(err, enroll.ErrUnavailable) ||
			!strings.Contains(err.Error(), "us-west-1") {
			t.Errorf("an API server that is down: expected ErrUnavailable with the cluster's name, found %v", err)
		}
		if n := s.counted(t, "unanswered"); n != 1 {
			t.Errorf("%v are counted as unanswered, want 1", n)
		}
		// Only s has the fake API server. The replica itself runs without Kubernetes.
		request := newSVIDRequest(t, validPodToken, noRequestedID)
		if _, err := west.admission.IssueSVID(t.Context(), request); !errors.Is(err, enroll.ErrNoCluster) {
			t.Errorf("a replica without Kubernetes: expected ErrNoCluster, found %v", err)
		}
	})
}

// A standby (non-voter) does not hold the region's CA. If its cluster has no voter, it verifies pods itself, and a voter signs
// for it. If its cluster has a voter, it must refer pods to that voter.
func TestStandbyAttestsOnlyInClusterWithoutVoter(t *testing.T) {
	t.Parallel()
	const noToken = "" // for requests of which only the key or the CSR is used
	t.Run("in a cluster of its own", func(t *testing.T) {
		t.Parallel()
		inVirtualTime(t, func(t *testbed) {
			west := startFirstReplica(t, "us-west", "a", noServices)
			standby := west.admitInto(t, "us-west-2", "b") // the voter a is in the cluster us-west-1
			answer, err := (&apiServer{}).attachTo(standby).IssueSVID(t.Context(), newSVIDRequest(t, validPodToken, noRequestedID))
			if err != nil {
				t.Fatal(err)
			}
			if id, err := standby.verifier.VerifyChain(answer.GetSvidChain(), time.Now()); err != nil ||
				id != identity.WorkloadID("test.example", "shop", "web") {
				t.Errorf("expected a certificate of shop/web, found %s, %v", id, err)
			}

			// The standby also obtains the certificates that a kubelet requests for its pods.
			kubelet := newSVIDRequest(t, noToken, noRequestedID).Request
			chain, err := standby.admission.SignPod(t.Context(), identity.WorkloadRequest{
				Namespace:      "shop",
				ServiceAccount: "web",
				PublicKey:      kubelet.PublicKey,
				TTL:            identity.PodTTL,
			}, "web-0", "u1")
			// PodTTL is eight hours, so the certificate must still be valid after seven.
			if id, _ := standby.verifier.VerifyChain(chain, time.Now().Add(7*time.Hour)); id.Name != "web" || !standby.admission.SignsForPods() {
				t.Errorf("expected a pod certificate of eight hours, found %s, %v", id, err)
			}
			// The voter still validates what the standby asks it to sign.
			for name, req := range map[string]*pb.SignWorkloadRequest{
				"too long a lifetime": {KubeletKey: kubelet.SPKI, LifetimeSeconds: 86400, Namespace: "shop", ServiceAccount: "web"},
				"no key":              {KubeletKey: []byte("x"), LifetimeSeconds: 3600, Namespace: "shop", ServiceAccount: "web"},
				"no account":          {Csr: newSVIDRequest(t, noToken, noRequestedID).CSR, Namespace: "shop"},
				"a path as the account": {
					Csr:            newSVIDRequest(t, noToken, noRequestedID).CSR,
					Namespace:      "shop",
					ServiceAccount: "web/../../../federator/us-west/a",
				},
				"no request": {Namespace: "shop", ServiceAccount: "web"},
				"a replica's ID": {
					Csr:            newSVIDRequest(t, noToken, identity.ReplicaID("test.example", "us-west", "a")).CSR,
					Namespace:      "shop",
					ServiceAccount: "web",
				},
			} {
				if _, err := standby.siblingsClient(t, west).SignWorkload(t.Context(), req); !errors.Is(enroll.FromStatus(err), enroll.ErrInvalid) {
					t.Errorf("%s: expected ErrInvalid, found %v", name, err)
				}
			}

			// Once the standby is removed from the region, the voter signs nothing for it.
			if _, err := west.region.Propose(timeoutContext(t, waitTimeout), west.region.Meta(), &state.RemoveReplica{Name: "b"}); err != nil {
				t.Fatal(err)
			}
			_, err = standby.siblingsClient(t, west).SignWorkload(t.Context(), &pb.SignWorkloadRequest{
				Csr:            newSVIDRequest(t, noToken, noRequestedID).CSR,
				Namespace:      "shop",
				ServiceAccount: "web",
			})
			if status.Code(err) != codes.PermissionDenied {
				t.Errorf("a replica that was removed: expected PermissionDenied, found %v", err)
			}
		})
	})
	t.Run("beside a voter", func(t *testing.T) {
		t.Parallel()
		inVirtualTime(t, func(t *testbed) {
			west := startFirstReplica(t, "us-west", "a", noServices)
			standby := west.admitInto(t, "us-west-1", "b")
			api := &apiServer{}
			_, err := api.attachTo(standby).IssueSVID(t.Context(), newSVIDRequest(t, validPodToken, noRequestedID))
			if !errors.Is(err, enroll.ErrUnavailable) || !strings.Contains(err.Error(), "in its cluster a does") || api.reviews != 0 {
				t.Errorf("expected to be sent to the voter without a look at the token, found %v after %d reviews", err, api.reviews)
			}
			_, err = standby.siblingsClient(t, west).SignWorkload(t.Context(), &pb.SignWorkloadRequest{
				Csr:            newSVIDRequest(t, noToken, noRequestedID).CSR,
				Namespace:      "shop",
				ServiceAccount: "web",
			})
			if !errors.Is(enroll.FromStatus(err), enroll.ErrNotAttested) || standby.admission.SignsForPods() {
				t.Errorf("expected its attestation to be refused, found %v", err)
			}
		})
	})
}

// siblingsClient calls another replica of the region.
func (a *agent) siblingsClient(t *testbed, to *agent) pb.SiblingsClient {
	t.Helper()
	c, err := a.peers.Client(to.info.Replica)
	if err != nil {
		t.Fatal(err)
	}
	return pb.NewSiblingsClient(c)
}

// A voter signs pod certificates only for replicas of its own region.
func TestSignWorkloadRejectsOtherRegions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		eu := west.admit(t, "eu-central", "a", noServices)
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		_, err := eu.siblingsClient(t, west).SignWorkload(ctx, &pb.SignWorkloadRequest{
			Csr:            newSVIDRequest(t, "", noRequestedID).CSR,
			Namespace:      "shop",
			ServiceAccount: "web",
		})
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("expected PermissionDenied, found %v", err)
		}
	})
}
