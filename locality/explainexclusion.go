package locality

import (
	"fmt"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// ignored explains, for [Explain], why a locality gets traffic although it should have been excluded.
func (e *explainer) ignored(o Omission) string {
	const otherwise = "otherwise no usable endpoint would be left"
	if version := o.Version; version != "" {
		o.Version = ""
		return "for " + version + ": " + e.ignored(o)
	}
	switch o.Cause {
	case RegionOut:
		return fmt.Sprintf("%s is %s; it is used anyway, because no other region has endpoints", o, e.cause(o))
	case NoPath:
		return fmt.Sprintf("%s has no path: %s; it is used anyway, because no reachable region has endpoints", o, e.cause(o))
	case WeIsolated:
		return fmt.Sprintf("%s used although this region is isolated: this region has no usable endpoint", o)
	case Held:
		if o.Rule == "" { // otherwise Rule describes a broken safety rule, as in "would leave 1 region serving"
			return fmt.Sprintf("%s used although its failback is delayed: too few endpoints are available elsewhere", o)
		}
		return fmt.Sprintf("%s used although its failback is delayed: that %s", o, o.Rule)
	case ZeroWeight:
		return fmt.Sprintf("%s: weight 0 ignored, along with all other weights of policy %s: %s", o, e.res.Policy, otherwise)
	}
	if o.Rule != "" {
		return fmt.Sprintf("%s used although %s: that %s", o, e.cause(o), o.Rule)
	}
	return fmt.Sprintf("%s used although %s: %s", o, e.cause(o), otherwise)
}

func (e *explainer) cause(o Omission) string {
	switch o.Cause {
	case NotPinned:
		return "the name asks for region " + e.res.in.Pin + " only"
	case NotAllowed:
		return fmt.Sprintf("policy %s lets only %s serve", e.conditions().RegionLimitOf(e.res.Policy), strings.Join(e.policy().FailoverRegions, ", "))
	case RegionOut:
		return "out (neither replicas nor endpoints answer)"
	case Detour:
		return "it has just stopped answering, so its traffic takes a detour"
	case WeIsolated:
		return "this region is isolated and has usable endpoints"
	case Evacuated:
		return e.evacuatedUntil(o)
	case Held:
		return e.held(o.Locality)
	case ZeroWeight:
		return fmt.Sprintf("weight 0 from policy %s", e.res.Policy)
	case Drilled:
		return fmt.Sprintf("drill %s takes it away", o.Drill)
	case Failing:
		return "too many requests fail there"
	case NoPath:
		return e.noPath(o.Region)
	case OtherNetwork:
		return e.otherNetwork(o.Region)
	}
	return o.Cause.String()
}

func (e *explainer) evacuatedUntil(o Omission) string {
	ev := lists.First(e.res.in.Service.Evacuations, func(ev *catalog.ActiveEvacuation) bool { return ev.Object.Name == o.Evacuation })
	text := "evacuated until " + ev.Until().UTC().Format(time.RFC3339)
	if ev.Reason != "" {
		text += fmt.Sprintf(" (%q)", ev.Reason)
	}
	return text
}

// partialEvacuations reports the evacuations that move only part of the traffic, and so omit nothing.
func (e *explainer) partialEvacuations() {
	for _, o := range e.res.partial {
		if o.Cause == Evacuated {
			e.addStep(StepContext, o.String(), "%s loses %s of its traffic: it is partly %s", o, percent(o.Share), e.evacuatedUntil(o))
		}
	}
}

// held says until when the failback to a locality is delayed.
func (e *explainer) held(at catalog.Locality) string {
	var until time.Time
	for _, h := range e.res.in.Service.Holds {
		switch {
		case h.Locality != at || !h.AppliesTo(e.res.Client.Region): // the hold concerns another locality, or other clients
		case h.Recovered.IsZero():
			return fmt.Sprintf("it is failing, and policy %s will delay the failback", e.res.Policy)
		case h.Until.IsZero():
			return fmt.Sprintf("it has recovered, and policy %s leaves the failback to an operator: federator failback %s --service %s",
				e.res.Policy, at, e.res.Service)
		case h.Until.After(until):
			until = h.Until
		}
	}
	return fmt.Sprintf("it has recovered, and policy %s delays the failback until %s", e.res.Policy, until.UTC().Format(time.RFC3339))
}
