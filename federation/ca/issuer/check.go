package issuer

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeCertificateExpiring = problem.Trust.Declare("certificate-expiring", problem.Error|problem.Warning,
		"Replica's certificate is not renewed",
		problem.See("../operate/recover-replica.md#a-certificate-has-expired-or-expires-soon"), problem.Follows(problem.NoLeader))
	codeIntermediateExpiring = problem.Trust.Declare("intermediate-expiring", problem.Error|problem.Warning,
		"Intermediate CA expires soon or has expired",
		problem.See("../operate/recover-replica.md#a-certificate-has-expired-or-expires-soon"))
	codeRootExpiring = problem.Trust.Declare("root-expiring", problem.Error|problem.Warning, "Root CA expires soon or has expired",
		problem.See("../operate/recover-replica.md#a-certificate-has-expired-or-expires-soon"))
	codePodsUnattested = problem.Trust.Declare("pods-unattested", problem.Warning, "Pod tokens cannot be verified",
		problem.See("../mesh/identities.md#in-a-pod"))
	codePodsUnsigned = problem.Trust.Declare("pods-unsigned", problem.Warning, "Pods get no certificates",
		problem.See("../mesh/identities.md#from-the-kubelet"))
)

// Snapshot is the state of the certificates of a replica, and of those of its cluster's pods, at one moment.
type Snapshot struct {
	Renewal identity.RenewerState
	// Chain has the leaf, the intermediate and the root, or is empty. CA has their lifetimes.
	Chain []*x509.Certificate
	CA    *pb.CAStatusResponse

	// These say why pods get no certificates: for their service account tokens, or through the kubelet.
	AttestError, PodSigningError error
	AttestSince, PodSigningSince time.Time
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	ofReplica := feature.OfRegion(facts.Region).Cover(s.checkCertificates(facts))
	return append(ofReplica, feature.OfCluster(facts.Cluster).Cover(s.checkPods(facts))...)
}

// WriteStatus implements [feature.StatusWriter].
func (s *Snapshot) WriteStatus(facts *feature.Facts, status *pb.StatusResponse) {
	out := &pb.CertificateStatus{
		Id:        identity.ReplicaID(facts.TrustDomain, facts.Region, facts.Replica).String(),
		NotBefore: feature.Timestamp(s.Renewal.NotBefore), NotAfter: feature.Timestamp(s.Renewal.NotAfter),
		RenewAt: feature.Timestamp(s.Renewal.RenewAt),
	}
	if len(s.Chain) == 3 {
		out.IntermediateNotAfter, out.RootNotAfter = feature.Timestamp(s.Chain[1].NotAfter), feature.Timestamp(s.Chain[2].NotAfter)
	}
	if s.Renewal.LastError != nil {
		out.LastError = s.Renewal.LastError.Error()
	}
	status.Certificate = out
	if s.CA.GetPaused() {
		note := "CA rotations are paused; to resume them, run in region " + s.CA.GetAuthorityRegion() + ": federator ca resume"
		status.Notes = append(status.Notes, note)
	}
}

// caNotice is how long before a CA certificate expires check warns. CAs with a short lifetime get a shorter notice.
const caNotice = 30 * 24 * time.Hour

func (s *Snapshot) checkCertificates(facts *feature.Facts) (out []feature.Problem) {
	renewal := s.Renewal
	left := renewal.NotAfter.Sub(facts.Now)
	p := feature.Problem{Code: codeCertificateExpiring, Subject: "certificate of " + facts.Replica,
		Expected: "the certificate is renewed after half of its lifetime",
		Action: "make sure that a voter of the region is running and can unseal the CA; " +
			"read the other problems and the agent's log. The replica retries automatically"}
	switch {
	case renewal.NotAfter.IsZero():
		p.Found = "the replica has none"
	case left <= 0:
		p.Found = "expired " + brief.About(-left).String() + " ago"
		p.Since = renewal.NotAfter
	case left < renewal.Life/4 || renewal.Failures > 0:
		p.Severity = feature.Warning
		p.Found = fmt.Sprintf("%d attempts failed, %s left", renewal.Failures, brief.About(left))
	}
	if p.Found != "" {
		if renewal.LastError != nil {
			p.Found += ": " + renewal.LastError.Error()
		}
		out = append(out, p)
	}
	if len(s.Chain) == 3 { // leaf, intermediate, root
		// A rotation starts by half of a CA's lifetime, so with 2/5 (intermediate) or 1/5 (root) of it left, the rotation is late.
		lifetimes := s.CA.GetSettings()
		out = append(out, checkCA(facts, codeIntermediateExpiring, "intermediate", s.Chain[1].NotAfter, lifetimes.GetIntermediate().AsDuration()*2/5)...)
		out = append(out, checkCA(facts, codeRootExpiring, "root", s.Chain[2].NotAfter, lifetimes.GetRoot().AsDuration()/5)...)
	}
	return out
}

// checkCA reports a CA that expires soon. With less than overdueBelow left, a rotation should already have replaced it.
func checkCA(facts *feature.Facts, code *problem.Kind, name string, until time.Time, overdueBelow time.Duration) []feature.Problem {
	left := until.Sub(facts.Now)
	notice := min(caNotice, cmp.Or(overdueBelow, caNotice))
	if left > notice {
		return nil
	}
	p := feature.Problem{
		Severity: feature.Warning, Code: code, Subject: "the " + name + " certificate of region " + facts.Region,
		Expected: "more than " + brief.Span(notice) + " left",
		Found:    brief.About(left).String() + " left",
		Action: "run federator ca status, and make sure that the authority region, which renews this certificate, " +
			"is running this release. Only if that region is permanently lost, run federator ca takeover --key-file RECOVERY-KEY"}
	if left <= 0 {
		p.Severity, p.Found, p.Since = feature.Error, "expired "+brief.About(-left).String()+" ago", until
	}
	return []feature.Problem{p}
}

// checkPods reports why the pods of this replica's cluster get no certificates.
func (s *Snapshot) checkPods(facts *feature.Facts) (out []feature.Problem) {
	if s.PodSigningError != nil {
		out = append(out, feature.Problem{Code: codePodsUnsigned, Subject: "pods of cluster " + facts.Cluster,
			Expected: "pod certificates and their trust bundle",
			Found:    s.PodSigningError.Error(),
			Action:   unsignedRemedy(s.PodSigningError),
			Since:    s.PodSigningSince})
	}
	if s.AttestError == nil {
		return out
	}
	return append(out, feature.Problem{Code: codePodsUnattested, Subject: "pods of cluster " + facts.Cluster,
		Expected: "the API server reviews the service account tokens of pods",
		Found:    s.AttestError.Error(),
		Action: "check the API server, and that federator's service account may create TokenReviews; pods retry automatically, " +
			"and keep their certificates until these expire",
		Since: s.AttestSince})
}

// caTooShortForPods is part of the error of [identity.Intermediate.SignPod]. It is recognised by
// its text because the error may come from a voter.
const caTooShortForPods = "expected a CA with an hour left"

// unsignedRemedy says what to do about the reason why the kubelets' requests are not answered.
func unsignedRemedy(cause error) string {
	const meanwhile = "; new pods wait, and start automatically once this is fixed"
	if !strings.Contains(cause.Error(), caTooShortForPods) {
		return "check the API server, the permissions in ClusterRole federator and the clocks" + meanwhile
	}
	return "Kubernetes accepts only pod certificates that last an hour, and the region's CA expires sooner. " +
		"See why it was not renewed: federator ca status. " +
		"If the CA lifetime is shorter than a few hours, raise it in the authority region (ca set --intermediate 60d)" + meanwhile
}
