package traffic

import (
	"slices"
	"time"

	"github.com/federator/federator/internal/lists"
)

// Config decides how requests reach one service. It is never changed. A nil Config is that of a
// service without routes and policies, and its methods can be called.
type Config struct {
	// Rules are those of all accepted routes, in order of precedence. See [Config.RulesFor].
	Rules []Rule
	// Splits divide the service's default traffic among its versions. See [Config.SplitFor].
	Splits []Split
	// Policy applies to the whole service.
	Policy Effective
	// Telemetry is nil without a telemetry policy.
	Telemetry *EffectiveTelemetry
	// Objective is nil unless a policy sets one. It is not a part of Policy.
	Objective *Objective
}

// Rule is one match of an accepted route's rule, on one port.
type Rule struct {
	// Origin, Index and Name identify the rule as it was written. Index starts at zero.
	Origin Origin
	Index  int
	Name   string
	// Port is the service port.
	Port uint16
	// Cluster, if set, is the only cluster whose clients obey the rule.
	Cluster string
	Match   Match
	// Action has the ports of its backends and mirrors filled in.
	Action
	// Default is true if the rule's backends are the port's [Split]. The requests then go to the
	// service's own endpoint set, in which package locality applies the split.
	Default bool
	// Policy combines the rule's own timeouts and retries with the policies of the rule, the route
	// and the service, in that order of precedence.
	Policy Effective
}

// Split divides traffic among the versions of a service without looking at requests. It therefore
// reaches DNS, kube-proxy and TCP clients too. All of its backends exist, and at least one has weight.
type Split struct {
	Origin Origin
	// Port is the service port.
	Port uint16
	// Cluster, if set, limits the split to the share of the traffic that this cluster receives.
	Cluster string
	// ClientRegion, if set, limits the split to the clients of one region. It takes precedence
	// over a split without one.
	ClientRegion string
	Backends     []Backend
}

// Effective holds the sections of policies that are in effect.
type Effective struct {
	Settings
	// Sources holds the object that each section comes from, by the section's name in files.
	Sources map[string]Source
}

// Source is one version of an object.
type Source struct {
	Origin
	WrittenAt time.Time
	// Final is true for a default that not even the rule of a route may replace.
	Final bool
}

// RulesFor returns the rules that a client in a cluster obeys on a port. The first that matches
// applies, and a request that matches none fails. The result is empty if no route governs the
// client, and all requests then go to the service's own endpoint set.
func (c *Config) RulesFor(port uint16, cluster string) []Rule {
	if c == nil {
		return nil
	}
	return lists.Filter(c.Rules, func(r Rule) bool { return r.Port == port && (r.Cluster == "" || r.Cluster == cluster) })
}

// SplitFor returns the split of a port for the clients in a region, or nil. With an empty cluster it
// is the split of the whole federation, and otherwise that of the cluster's share. A port never has both.
func (c *Config) SplitFor(port uint16, cluster, clientRegion string) *Split {
	if c == nil {
		return nil
	}
	for _, region := range [...]string{clientRegion, ""} {
		if i := slices.IndexFunc(c.Splits, func(s Split) bool { return s.Port == port && s.Cluster == cluster && s.ClientRegion == region }); i >= 0 {
			return &c.Splits[i]
		}
	}
	return nil
}

// ServicePolicy returns the policy of the whole service.
func (c *Config) ServicePolicy() Effective {
	if c == nil {
		return Effective{}
	}
	return c.Policy
}

// WhyRequestsFail says why the requests that get this action fail, or returns "".
func (a *Action) WhyRequestsFail() string {
	if i := slices.IndexFunc(a.Backends, func(b Backend) bool { return b.Weight > 0 && b.Problem != "" }); i >= 0 {
		return a.Backends[i].Problem
	}
	if a.Filters.Redirect == nil && !slices.ContainsFunc(a.Backends, func(b Backend) bool { return b.Weight > 0 }) {
		return "it has no backend with a weight above zero"
	}
	return ""
}
