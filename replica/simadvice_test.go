package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/replica/operator"
)

// This file has the operator of a simFederation, who knows which machines are permanently lost, and nothing about federator. The
// operator runs the commands that check and errors print, as they are printed. The problem must then end.

// repairCommand matches the commands that repair a federation, with their arguments.
var repairCommand = regexp.MustCompile(
	`federator (ca takeover|ca rotate \w+|keyring rotate|region recover|region locate (?:[\d.]+:\d+|HOST:PORT)|region delete r\d+|leave n\d+)((?: --[a-z-]+(?: r\d+| [A-Z-]+)?)*)`)

// restoredRegions matches the regions in which "region locate" is to be run.
var restoredRegions = regexp.MustCompile(`If (r\d+(?: or r\d+)*) was restored`)

// prescription is a command that a replica has printed.
type prescription struct {
	at    *simNode
	words []string
	flags []string
	// conditional is true if the text allows the command only if something is permanently lost.
	conditional bool
}

func (p prescription) String() string { return strings.Join(slices.Concat(p.words, p.flags), " ") }

func (p prescription) is(command string) bool { return strings.HasPrefix(p.String(), command) }

func (p prescription) lastWord() string { return p.words[len(p.words)-1] }

func (p prescription) has(flag string) bool { return slices.Contains(p.flags, flag) }

// value returns the argument of a flag, or "".
func (p prescription) value(flag string) string {
	if i := slices.Index(p.flags, flag); i >= 0 {
		return p.flags[i+1]
	}
	return ""
}

// prescriptions returns the commands in a text that apply to what is really lost.
func (f *simFederation) prescriptions(n *simNode, text string) (out []prescription) {
	for _, match := range repairCommand.FindAllStringSubmatchIndex(text, -1) {
		before := strings.ToLower(text[:match[0]])
		p := prescription{
			at:          n,
			words:       strings.Fields(text[match[2]:match[3]]),
			flags:       strings.Fields(text[match[4]:match[5]]),
			conditional: strings.Contains(before, "only if") || strings.Contains(before, "if it is permanently lost"),
		}
		if strings.Contains(before, "in the authority region") {
			p.at = f.regionNamed(n.certs.Plan().Authority).leader()
		}
		if p.is("region locate") {
			p = f.completeLocate(p, text)
		}
		if p.at != nil && f.applies(p) {
			out = append(out, p)
		}
	}
	return out
}

// completeLocate fills in what the advice for "region locate" leaves to the operator: the replica that was restored at a new address, or
// the address of a region that a restored replica does not know. p.at is nil if there is none.
func (f *simFederation) completeLocate(p prescription, text string) prescription {
	restored := p.at
	p.at = nil
	if named := restoredRegions.FindStringSubmatch(text); named != nil {
		for name := range strings.SplitSeq(named[1], " or ") {
			if region := f.regionNamed(name); region.moved && !region.hasTaintedBackup && (p.at == nil || !p.at.authority.IsOurs()) {
				p.at = cmp.Or(region.running()...) // the authority region, if it is among them: the others refuse a region that they do not know
			}
		}
		return p
	}
	for _, other := range f.running() {
		isThere := func(r catalog.Replica) bool { return r.PeerAddress == other.place.PeerAddress }
		isKnown := slices.ContainsFunc(restored.members.Of(other.home.name), isThere)
		if other.home != restored.home && !isKnown && !other.certs.IsRevoked() && (p.at == nil || other.authority.IsOurs()) {
			p.at = restored
			p.words[len(p.words)-1] = other.place.PeerAddress
		}
	}
	return p
}

func (f *simFederation) regionNamed(name string) *simRegion {
	i := slices.IndexFunc(f.regions, func(r *simRegion) bool { return r.name == name })
	if i < 0 {
		return &simRegion{}
	}
	return f.regions[i]
}

// applies decides the conditions that the advice leaves to the operator.
func (f *simFederation) applies(p prescription) bool {
	isPatient := time.Since(f.healed) > 30*time.Second
	switch plan := p.at.certs.Plan(); {
	case p.is("ca takeover") && f.regionNamed(plan.Authority).lost:
		return true
	case p.is("ca takeover") && plan.Handover != nil:
		from := f.regionNamed(plan.Handover.From)
		return from.lost || from.rewinds+p.at.home.rewinds > 0 && isPatient
	case p.is("ca takeover"):
		return !p.conditional && isPatient
	case p.is("leave") && p.has("--compromised"):
		return slices.ContainsFunc(f.ledger.suspects, func(n *simNode) bool {
			return n.home == p.at.home && n.place.Name == p.lastWord() && n != p.at && n.Replica != nil
		})
	case p.is("leave"):
		return p.at.home.leader() != nil && p.at.home.node(p.lastWord()) == nil
	case p.is("region locate"):
		return true // completeLocate has decided
	case p.is("region recover"):
		return p.at.home.lostQuorum
	case p.is("region") && p.lastWord() == p.at.home.name:
		return p.at.home.hasTaintedBackup && p.at.home.rewinds > 0 && isPatient
	case p.is("region"):
		return f.regionNamed(p.lastWord()).lost
	}
	return f.regionNamed(p.value("--without")).lost
}

// node returns the region's machine of that name, or nil.
func (r *simRegion) node(name string) *simNode {
	if i := slices.IndexFunc(r.nodes, func(n *simNode) bool { return n.place.Name == name }); i >= 0 {
		return r.nodes[i]
	}
	return nil
}

// followAdvice runs the commands that check prescribes, until those of one problem are accepted. It returns nil if there are none, and
// else an error that says what was to be done.
func (f *simFederation) followAdvice() (pending error) {
	first := f.ledger.commands % len(f.regions) // any region may be the first that the operator asks
	for _, region := range slices.Concat(f.regions[first:], f.regions[:first]) {
		if len(region.running()) == 0 {
			continue
		}
		n := cmp.Or(region.leader(), region.running()[0])
		for _, problem := range slices.Backward(f.problems(n)) { // the warnings first, which the remedy for an error would also end
			commands := f.prescriptions(n, problem.GetAction())
			if len(commands) == 0 {
				continue
			}
			refusal := f.cure(n, problem, commands)
			pending = errors.Join(fmt.Errorf("check at %s prescribes %v for %s", n, commands, problem.GetCode()), refusal)
			if refusal == nil || n.Replica == nil {
				return pending
			}
		}
	}
	return pending
}

// cure runs the commands of a problem, and requires that check then stops prescribing them.
func (f *simFederation) cure(n *simNode, problem *pb.Problem, commands []prescription) error {
	f.logf("check at %s reports %s of %s: %s", n, problem.GetCode(), problem.GetSubject(), problem.GetAction())
	for _, command := range commands {
		if err := f.runWithRemedies(command); err != nil {
			return err
		}
		f.wait(2 * time.Second)
	}
	f.ledger.cures++
	isSame := func(p *pb.Problem) bool {
		return p.GetCode() == problem.GetCode() && p.GetSubject() == problem.GetSubject() && p.GetAction() == problem.GetAction()
	}
	for end := time.Now().Add(time.Minute); n.Replica != nil && slices.ContainsFunc(f.problems(n), isSame); f.wait(2 * time.Second) {
		if time.Now().After(end) {
			f.violation("%v has not ended %s of %s at %s", commands, problem.GetCode(), problem.GetSubject(), n)
			break
		}
	}
	return nil
}

// runWithRemedies runs a command. If that is refused, it does what the error says.
func (f *simFederation) runWithRemedies(p prescription) error {
	err := f.runPrescription(p)
	if err == nil || p.at.Replica == nil {
		return err
	}
	text := err.Error()
	if remedies := f.prescriptions(p.at, text); len(remedies) > 0 && remedies[0].String() != p.String() {
		return errors.Join(f.runPrescription(remedies[0]), f.runPrescription(p))
	}
	if region := p.at.home; strings.Contains(text, "restore the same backup again") && region.backup != nil {
		for _, other := range f.running() {
			if other.home != region && other.Replica != nil {
				f.loseRegion(other.home)
			}
		}
		f.restore(region, false)
		return nil
	}
	if strings.Contains(text, "--force") {
		p.flags = append(slices.Clip(p.flags), "--force")
	}
	var places []*simNode
	switch {
	case strings.Contains(text, "run this in another region"):
		places = slices.DeleteFunc(f.running(), func(n *simNode) bool { return n.home == p.at.home })
	case strings.Contains(text, "pass --force in the authority region"):
		places = f.regionNamed(p.at.members.Authority()).running()
	}
	for _, p.at = range places {
		if err = f.runPrescription(p); err == nil {
			f.reach(errorFollowed)
			break
		}
	}
	return err
}

func (f *simFederation) runPrescription(p prescription) error {
	n := p.at
	switch {
	case p.is("ca takeover"):
		f.reach(takeoverPrescribed)
		return f.takeOverWith(n, p.has("--force"))
	case p.is("leave") && p.has("--compromised"):
		return f.leaveCompromised(n, n.home.node(p.lastWord()))
	case p.is("region recover"):
		f.reach(recoveryPrescribed)
		f.recoverRegion(n)
		return nil
	case p.is("region locate"):
		_, err := f.command(n, p.String(), func(ctx context.Context, _ *operator.Server) error {
			_, err := (&recoveryServer{r: n.Replica}).Locate(ctx, &regionpb.LocateRequest{Address: p.lastWord()})
			return err
		})
		return err
	case p.is("region") && p.lastWord() == n.home.name: // the advice is to stop it, after which the others report its loss
		f.loseRegion(n.home)
		return nil
	case p.is("region"):
		f.reach(deletionPrescribed)
		return f.deleteRegionWith(n, f.regionNamed(p.lastWord()), p.has("--force"))
	}
	_, err := f.command(n, p.String(), func(ctx context.Context, s *operator.Server) (err error) {
		without := []string{p.value("--without")}
		switch {
		case p.is("leave"):
			f.reach(leavePrescribed)
			_, err = s.Leave(ctx, &pb.LeaveRequest{Name: p.lastWord()})
		case p.is("keyring rotate"):
			_, err = s.RotateKeyring(ctx, &pb.RotateKeyringRequest{Without: without})
		default:
			_, err = s.ChangeCA(ctx, &pb.ChangeCARequest{Action: "rotate", Level: p.lastWord(), Region: p.value("--region"), Without: without})
		}
		return err
	})
	return err
}

// loseRegion destroys the machines and the endpoints of a region, unless no other region would be left.
func (f *simFederation) loseRegion(region *simRegion) {
	if len(f.running()) == len(region.running()) {
		return
	}
	f.logf("fault: %s is permanently lost", region.name)
	region.lost = true
	for _, n := range region.nodes {
		f.discard(n)
	}
	for _, cluster := range region.clusters {
		for i := range cluster.listeners {
			f.closeEndpoint(region, cluster, i)
		}
	}
}

// loseReplicas destroys some machines of a region of three.
func (f *simFederation) loseReplicas(region *simRegion, count int) {
	if len(region.nodes) != 3 {
		return
	}
	for _, n := range region.nodes[:count] {
		f.logf("fault: %s is permanently lost", n)
		f.discard(n)
	}
	region.lostQuorum = count > 1
}
