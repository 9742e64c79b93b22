package locality

import (
	"fmt"
	"strings"
	"time"
)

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
		return fmt.Sprintf("policy %s lets only %s serve", e.res.Policy, strings.Join(e.policy().FailoverRegions, ", "))
	case RegionOut:
		return "out (neither replicas nor endpoints answer)"
	case WeIsolated:
		return "this region is isolated and has usable endpoints"
	case Evacuated:
		ev := e.conditions().Evacuations[o.Region]
		text := "evacuated until " + ev.Until().UTC().Format(time.RFC3339)
		if ev.Reason != "" {
			text += fmt.Sprintf(" (%q)", ev.Reason)
		}
		return text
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
