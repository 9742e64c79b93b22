package kubesync

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/brief"
)

// This file works on JSON values, so that the entries of other controllers keep the fields that this release lacks.

const (
	// The Gateway API's limits on the entries of all controllers, and on the conditions of one entry.
	maxParents, maxAncestors, maxConditions = 32, 16, 8
	maxMessage                              = 2048

	ownPrefix        = "federator.dev/"
	conditionWarning = ownPrefix + "Warning"
)

type fields = map[string]any

// merge returns the status that an object should have, or nil to leave it alone. compiled is nil if the object is not ours.
// invalid says what is wrong with its parameters.
func merge(kind traffic.Kind, object *unstructured.Unstructured, compiled *compile.Status, invalid string, now time.Time) fields {
	old, _ := object.Object["status"].(fields)
	m := merger{now: now.UTC().Format(time.RFC3339), generation: object.GetGeneration()}
	own := cmp.Or(compiled, &compile.Status{})
	switch {
	case kind == traffic.ReferenceGrant:
		return nil
	case kind == compile.BackendTLSPolicy:
		return m.entries(old, "ancestors", "ancestorRef", maxAncestors, toFields(&gateway.PolicyStatus{Ancestors: own.Ancestors}))
	case kind == edgepolicy.Kind && len(own.Targets) > 0:
		return m.whole(old, toFields(&struct {
			Conditions []metav1.Condition `json:"conditions"`
		}{policyConditions(own.Targets)}))
	case own.Class != nil:
		class := gateway.GatewayClassStatus{Conditions: withInvalidParameters(own.Class.Conditions, invalid), SupportedFeatures: supportedFeatures()}
		return m.whole(old, toFields(&class))
	case own.Gateway != nil:
		status := *own.Gateway
		status.Conditions = withInvalidParameters(status.Conditions, invalid)
		return m.whole(old, toFields(&status))
	case own.ListenerSet != nil:
		return m.whole(old, toFields(own.ListenerSet))
	}
	return m.entries(old, "parents", "parentRef", maxParents, toFields(&gateway.RouteStatus{Parents: own.Parents}))
}

func toFields(status any) fields {
	converted, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(status) // it is a struct with JSON names
	return converted
}

// listOf returns the objects in a list of a JSON object.
func listOf(parent fields, name string) (objects []fields) {
	list, _ := parent[name].([]any)
	for _, element := range list {
		if object, ok := element.(fields); ok {
			objects = append(objects, object)
		}
	}
	return objects
}

// find returns the first object whose field has a value, or nil.
func find(objects []fields, name string, value any) fields {
	if i := slices.IndexFunc(objects, func(o fields) bool { return o[name] == value }); i >= 0 {
		return objects[i]
	}
	return nil
}

type merger struct {
	now        string
	generation int64
}

// whole completes a status that belongs to this controller alone.
func (m merger) whole(old, next fields) fields {
	m.conditions(old, next)
	for _, listener := range listOf(next, "listeners") {
		m.conditions(find(listOf(old, "listeners"), "name", listener["name"]), listener)
	}
	return next
}

// entries replaces this controller's entries in a list that controllers share, and keeps the order.
// It returns nil if the list neither has nor needs any.
func (m merger) entries(old fields, list, ref string, limit int, next fields) fields {
	wanted := listOf(next, list)
	if len(wanted) == 0 && find(listOf(old, list), "controllerName", ingress.ControllerName) == nil {
		return nil
	}
	merged := []any{}
	for _, entry := range listOf(old, list) {
		i := slices.IndexFunc(wanted, func(w fields) bool { return referenceOf(w, ref) == referenceOf(entry, ref) })
		switch {
		case entry["controllerName"] != ingress.ControllerName:
			merged = append(merged, entry)
		case i >= 0:
			m.conditions(entry, wanted[i])
			merged = append(merged, wanted[i])
			wanted = slices.Delete(wanted, i, i+1)
		}
	}
	for _, entry := range wanted[:min(len(wanted), max(0, limit-len(merged)))] {
		m.conditions(nil, entry)
		merged = append(merged, entry)
	}
	return fields{list: merged}
}

// referenceOf identifies the parent of an entry, whether or not the API server has filled in its kind.
func referenceOf(entry fields, name string) string {
	ref, _ := entry[name].(fields)
	return fmt.Sprintln(cmp.Or(ref["kind"], any("Gateway")), ref["namespace"], ref["name"], ref["sectionName"], ref["port"])
}

// conditions gives the conditions of next their transition times, and adds those that other software has set.
func (m merger) conditions(old, next fields) {
	previous := listOf(old, "conditions")
	merged := []any{}
	for _, c := range listOf(next, "conditions") {
		message, _ := c["message"].(string)
		c["message"] = brief.Clip(message, maxMessage, "...")
		c["observedGeneration"] = m.generation
		c["lastTransitionTime"] = m.now
		// The defaults of the CRDs have a time of 1970, and no generation.
		if before := find(previous, "type", c["type"]); before["status"] == c["status"] && before["observedGeneration"] != nil {
			c["lastTransitionTime"] = before["lastTransitionTime"]
		}
		merged = append(merged, c)
	}
	for _, c := range previous {
		name, _ := c["type"].(string)
		if strings.Contains(name, "/") && !strings.HasPrefix(name, ownPrefix) && len(merged) < maxConditions {
			merged = append(merged, c)
		}
	}
	next["conditions"] = merged
}

// withInvalidParameters turns the condition Accepted false. The Gateway's pods keep running as they are.
func withInvalidParameters(conditions []metav1.Condition, invalid string) []metav1.Condition {
	conditions = slices.Clone(conditions)
	for i := range conditions {
		c := &conditions[i]
		switch {
		case invalid == "":
		case c.Type == string(gateway.GatewayConditionAccepted) && c.Status == metav1.ConditionTrue:
			c.Status = metav1.ConditionFalse
			c.Reason = string(gateway.GatewayReasonInvalidParameters)
			c.Message = invalid
		case c.Type == string(gateway.GatewayConditionProgrammed):
			c.Status = metav1.ConditionFalse
			c.Reason = string(gateway.GatewayReasonInvalid)
		}
	}
	return conditions
}

// policyConditions summarizes the verdicts on the targets of an EdgePolicy. It is accepted only if it applies to all.
func policyConditions(verdicts []traffic.Status) []metav1.Condition {
	accepted := metav1.Condition{Type: "Accepted", Status: metav1.ConditionTrue, Reason: string(traffic.Accepted)}
	var refusals, warnings []string
	for _, v := range verdicts {
		warnings = append(warnings, v.Shadowed...)
		if v.Acceptance.Reason != traffic.Accepted {
			accepted.Status = metav1.ConditionFalse
			accepted.Reason = string(v.Acceptance.Reason)
			refusals = append(refusals, v.Acceptance.Message)
		}
	}
	accepted.Message = cmp.Or(strings.Join(slices.Compact(refusals), "; "), "the policy is in effect")
	if len(refusals) > 0 && len(refusals) < len(verdicts) {
		accepted.Message += "; the policy is in effect for its other targets"
	}
	if len(warnings) == 0 {
		return []metav1.Condition{accepted}
	}
	slices.Sort(warnings)
	message := strings.Join(slices.Compact(warnings), ". ")
	return []metav1.Condition{accepted, {Type: conditionWarning, Status: metav1.ConditionTrue, Reason: "PartlyIgnored", Message: message}}
}
