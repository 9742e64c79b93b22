package rotation

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// This file handles the parties outside the federation: other trust domains that fetch the bundle, and an upstream CA.

const (
	// refreshesAhead is the number of refresh intervals for which a key is in the bundle before it signs
	// (SPIFFE Federation, 4.1).
	refreshesAhead = 5
	// upstreamRenewalLead is how long before a root's upstream certificate expires the next one is requested.
	upstreamRenewalLead = 90 * brief.Day
)

func (p *Plan) needsUpstream() string {
	return "The next root waits for its certificate from the upstream CA. Run in the authority region " + p.Authority + ": federator ca csr, and then federator ca import FILE."
}

// waitForCaches delays the use of a new key until cached copies of the bundle have it. A manual rotation waits refreshesAhead
// refresh intervals, and a scheduled one at least scheduledLead.
func (w World) waitForCaches(l *KeyHistory, k *Key, scheduledLead time.Duration) []Wait {
	lead := refreshesAhead * w.Plan.Policy.Lifetimes().Refresh
	if !l.Ordered { // no operator started this rotation, so it is a scheduled one
		lead = max(lead, scheduledLead)
	}
	if until := k.Since.Add(lead); w.Now.Before(until) && !l.WithoutWorkloads { // an operator can choose not to wait
		return []Wait{{Why: Caches, Until: until}}
	}
	return nil
}

// waitForPartners delays a root if any client fetches the bundle. Such a client authenticates the endpoint with the
// roots that it last fetched, so this delay is the longest outage that it can survive.
func (w World) waitForPartners(l *KeyHistory, k *Key) []Wait {
	servedPartner := func(m Member) bool { return len(m.holding(func(h Holder) bool { return h.Kind == Partners })) > 0 }
	if l.Level != Root || !slices.ContainsFunc(w.Members, servedPartner) {
		return nil
	}
	active := l.Active()
	overlap := cmp.Or(active.upstreamEnd(), active.NotAfter).Sub(k.Since) // from the publication of k until the active root expires
	// Wait at most half of that time, which leaves the rest for finishing the rotation.
	return w.waitForCaches(l, k, min(w.Plan.Policy.Lifetimes().Intermediate, overlap/2))
}

// upstreamEnd returns when a root's certificate from the upstream CA expires, or zero if it has none.
func (k *Key) upstreamEnd() time.Time {
	if k == nil || k.Upstream == nil {
		return time.Time{}
	}
	return k.Upstream.NotAfter
}

// Due returns when the replacement of an active key starts. With an upstream CA, a root signs for as long as
// its upstream certificate allows, because each new root is manual work. A former spare root is due immediately.
func (p *Plan) Due(level Level, k *Key) time.Time {
	switch {
	case level != Root || !p.HasUpstream:
		return p.Policy.Lifetimes().Due(level, k)
	case k.Upstream == nil:
		return k.Since
	}
	return k.Upstream.NotAfter.Add(-min(upstreamRenewalLead, k.Upstream.NotAfter.Sub(k.Since)/2))
}

// AwaitsUpstream reports whether the next root is wanted, and lacks its certificate from the upstream CA.
func (p *Plan) AwaitsUpstream() bool {
	return p.HasUpstream && p.Root.Round != 0 && p.Root.Pending() == nil // Round is set once a rotation has begun
}

// Import makes a root that an upstream CA has certified the next root. s must be a Prepare step.
func (p *Plan) Import(s Step, now time.Time) ([]string, error) {
	if k := p.Root.Pending(); k != nil { // a pending root has signed nothing, so it can be dropped
		p.Root.remove(k)
	}
	if len(p.Root.Listed()) >= maxListed {
		return nil, fmt.Errorf("%d roots are still in use, and the trust list has no room for more; import it again when federator ca status shows fewer", maxListed)
	}
	if p.Root.Round == 0 {
		p.begin(&p.Root, Order{Level: Root})
	}
	p.HasUpstream = true
	p.Apply(s, now)
	return []string{
		fmt.Sprintf("The root %s, certified by %s until %s, replaces %s once all replicas and workloads trust it.", s.Key.ID.Short(), s.Key.UpstreamName(), s.Key.upstreamEnd().UTC().Format(time.DateOnly), p.Root.Active().ID.Short()),
		"Workloads then send a chain that leads to that CA too. Every later root also needs a certificate from that CA.",
	}, nil
}

// Detach returns to self-signed roots.
func (p *Plan) Detach() []string {
	p.HasUpstream = false
	return []string{"The next root needs no certificate from another CA. Once it is active, programs that trust only the upstream CA reject the workloads."}
}

// UpstreamName names the CA that has certified a root; "" if none has.
func (k *Key) UpstreamName() string {
	name, _ := k.upstreamCertificate()
	return name
}

func (k *Key) upstreamCertificate() (issuer, serial string) {
	if k.Upstream == nil || len(k.Upstream.Chain) == 0 {
		return "", ""
	}
	c, err := identity.ParseCertificate(k.Upstream.Chain[0])
	if err != nil {
		return "", ""
	}
	return fmt.Sprintf("%.200q", c.Issuer), identity.Serial(c)
}

// toRevoke lists the upstream certificates through which programs that trust only the upstream CA still accept a stolen key.
func (p *Plan) toRevoke() (effects []string) {
	for _, k := range p.Root.Listed() {
		if issuer, serial := k.upstreamCertificate(); k.Tainted && serial != "" {
			effects = append(effects, fmt.Sprintf("Ask %s to revoke its certificate with serial number %s.", issuer, serial))
		}
	}
	return effects
}
