package rotator

import (
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

var (
	codeRotationWaits = problem.Trust.Declare("rotation-waits", problem.Warning|problem.Info, "CA rotation is blocked",
		problem.See("../operate/rotate-keys.md#a-rotation-waits"))
	codeTaintedInUse = problem.Trust.Declare("tainted-in-use", problem.Warning|problem.Info, "Certificates of a tainted CA are in use",
		problem.See("../operate/stolen-key.md#what-to-do-after-a-taint"))
	codeOldPin = problem.Trust.Declare("old-pin", problem.Warning|problem.Info, "A tainted root is still pinned",
		problem.See("../operate/stolen-key.md"))
	codeRootUnsigned = problem.Trust.Declare("root-unsigned", problem.Warning, "Next root is not signed",
		problem.See("../operate/pki.md#after-the-first-import"))
	codeRootMissing = problem.Trust.Declare("root-missing", problem.Error, "Key of the current root is missing",
		problem.See("certificates.md#old-pins-old-backups-long-stops"))
)

// Snapshot is the state of the key rotations, which "federator check" examines. A tainted key is one declared stolen.
type Snapshot struct {
	CA *pb.CAStatusResponse
	// Fault says why this replica cannot act for the authority region although it should.
	Fault   error
	Tainted provenance.Findings
	// Roots are those that are in use.
	Roots []*rotation.Key
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	a := advisor{Snapshot: s, region: facts.Region}
	for _, w := range s.CA.GetProgress().GetWaits() {
		isMember := slices.ContainsFunc(facts.Regions, func(r *catalog.Region) bool { return r.Name == w.GetRegion() })
		if isMember || rotation.Why(w.GetWhy()) != rotation.Unheard {
			a.waits = append(a.waits, w)
		}
	}
	return append(a.checkRotations(), a.checkRemovedRegions(facts.Now)...)
}

// advisor describes the problems of a snapshot for the operators of one region.
type advisor struct {
	*Snapshot
	region string
	// waits leaves out the silence of removed regions, which the authority region lists until its next decision.
	waits []*pb.RotationWait
}

func (a advisor) checkRotations() (out []feature.Problem) {
	out = a.checkUpstreamConstraints()
	if a.Fault != nil {
		out = append(out, feature.Problem{Code: codeRootMissing, Affects: feature.OfRegion(a.region),
			Expected: "the key of the active root",
			Found:    "an older one, or none",
			Action:   a.Fault.Error()})
	}
	for _, w := range a.waits {
		if p, ok := a.stalled(w); ok {
			out = append(out, p)
		}
	}
	for _, w := range a.CA.GetProgress().GetAffected() {
		p := feature.Problem{Code: codeTaintedInUse, Affects: feature.OfRegion(w.GetRegion()),
			Expected: "certificates from a trusted CA",
			Found:    "certificates from the tainted CA: " + w.GetText()}
		p.Action = a.replaceTaintedCertificates()
		if strings.HasPrefix(w.GetWho(), string(rotation.Operators)) { // only Info: it can stay listed for a month
			p.Severity = feature.Info
			p.Action = "when federator ca status shows a new CA as active, create these operators again: " +
				"federator operator create NAME --role ROLE. They stay listed until their old certificates expire"
		}
		if rotation.Why(w.GetWhy()) == rotation.OldPin {
			p.Code, p.Expected, p.Found = codeOldPin, "no workload pins a tainted root", w.GetText()
			p.Action = "run federator svid trust | kubectl -n NAMESPACE apply -f - now, " +
				"and again after the tainted root has been removed; new pods fail with the old ConfigMap"
		}
		out = append(out, p)
	}
	return append(out, a.checkTaintedCredentials()...)
}

// inAuthority prefixes a command that only the authority region accepts with where to run it. The
// command line recognizes the prefix, and does not add the context of this cluster.
func (a advisor) inAuthority(command string) string {
	if authority := a.CA.GetAuthorityRegion(); authority != "" && authority != a.region {
		return "in the authority region " + authority + ": " + command
	}
	return command
}

func rotateCommand(w *pb.RotationWait) string {
	switch level := rotation.Level(w.GetLevel()); {
	case level == rotation.Gossip:
		return "federator keyring rotate"
	case level == rotation.Spare:
		return "federator ca rotate root"
	case w.GetOf() != "": // the region whose key is rotated
		return "federator ca rotate " + w.GetLevel() + " --region " + w.GetOf()
	}
	return "federator ca rotate " + w.GetLevel()
}

// seeRotation begins the advice that ends in skipping a wait.
const seeRotation = "see what the rotation waits for: federator ca status; "

// stalled returns the problem for something that a rotation waits for. It returns false if the wait is intended or will end soon.
func (a advisor) stalled(w *pb.RotationWait) (feature.Problem, bool) {
	if p, ok := a.stalledTaint(w); ok {
		return p, true
	}
	p := feature.Problem{Code: codeRotationWaits, Affects: feature.OfRegion(w.GetRegion()),
		Expected: "all replicas acknowledge the new key",
		Found:    w.GetText()}
	if rotation.Level(w.GetLevel()) == rotation.Spare { // the spare root signs nothing until a takeover
		p.Severity = feature.Info
	}
	if rotation.Level(w.GetLevel()) == rotation.Authority {
		p.Expected = "all replicas follow the new authority region"
		p.Action = "start it, check the network, or remove it; the former authority region keeps the root meanwhile"
		if w.GetWho() == "" && w.GetRegion() == a.CA.GetAuthorityRegion() {
			p.Action = "check whether the successor's replicas are running and reachable, because no region can join or be removed meanwhile. " +
				"Only if it is permanently lost, run federator ca takeover --key-file RECOVERY-KEY"
		}
		return p, rotation.Why(w.GetWhy()) == rotation.Unheard
	}
	switch rotation.Why(w.GetWhy()) {
	case rotation.Unheard: // a region or a replica does not answer
		p.Action = seeRotation + "start it, or check the network; the old key stays in use meanwhile. To continue without it, run " +
			a.inAuthority(rotateCommand(w)+" --without "+w.GetRegion())
		if a.awaitsOwnKey(w) {
			p.Action = ownKeyAdvice(w)
		}
	case rotation.Clock:
		p.Subject = "region " + a.CA.GetAuthorityRegion()
		p.Expected = "clocks that agree"
		p.Action = "synchronize the clocks of all replicas with NTP; the rotation continues automatically after that"
	case rotation.Unsigned:
		p.Code = codeRootUnsigned
		p.Subject = "root"
		p.Expected = "a certificate for the next root from the upstream CA"
		p.Found = "none, and the current root has none either"
		if w.GetUntil() != nil {
			p.Found = "none; the certificate of the current root expires at " + w.GetUntil().AsTime().Format(time.RFC3339)
		}
		p.Action = "run " + a.inAuthority("federator ca csr, have the request signed, and pass the answer to federator ca import FILE") +
			". With an HSM, read the log of the replica that has the signer"
		if a.trustsStolenCA(w) {
			p.Severity = feature.Error
			p.Found = p.Found + "; workloads accept the stolen CA until the root is replaced"
		}
	default:
		return p, false
	}
	return p, true
}

var codeRootConstraints = problem.Trust.Declare("root-constraints", problem.Warning, "Name constraints reject workloads",
	problem.See("../operate/pki.md#name-constraints"))

// checkUpstreamConstraints reports an upstream CA whose name constraints make verifiers reject
// workloads. Only a chain that release 0.2 imported, and its renewals, can have them.
func (a advisor) checkUpstreamConstraints() (out []feature.Problem) {
	for _, k := range a.CA.GetKeys() {
		if k.GetUpstreamWarning() != "" && k.GetPhase() == string(rotation.Active) {
			out = append(out, feature.Problem{Code: codeRootConstraints, Subject: "root",
				Expected: "an upstream chain under which Go, OpenSSL and Java accept workloads",
				Found:    k.GetUpstreamWarning(),
				Action: "programs that trust bundle.pem are not affected. For those that trust only the upstream CA, " +
					"run federator ca csr in region " +
					a.CA.GetAuthorityRegion() + ", have the request signed by a chain without these constraints, " +
					"and run federator ca import FILE"})
		}
	}
	return out
}
