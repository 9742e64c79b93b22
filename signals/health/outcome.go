package health

import (
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/signals"
)

// Recent is the traffic of the last 20 seconds, with the causes of its failures and refusals.
type Recent struct {
	Traffic
	Outcomes []Outcome
	Votes    Votes
}

// Outcome counts the requests or connections that had one cause, at one place.
type Outcome struct {
	Cause signals.Cause
	Rule  string
	// Caller is NAMESPACE/ACCOUNT. It is empty for the clients of other regions.
	Caller, ClientRegion string
	// Version and Region are those of the endpoints. Region is empty if the traffic reached none.
	Version        catalog.ServiceName
	Region         string
	TCP, Proxyless bool
	Count          uint64
	// Steady is true for refusals that have gone on for some time, and still do.
	Steady bool
}

func (t Traffic) recent() Recent {
	if t.Recent == nil {
		return Recent{Traffic: t}
	}
	return *t.Recent
}

func (r Recent) where(accept func(Outcome) bool) []Outcome {
	return lists.Filter(r.Outcomes, accept)
}

func total(outcomes []Outcome) (n uint64) {
	for _, o := range outcomes {
		n += o.Count
	}
	return n
}

// mostFrequent divides outcomes by a property, and returns the group with the greatest count.
func mostFrequent[K comparable](outcomes []Outcome, property func(Outcome) K) []Outcome {
	groups := map[K][]Outcome{}
	counts := map[K]uint64{}
	var most K
	for _, o := range outcomes {
		k := property(o)
		groups[k] = append(groups[k], o)
		counts[k] += o.Count
		if counts[k] > counts[most] {
			most = k
		}
	}
	return groups[most]
}

// common returns the sum of some outcomes with one cause. It has the names that all of them share.
func common(outcomes []Outcome) Outcome {
	sum := outcomes[0]
	for _, o := range outcomes[1:] {
		sum.Count += o.Count
		keepIfSame(&sum.Rule, o.Rule)
		keepIfSame(&sum.Caller, o.Caller)
		keepIfSame(&sum.ClientRegion, o.ClientRegion)
		keepIfSame(&sum.Version, o.Version)
		keepIfSame(&sum.Region, o.Region)
	}
	return sum
}

func keepIfSame[T comparable](kept *T, other T) {
	if *kept != other {
		var zero T
		*kept = zero
	}
}

// place says in parentheses where the traffic came from and where it went, as far as that is known.
func (o Outcome) place(to Destination) string {
	var parts []string
	switch {
	case o.Caller != "":
		parts = append(parts, "from "+o.Caller)
	case o.ClientRegion != "":
		parts = append(parts, "from region "+o.ClientRegion)
	}
	if o.Version.Name != "" && o.Version != to.Name {
		parts = append(parts, "to version "+o.Version.String())
	}
	if o.Region != "" && !to.External {
		parts = append(parts, "at endpoints in "+o.Region)
	}
	if parts == nil {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}
