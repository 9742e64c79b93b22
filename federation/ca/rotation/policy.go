package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds/bundle"
)

// Lifetimes holds the lifetime of each level. Zero means unset.
type Lifetimes struct {
	Root         time.Duration `json:"root,omitempty"`
	Intermediate time.Duration `json:"intermediate,omitempty"`
	// Every is how long a region's CA signs. Replicas' keys and the gossip key are replaced as often.
	Every    time.Duration `json:"every,omitempty"`
	Leaf     time.Duration `json:"leaf,omitempty"`
	Workload time.Duration `json:"workload,omitempty"`
	// Refresh is how often clients should fetch the bundle again.
	Refresh time.Duration `json:"refresh,omitempty"`
}

const (
	// ratio is the minimum ratio between the lifetimes of a level and the level below it.
	ratio = 6

	defaultRoot, defaultIntermediate, defaultEvery = 365 * brief.Day, 60 * brief.Day, 14 * brief.Day
	shortestLeaf, shortestWorkload                 = time.Minute, 10 * time.Second
	longestLeaf                                    = 30 * brief.Day
	maxWindows                                     = 32
)

// Policy holds the rotation settings that operators change with "federator ca set", "ca pause" and "ca resume".
type Policy struct {
	Set Lifetimes `json:"set,omitzero"`
	// ConfiguredLeaf is the longest leafLifetime of a replica, if the default CA lifetime is too short for it.
	ConfiguredLeaf time.Duration    `json:"configuredLeaf,omitempty"`
	Paused         bool             `json:"paused,omitempty"`
	Blocked        []catalog.Window `json:"blocked,omitempty"`
	// Issuer is the iss of JWT SVIDs, if any.
	Issuer string `json:"issuer,omitempty"`
}

// Lifetimes returns the effective lifetimes. An unset lifetime is its default, or as close to that as the others allow.
func (p Policy) Lifetimes() Lifetimes {
	l := p.Set
	if l.Intermediate == 0 {
		l.Intermediate = max(defaultIntermediate, ratio*cmp.Or(l.Leaf, p.ConfiguredLeaf), 2*l.Every)
		if l.Root != 0 {
			l.Intermediate = min(l.Intermediate, l.Root/ratio)
		}
	}
	l.Root = cmp.Or(l.Root, max(defaultRoot, ratio*l.Intermediate))
	l.Every = cmp.Or(l.Every, min(defaultEvery, l.Intermediate/4))
	l.Leaf = cmp.Or(l.Leaf, min(identity.ReplicaTTL, l.Intermediate/ratio))
	l.Workload = cmp.Or(l.Workload, min(identity.WorkloadTTL, l.Intermediate/ratio))
	// A new key waits refreshesAhead refreshes before it signs. By default, that takes at most a quarter of the rotation interval.
	l.Refresh = cmp.Or(l.Refresh, min(bundle.UsualRefresh, l.Every/4/refreshesAhead))
	return l
}

// Leaf returns the lifetime of a replica's certificate, given the signer's leafLifetime.
func (p Policy) Leaf(configured time.Duration) time.Duration {
	p.ConfiguredLeaf = configured
	return cmp.Or(p.Set.Leaf, min(configured, p.Lifetimes().Intermediate/ratio))
}

// WorkloadLimit is the longest that a workload's certificate lives.
func (p Policy) WorkloadLimit() time.Duration {
	return cmp.Or(p.Set.Workload, p.Lifetimes().Intermediate/ratio)
}

// Validate rejects values that are out of range or that conflict with each other.
func (p Policy) Validate() error {
	type setting struct {
		name             string
		value, low, high time.Duration
	}
	root := setting{"--root", p.Set.Root, ratio * ratio * shortestLeaf, identity.RootTTL}
	ca := setting{"--intermediate", p.Set.Intermediate, ratio * shortestLeaf, identity.IntermediateTTL}
	every := setting{"--every", p.Set.Every, time.Minute, 180 * brief.Day}
	leaf := setting{"--leaf", p.Set.Leaf, shortestLeaf, longestLeaf}
	workload := setting{"--workload", p.Set.Workload, shortestWorkload, identity.MaxWorkloadTTL}
	var errs []error
	refresh := setting{"--refresh", p.Set.Refresh, time.Second, time.Hour}
	for _, s := range []setting{root, ca, every, leaf, workload, refresh} {
		if s.value != 0 && (s.value < s.low || s.value > s.high) {
			errs = append(errs, fmt.Errorf("%s: expected %s to %s, found %s", s.name, brief.Span(s.low), brief.Span(s.high), brief.Span(s.value)))
		}
	}
	const levels, outlasts = "a level lives at least six times as long as the next", "a CA must live at least twice as long as it signs"
	for _, rule := range []struct {
		upper, lower setting
		times        time.Duration
		why          string
	}{
		{root, ca, ratio, levels}, {ca, leaf, ratio, levels}, {ca, workload, ratio, levels}, {ca, every, 2, outlasts},
		{root, leaf, ratio * ratio, levels}, {root, workload, ratio * ratio, levels}, {root, every, ratio * 2, levels + ", and " + outlasts},
	} {
		if least := rule.times * rule.lower.value; len(errs) == 0 && rule.upper.value != 0 && rule.upper.value < least {
			errs = append(errs, fmt.Errorf("%s: expected at least %s beside %s %s, found %s: %s; change one of them, or unset it with 0",
				rule.upper.name, brief.Span(least), rule.lower.name, brief.Span(rule.lower.value), brief.Span(rule.upper.value), rule.why))
		}
	}
	if len(p.Blocked) > maxWindows {
		return fmt.Errorf("--blocked: expected at most %d windows, found %d", maxWindows, len(p.Blocked))
	}
	if err := bundle.ValidateIssuer(p.Issuer); p.Issuer != "" && err != nil {
		errs = append(errs, fmt.Errorf("--issuer: %w", err))
	}
	for _, w := range p.Blocked {
		errs = append(errs, w.Validate())
	}
	return errors.Join(errs...)
}

// Of returns the certificate lifetime of a level.
func (l Lifetimes) Of(level Level) time.Duration {
	switch level {
	case Root:
		return l.Root
	case Spare:
		return identity.RootTTL
	}
	return l.Intermediate
}

// Due returns when the replacement of an active key starts. The jitter of up to 10% is derived from the key,
// so that every leader computes the same time.
func (l Lifetimes) Due(level Level, k *Key) time.Time {
	life := l.Of(level)
	signsFor := life / 2
	// A root with a much longer lifetime than configured is from release 0.1, or is a former spare root.
	// Such a root is replaced early, after the same interval as CAs and JWT keys.
	if level == Intermediate || level == JWT || k.NotAfter.Sub(k.Since) > life+life/2 {
		signsFor = l.Every
	}
	jitter := signsFor / 10 / 256 * time.Duration(k.ID[0]) // the ID's first byte selects one of 256 steps
	return k.Since.Add(signsFor - jitter)
}

// ParseWindow reads "[DAY,DAY ]15:04-15:04", or two times of RFC 3339 with a slash between them.
// [Policy.Validate] judges the result.
func ParseWindow(text string) (w catalog.Window) {
	text = strings.TrimSpace(text)
	if i := strings.LastIndex(text, " "); i >= 0 {
		w.Days, text = strings.Fields(strings.ToLower(strings.ReplaceAll(text[:i], ",", " "))), text[i+1:]
	}
	var isDateRange bool
	if w.From, w.To, isDateRange = strings.Cut(text, "/"); !isDateRange {
		w.From, w.To, _ = strings.Cut(text, "-")
	}
	return w
}

// FormatWindow is the reverse of [ParseWindow].
func FormatWindow(w catalog.Window) string {
	if strings.Contains(w.From, "T") {
		return w.From + "/" + w.To
	}
	return strings.TrimSpace(strings.Join(w.Days, ",") + " " + w.From + "-" + w.To)
}
