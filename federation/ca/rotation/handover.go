package rotation

import (
	"fmt"
	"slices"

	"github.com/federator/federator/internal/brief"
)

// HandoverLead is how much a handover raises the versions of the plan and the trust list. An older copy of the former authority
// region holds the same root, and what it signs must lose. It is far below TakeoverLead, so that a takeover still wins.
const HandoverLead = 10_000

// Handover is a planned move of the authority role that not every replica has followed yet. [Plan.Authority] is the successor.
//
// The former authority region signs the plan that names its successor, and signs nothing after that, so the plans never fork. It
// keeps the root and goes on publishing its last registry until the successor ends the handover. Until then the successor can
// collect both again, and no replica is left without a registry.
type Handover struct {
	From string `json:"from"`
	// Version is that of the plan that named the successor.
	Version uint64 `json:"version"`
}

// HandsOverFrom reports whether a region is the former authority region of an unfinished handover.
func (p *Plan) HandsOverFrom(region string) bool {
	return p.Handover != nil && p.Handover.From == region
}

// HandOver names another region as the authority region, and describes the effects. See [World.HandoverObstacles] first.
func (p *Plan) HandOver(to string) []string {
	from := p.Authority
	p.Version += HandoverLead
	p.Authority = to
	p.Handover = &Handover{From: from, Version: p.Version}
	effects := []string{
		fmt.Sprintf("Region %s becomes the authority region, and gets the root (%s), the list of regions and the trust list from %s.",
			to, p.Root.Active().ID.Short(), from),
		"Certificates, pins, tokens, the spare root and the recovery key stay valid.",
		fmt.Sprintf("Region %s deletes the root when every replica has followed, and is an ordinary region from then on.", from),
	}
	if p.HasUpstream {
		effects = append(effects, fmt.Sprintf("The root keeps its certificate from the upstream CA, and an open request can be imported in %s. "+
			"If an HSM certifies the roots, configure its signer on a replica of %[1]s.", to))
	}
	return effects
}

// HandoverObstacles returns the reasons why the authority role cannot be handed over now.
func (w World) HandoverObstacles() (obstacles []string) {
	p := w.Plan
	if p.Handover != nil {
		obstacles = append(obstacles, "the handover from "+p.Handover.From+" has not finished")
	}
	for _, m := range w.Members {
		for _, wait := range m.Lagging(&KeyHistory{}, func(a Ack) bool { return a.Authority != p.Authority }) {
			obstacles = append(obstacles, wait.String())
		}
	}
	for _, history := range p.Histories() {
		switch what := name(history.Level, history.Region); {
		case history.hasTaintedKey():
			obstacles = append(obstacles, "a tainted "+what+" is still trusted")
		case history.Level == Root && p.AwaitsUpstream(): // that can take weeks, and the open request moves with the root
		case history.Round != 0 || history.Active() == nil:
			obstacles = append(obstacles, "a rotation of the "+what+" is under way")
		}
	}
	if !w.GossipSettled || p.GossipWanted {
		obstacles = append(obstacles, "a rotation of the gossip key is under way")
	}
	return obstacles
}

// maxNamedOperators limits the operators that the plan of a handover names.
const maxNamedOperators = 10

// RetirementAdvice says what an operator must do between a handover and the removal of the former authority region.
func (w World) RetirementAdvice(from, to string) []string {
	var operators []string
	if report := w.Report(from); report != nil {
		for _, h := range report.Holders {
			if h.Kind == Operators {
				operators = append(operators, h.Names...)
			}
		}
	}
	advice := []string{fmt.Sprintf("Take a new backup of %s afterwards, because its earlier backups lack the root.", to),
		fmt.Sprintf("If you then remove %s, the certificates and the join tokens that it has issued stop working.", from)}
	if operators = slices.Compact(slices.Sorted(slices.Values(operators))); len(operators) > 0 {
		advice = append(advice, "Before that, create these operators again in another region: "+brief.List(operators, maxNamedOperators)+".")
	}
	return advice
}

// followHandover ends a handover when every replica uses the successor's registry, and else returns the replicas that do not.
func (w World) followHandover() (*Step, []Wait) {
	h := w.Plan.Handover
	if h == nil {
		return nil, nil
	}
	history := &KeyHistory{Level: Authority} // a handover has no keys; this only labels its waits
	var waits []Wait
	for _, m := range w.Members {
		waits = append(waits, m.Lagging(history, func(a Ack) bool { return a.Plan < h.Version || a.Authority == h.From })...)
	}
	if len(waits) > 0 {
		return nil, history.label(waits)
	}
	return history.step(Finish, Key{}), nil
}
