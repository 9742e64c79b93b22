package kinds

import (
	"reflect"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
)

func trafficPolicy() *Kind {
	return Declare(Declaration[traffic.Policy]{
		Info:     Info{Name: string(traffic.TrafficPolicy), Plural: "trafficpolicies", Aliases: []string{"trafpol"}, Namespaced: true, DottedNames: true, Role: catalog.RoleOperator},
		Required: []string{"targetRefs"},
		Validate: func(_ string, p traffic.Policy) []error { return append(p.Validate(), p.ValidateExpiry(time.Now())...) },
		Read:     readTrafficPolicy,
		Columns:  []Column[traffic.Policy]{{"TARGETS", policyTargets}, {"SETTINGS", policySections}},
	})
}

// readTrafficPolicy warns of valid settings that may have no effect.
func readTrafficPolicy(d *Document) (p traffic.Policy) {
	if d.Decode(d.Spec, "spec", &p); !d.OK() {
		return p
	}
	if f := p.Fault; f != nil && f.ExpiresAt != nil && f.ExpiresAt.Before(time.Now()) {
		d.warn(traffic.FieldErrorf("fault.expiresAt", "the time has passed, so no fault is injected"))
	}
	if len(p.CallerLimits()) > 0 {
		d.warn(traffic.FieldErrorf("rateLimits", "a limit by caller is enforced only on ports that require mTLS, by an Envoy with --serve"))
	}
	return p
}

func policyTargets(p traffic.Policy) string {
	var names []string
	for _, t := range p.TargetRefs {
		names = append(names, strings.TrimSuffix(strings.ToLower(t.Kind)+"/"+t.Name+"/"+t.SectionName, "/"))
	}
	return commas(names, "")
}

func policySections(p traffic.Policy) string {
	var names []string
	for field, section := range reflect.ValueOf(p.Settings).Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); !section.IsZero() {
			names = append(names, name)
		}
	}
	return commas(names, "")
}
