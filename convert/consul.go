package convert

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
)

// The rules for the keys of a Consul node, and of the objects that wrap services. Keys are
// folded.
var (
	nodeRules = keyRules{
		ignored: []string{"id", "node", "address", "datacenter", "meta", "nodemeta", "locality", "partition", "peername", "createindex", "modifyindex"},
	}
	wrapperRules = keyRules{
		ignored: []string{"aggregatedstatus", "skipnodeupdate"},
		others:  "settings that define neither a service nor a check are left out",
	}
	// agentSettings have keys such as "name" and "service", but define no services.
	agentSettings = []string{"configentries", "nodemeta", "segments", "watches"}
)

// consulReader collects the instances and checks of all documents. A check may stand
// before or after its service, and in another document.
type consulReader struct {
	*conversion
	instances   []*instance
	checks      []standaloneCheck
	nodeChecks  []standaloneCheck // only for a registration file
	datacenters map[string]bool
	errs        []error
}

// scope is an object that wraps services and checks: a configuration file, or an entry of
// an API answer.
type scope struct {
	wrapper *value
	node    *value // describes the machine; nil if the input does not
}

// standaloneCheck is a check outside of a service definition.
type standaloneCheck struct {
	*value
	scope
}

// consul reads service definitions and agent configurations, the payloads of the
// registration API, and the answers of the agent, catalog and health APIs.
func (c *conversion) consul(input *value) error {
	r := &consulReader{conversion: c, datacenters: map[string]bool{}}
	r.walk(input, scope{})
	if err := errors.Join(r.errs...); err != nil {
		return err
	}
	r.attachChecks()
	byService, checked := map[string][]*instance{}, false
	for _, in := range r.instances {
		byService[in.service] = append(byService[in.service], in)
		checked = checked || len(in.checks) > 0
	}
	for _, name := range slices.Sorted(maps.Keys(byService)) {
		if r.Registration {
			r.addRegistrations(byService[name])
		} else {
			r.addService(name, byService[name])
		}
	}
	if delete(r.datacenters, ""); len(r.datacenters) > 1 {
		r.remark(nil, "the datacenters %s were merged, but a services file describes one cluster: convert each datacenter separately",
			strings.Join(slices.Sorted(maps.Keys(r.datacenters)), ", "))
	}
	if checked {
		r.remark(nil, "unlike in Consul, an answer contains all endpoints of a service if all fail their check (panic mode). "+
			"If only the primary of a service passes its check, set panicThresholdPercent: 0 in a policy for that service (docs/migrate/consul.md)")
	}
	return nil
}

// walk finds the services and checks in a value of any of the shapes that Consul uses.
func (r *consulReader) walk(v *value, in scope) {
	for _, o := range v.items() {
		switch {
		case o.shape != objectShape:
		case isCheck(o):
			o.mark(read)
			r.checks = append(r.checks, standaloneCheck{o, in})
		case serviceNameOf(o) != nil:
			r.errs = append(r.errs, r.readInstance(o, in))
		default:
			r.unwrap(o, in)
		}
	}
}

// unwrap reads an object that wraps services and checks, or maps IDs to them.
func (r *consulReader) unwrap(o *value, in scope) {
	o.mark(read)
	in.wrapper = o
	var node *value
	if o.peekText("node") != "" { // a payload for the catalog, which describes the node itself
		node = o
	} else if serviceNameOf(o.peek("node")) == nil { // else an instance with that ID
		node = o.object("node")
	}
	in.node = cmp.Or(node, in.node)
	for _, field := range o.fields() {
		switch {
		case field == node:
		case (field.match == "check" || field.match == "checks") && !field.has("service"): // else an instance with that ID
			for _, check := range field.items() {
				check.mark(read)
				r.checks = append(r.checks, standaloneCheck{check, in})
			}
		case field.match == "service" || field.match == "services" || holdsDefinition(field):
			r.walk(field, in)
		}
	}
	r.finishNode(node)
	r.apply(o, wrapperRules)
}

// finishNode accounts for the keys that describe a node.
func (r *consulReader) finishNode(node *value) {
	r.datacenters[node.peekText("datacenter")] = true
	r.taggedAddresses(node, "taggedaddresses", node.peekText("address"), nil)
	r.apply(node, nodeRules)
}

// serviceNameOf returns the name of the service that an object defines; nil if it has none.
func serviceNameOf(o *value) *value {
	for _, key := range []string{"servicename", "service", "name"} {
		if o.peekText(key) != "" {
			return o.peek(key)
		}
	}
	return nil
}

// isCheck reports whether an object is a check. Checks have a name too, and those of API
// answers have the name of their service.
func isCheck(o *value) bool {
	if o.peekText("service") != "" || o.has("port", "serviceport") {
		return false
	}
	return o.peekText("checkid") != "" || o.peekText("serviceid") != "" && o.peekText("servicename") == "" ||
		slices.ContainsFunc(checkTypes, func(key string) bool {
			target := o.peek(key)
			return target != nil && target.shape != objectShape && !target.empty() && o.peekText("name") != ""
		})
}

// holdsDefinition reports whether a value under a key of any name contains a service or a
// check. It asks for more than a name, which other settings have too.
func holdsDefinition(v *value) bool {
	if v == nil || v.shape == scalarShape || slices.Contains(agentSettings, v.match) && !v.has("service") {
		return false
	}
	if serviceNameOf(v) != nil {
		return v.has("id", "port", "ports", "address", "serviceid", "checkid")
	}
	return v.peek("service") != nil || slices.ContainsFunc(v.children, holdsDefinition)
}

// attachChecks gives each standalone check to the instance that its service_id names. IDs
// are unique only on one node, so an instance beside the check is preferred.
func (r *consulReader) attachChecks() {
	type key struct {
		wrapper *value
		id      string
	}
	byID := map[key]*instance{}
	for _, in := range slices.Backward(r.instances) {
		byID[key{in.wrapper, in.id}], byID[key{nil, in.id}] = in, in
	}
	for _, check := range r.checks {
		id := check.peekText("serviceid")
		if check.node != nil && check.peekText("status") == "critical" {
			r.remark(check.value, "Consul reports that some instances are critical; they were converted like the others")
		}
		switch in := cmp.Or(byID[key{check.wrapper, id}], byID[key{nil, id}]); {
		case check.peekText("checkid") == "serfHealth":
			check.mark(ignored)
		case id == "" && r.Registration:
			r.nodeChecks = append(r.nodeChecks, check)
		case id == "":
			r.report(check.value, "a node check is left out, because only the endpoints of services are checked")
		case in == nil:
			r.report(check.value, "a check is left out, because its service %q was not converted: pass the files of both together, as in cat *.hcl", id)
		default:
			check.text("serviceid")
			check.subject = in.endpoint.source.subject
			in.checks = append(in.checks, check.value)
		}
	}
}
