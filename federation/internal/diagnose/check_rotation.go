package diagnose

import (
	"strings"
	"time"

	"github.com/federator/federator/federation/internal/ca/rotation"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/peering/pb"
)

// Problem rotation-waits (warning, info): [A rotation is waiting](ca.md#a-rotation-waits) for a region, a replica or an outdated client.
//
// Problem rotation-paused (info): Rotations were paused with `ca pause`.
//
// Problems tainted-in-use, old-pin (warning, info): Workloads or operators have [certificates from a tainted
// CA](ca.md#what-to-do-after-a-taint), or pin a [tainted root](ca.md#a-key-was-stolen).
//
// Problem root-unsigned (warning): The next root needs a certificate from [the upstream CA](ca.md#after-the-first-import).
//
// Problem root-missing (error): The authority region was [restored from a backup that is older than the current
// root](ca.md#old-pins-old-backups-long-stops).

// checkRotations reports what key rotations are waiting for, and which clients a taint affects.
func (v *View) checkRotations() (out []problem) {
	out = v.checkUpstreamConstraints()
	if v.CAFault != nil {
		out = append(out, problem{severity: severe, code: "root-missing", subject: v.regionSubject(),
			affects:  feature.OfRegion(v.Self.Region),
			expected: "the key of the active root", found: "an older one, or none", action: v.CAFault.Error()})
	}
	if v.CA.GetPaused() {
		out = append(out, problem{severity: info, code: "rotation-paused", subject: "rotations", expected: "keys are rotated before they expire", found: "paused", action: v.inAuthority("federator ca resume")})
	}
	for _, w := range v.CA.GetProgress().GetWaits() {
		if p, ok := v.stalled(w); ok {
			out = append(out, p)
		}
	}
	for _, w := range v.CA.GetProgress().GetAffected() {
		p := problem{severity: warning, code: "tainted-in-use", subject: "region " + w.GetRegion(),
			affects:  feature.OfRegion(w.GetRegion()),
			expected: "certificates from a trusted CA", found: "certificates from the tainted CA: " + w.GetText()}
		p.action = v.replaceTaintedCertificates()
		if strings.HasPrefix(w.GetWho(), string(rotation.Operators)) { // operators notice at once, and this can be listed for a month
			p.severity = info
			p.action = "when federator ca status shows a new CA as active, create these operators again: federator operator create NAME --role ROLE. They stay listed until their old certificates expire"
		}
		if rotation.Why(w.GetWhy()) == rotation.OldPin {
			p.code, p.expected, p.found = "old-pin", "no workload pins a tainted root", w.GetText()
			p.action = "run federator svid trust | kubectl -n NAMESPACE apply -f - now, and again after the tainted root has been removed; new pods fail with the old ConfigMap"
		}
		out = append(out, p)
	}
	return append(out, v.checkTaintedCredentials()...)
}

// inAuthority prefixes a command that only the authority region accepts with where to run it. The
// command line recognizes the prefix, and does not add the context of this cluster.
func (v *View) inAuthority(command string) string {
	if authority := v.CA.GetAuthorityRegion(); authority != "" && authority != v.Self.Region {
		return "in the authority region " + authority + ": " + command
	}
	return command
}

// rotateCommand returns the command that controls the rotation to which a wait belongs.
func rotateCommand(w *pb.RotationWait) string {
	switch level := rotation.Level(w.GetLevel()); {
	case level == rotation.Gossip:
		return "federator keyring rotate"
	case level == rotation.Spare:
		return "federator ca rotate root"
	case w.GetOf() != "":
		return "federator ca rotate " + w.GetLevel() + " --region " + w.GetOf()
	}
	return "federator ca rotate " + w.GetLevel()
}

// seeRotation begins the advice that ends in skipping a wait.
const seeRotation = "see what the rotation waits for: federator ca status; "

// stalled returns the problem for a wait. It returns false if the wait is intended or will end soon.
func (v *View) stalled(w *pb.RotationWait) (problem, bool) {
	if p, ok := v.stalledTaint(w); ok {
		return p, true
	}
	p := problem{severity: warning, code: "rotation-waits", subject: "region " + w.GetRegion(),
		affects:  feature.OfRegion(w.GetRegion()),
		expected: "all replicas acknowledge the new key", found: w.GetText()}
	if rotation.Level(w.GetLevel()) == rotation.Spare {
		p.severity = info
	}
	const meanwhile = "the old key stays in use meanwhile"
	switch rotation.Why(w.GetWhy()) {
	case rotation.Silent:
		p.action = seeRotation + "start it, or check the network; " + meanwhile + ". To continue without it, run " + v.inAuthority(rotateCommand(w)+" --without "+w.GetRegion())
	case rotation.Outdated:
		p.action = "upgrade it; " + meanwhile
	case rotation.OldClient:
		p.action = seeRotation + "upgrade federator in these clients. To continue although they will fail, run " + v.inAuthority(rotateCommand(w)+" --without-workloads")
	case rotation.Clock:
		p.subject, p.expected = "region "+v.CA.GetAuthorityRegion(), "clocks that agree"
		p.action = "synchronize the clocks of all replicas with NTP; the rotation continues automatically after that"
	case rotation.Unsigned:
		p.code, p.subject, p.expected, p.found = "root-unsigned", "root", "a certificate for the next root from the upstream CA", "none, and the current root has none either"
		if w.GetUntil() != nil {
			p.found = "none; the certificate of the current root expires at " + w.GetUntil().AsTime().Format(time.RFC3339)
		}
		p.action = "run " + v.inAuthority("federator ca csr, have the request signed, and pass the answer to federator ca import FILE") + ". With an HSM, read the log of the replica that has the signer"
		if v.trustsStolenCA(w) {
			p.severity, p.found = severe, p.found+"; workloads accept the stolen CA until the root is replaced"
		}
	default:
		return p, false
	}
	return p, true
}
