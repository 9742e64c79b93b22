package rotator

import (
	"fmt"
	"slices"

	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
)

var (
	codeTaintWaits = problem.Trust.Declare("taint-waits", problem.Error|problem.Warning, "Stolen CA is still trusted",
		problem.See("../operate/stolen-key.md#a-taint-waits"))
	codeTaintedReplica = problem.Trust.Declare("tainted-replica", problem.Error, "Replica joined with a tainted credential",
		problem.See("../operate/stolen-key.md#credentials-created-with-a-stolen-ca"))
	codeTaintedChanges = problem.Trust.Declare("tainted-changes", problem.Info, "Changes by a tainted credential need a review",
		problem.See("../operate/stolen-key.md#credentials-created-with-a-stolen-ca"))
	codeCredentialSuspended = problem.Trust.Declare("credential-suspended", problem.Error,
		"Credential of a deleted operator is suspended", problem.See("security.md#what-a-deleted-operator-has-created"))
	codeReplicaUnapproved = problem.Trust.Declare("replica-unapproved", problem.Error, "Replica joined through a deleted operator",
		problem.See("security.md#what-a-deleted-operator-has-created"))
)

// staysListed explains why a finding remains after its remedy. Replicas record only when the
// certificates that they issued expire, and not whether a workload has replaced its certificate.
const staysListed = "A workload stays listed until its old certificate expires, even if it already has a new one"

// replaceTaintedCertificates is the remedy for workloads that have certificates from a tainted (stolen) CA.
func (a advisor) replaceTaintedCertificates() string {
	action := "the xDS port refuses these certificates, so running Envoys and gRPC clients get no endpoint or policy " +
		"updates (such as a removed caller) until they have new ones. " +
		"When federator ca status shows a new CA as active, " +
		"restart the workloads (kubectl -n NAMESPACE rollout restart deployment), " +
		"or repeat federator svid issue NAMESPACE/ACCOUNT. " +
		staysListed
	for _, w := range a.waits {
		// Suggest the shortcut only while the taint waits. Afterwards, the command would start another rotation.
		if rotation.Level(w.GetLevel()) == rotation.Root && a.trustsStolenCA(w) {
			return action + ". To finish the taint sooner, renew the certificates of all workloads, and then run " +
				a.inAuthority(rotateCommand(w)+" --without-workloads")
		}
	}
	return action
}

// hasKey reports whether the keys that a wait is about include one in any of the phases.
func (a advisor) hasKey(w *pb.RotationWait, phases ...rotation.Phase) bool {
	return slices.ContainsFunc(a.CA.GetKeys(), func(k *pb.CAKey) bool {
		return k.GetLevel() == w.GetLevel() && k.GetOf() == w.GetOf() && slices.Contains(phases, rotation.Phase(k.GetPhase()))
	})
}

// trustsStolenCA reports whether a stolen CA stays trusted for as long as a wait lasts.
func (a advisor) trustsStolenCA(w *pb.RotationWait) bool {
	// A tainted root leaves the bundles as soon as its successor is active.
	rootReplaced := rotation.Level(w.GetLevel()) == rotation.Root && a.hasKey(w, rotation.Active)
	return a.hasKey(w, rotation.Tainted) && !rootReplaced
}

// awaitsOwnKey reports whether a region has yet to create its next CA key. No rotation can skip that.
func (a advisor) awaitsOwnKey(w *pb.RotationWait) bool {
	isOwnCA := rotation.Level(w.GetLevel()) == rotation.Intermediate && w.GetWho() == "" && w.GetRegion() == w.GetOf()
	hasReplacedKey := a.hasKey(w, rotation.Active) && a.hasKey(w, rotation.Old, rotation.Tainted)
	return isOwnCA && !hasReplacedKey && !a.hasKey(w, rotation.Prepared, rotation.Published)
}

func ownKeyAdvice(w *pb.RotationWait) string {
	return "check whether its replicas are running, because the region must create its new key; see which answer: federator members. " +
		"Only if it is lost or cannot be trusted, run federator region delete " + w.GetRegion()
}

// stalledTaint reports a wait that keeps a stolen CA trusted.
func (a advisor) stalledTaint(w *pb.RotationWait) (feature.Problem, bool) {
	if !a.trustsStolenCA(w) {
		return feature.Problem{}, false
	}
	risk := "workloads still accept certificates of the stolen CA"
	if rotation.Level(w.GetLevel()) == rotation.Intermediate {
		risk = "the stolen CA is still trusted, and its holder can act as any operator and as a replica of " + w.GetOf()
	}
	p := feature.Problem{Code: codeTaintWaits, Affects: feature.OfRegion(w.GetRegion()),
		Expected: "the tainted CA is no longer trusted",
		Found:    w.GetText() + "; " + risk}
	skip := "To stop waiting, run " + a.inAuthority(rotateCommand(w)+" --without "+w.GetRegion())
	switch why := rotation.Why(w.GetWhy()); {
	case why == rotation.Unheard && a.awaitsOwnKey(w):
		p.Action = ownKeyAdvice(w)
	case why == rotation.Unheard: // a region or a replica does not answer
		p.Action = seeRotation + "start it, or check the network. " + skip
	case why == rotation.Files, why == rotation.Caches: // workloads may still have an older bundle
		p.Severity = feature.Warning
		p.Subject = "the root"
		p.Action = seeRotation + "wait until they have the new root. " + staysListed +
			". To finish sooner, renew their certificates, and then run " +
			a.inAuthority(rotateCommand(w)+" --without-workloads") + ". Workloads that lack the new root then fail until they renew"
	default:
		return p, false
	}
	return p, true
}

// checkTaintedCredentials reports what tainted credentials and deleted operators did, and federator has not undone.
func (a advisor) checkTaintedCredentials() (out []feature.Problem) {
	for _, r := range a.Tainted.Replicas {
		leave := "federator leave " + r.Name + " --compromised"
		if r.Region != a.region {
			leave = "in region " + r.Region + ": " + leave
		}
		removeRegion := ""
		if r.Region != a.CA.GetAuthorityRegion() {
			removeRegion = "; if the intruder controls that region, run " + a.inAuthority("federator region delete "+r.Region+" --force")
		}
		out = append(out, feature.Problem{
			Code: codeTaintedReplica, Subject: "replica " + r.Region + "/" + r.Name,
			Expected: "no replica that a tainted credential admitted",
			Found: "it is still a member; it is removed automatically only if its region keeps a quorum of untainted voters and " +
				"reaches the authority region",
			Action: "check whether the replica is yours, with federator audit --tainted, and if so run " +
				a.inAuthority("federator ca keep "+string(provenance.Replica(r.Region, r.Name))) +
				". Only if it is not, run " + leave + removeRegion,
			Affects: feature.OfRegion(r.Region)})
	}
	for _, s := range a.Tainted.Suspended {
		p := feature.Problem{Code: codeCredentialSuspended, Subject: string(s.Credential),
			Expected: "only current operators create credentials",
			Found:    "it is refused, because " + s.Cause(),
			Action: fmt.Sprintf("check whether the credential is yours, with federator audit in region %s, and if so run %s. "+
				"Only if it is not, run %s", s.Region, s.Remedy(), s.Removal()),
			Affects: feature.OfRegion(s.Region)}
		if s.IsReplica() {
			p.Code = codeReplicaUnapproved
			p.Found = "it is a member with all the permissions of a replica, although " + s.Cause()
		}
		out = append(out, p)
	}
	if n := a.Tainted.Changes; n > 0 {
		out = append(out, feature.Problem{Code: codeTaintedChanges, Subject: "region " + a.region,
			Expected: "no changes made with a tainted credential",
			Found: fmt.Sprintf("%d in the audit trail; tokens, operators and replicas are revoked, "+
				"and the other changes stay in effect", n),
			Action: "review them: federator audit --tainted"})
	}
	return out
}
