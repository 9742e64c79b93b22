package locality

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
)

// trafficRules explains the effects of splits, breakers and the preference for the local cluster.
func (e *explainer) trafficRules() {
	if e.res.in.Service == nil {
		return
	}
	for _, b := range e.res.Breakers() {
		e.addStep(StepContext, b.Locality.String(), "%s", e.breaker(&b))
	}
	e.partialEvacuations()
	e.localCluster()
	switch {
	case e.res.Unsplit == "": // otherwise it has the reason why a split is not followed
	case len(e.res.Versions) == 0:
		e.addStep(StepVersion, "", "address records in DNS do not follow the split: %s", e.res.Unsplit)
	default:
		e.addStep(StepVersion, "", "the service's own endpoints get the traffic: %s", e.res.Unsplit)
	}
	for _, v := range e.res.Versions {
		e.addStep(StepVersion, "", "%s", v)
	}
}

// String describes the backend's share, as in "shop/checkout-v2 gets 10 % of the traffic".
func (v Version) String() string {
	text := fmt.Sprintf("%s gets %s of the traffic", v.Service, percent(v.Achieved))
	if v.Cluster != "" {
		text += " that goes to cluster " + v.Cluster
	}
	if v.Achieved != v.Configured {
		text += " instead of " + percent(v.Configured)
	}
	if v.Reason != "" {
		text += ", because " + v.Reason
	}
	return text
}

// localCluster says why the client's cluster is not preferred although the policy asks for it.
func (e *explainer) localCluster() {
	const prefers = "the traffic policy prefers the client's own cluster, but "
	switch p := newPlan(e.res.in); {
	case !PrefersLocalCluster(p.in.Service):
	case p.hasWeights(p.client.Region):
		e.addStep(StepContext, "", prefers+"the weights for %s in policy %s take precedence", p.client.Region, p.policyName)
	case p.in.Cluster == "":
		e.addStep(StepContext, "", prefers+"this client's cluster is not known")
	}
}

func (e *explainer) breaker(b *catalog.Breaker) string {
	clients := "clients in " + e.res.Client.Region
	text := fmt.Sprintf("the breaker for %s is %s since %s: ", b.Locality, b.State, b.Since.UTC().Format(time.RFC3339))
	text += errorRate(b.Observed) + " failed there"
	if b.Elsewhere.Requests > 0 {
		text += ", and " + errorRate(b.Elsewhere) + " elsewhere"
	}
	switch {
	case b.State == catalog.BreakerProbing: // before a failover, a trial shows whether the next locality does better
		text += fmt.Sprintf("; %s try the next locality with %d %% of its traffic", clients, b.TrialPercent)
	case b.State == catalog.BreakerHalfOpen: // after a failover, a trial shows whether this locality has recovered
		text += fmt.Sprintf("; %s that send load reports try it with %d %% of its traffic", clients, b.TrialPercent)
	case !b.RetryAt.IsZero():
		text += fmt.Sprintf("; %s try it again at %s", clients, b.RetryAt.UTC().Format(time.RFC3339))
	}
	return text
}

func errorRate(r catalog.ErrorRate) string {
	return fmt.Sprintf("%s of %d requests", percent(r.PerMillion), r.Requests)
}

// qualifier tells apart the localities of one region and zone, as in " (shop/checkout-v2)".
func (l *Locality) qualifier() string {
	switch {
	case l.Version == nil:
		return ""
	case l.Version.Cluster != "":
		return fmt.Sprintf(" (%s in cluster %s)", l.Version.Service, l.Version.Cluster)
	}
	return fmt.Sprintf(" (%s)", l.Version.Service)
}
