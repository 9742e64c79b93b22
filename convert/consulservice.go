package convert

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// instanceRules are the rules for the keys of a Consul service that are not converted.
var instanceRules = keyRules{
	ignored: []string{"id", "datacenter", "createindex", "modifyindex", "contenthash"},
	unsupported: map[string]string{
		"tags":              "its tags are left out: define a separate service for each tag that clients look up",
		"enabletagoverride": "its tags are left out: define a separate service for each tag that clients look up",
		"meta":              "its meta is left out, because endpoints have no metadata",
		"connect":           meshLeftOut,
		"proxy":             meshLeftOut,
		"socketpath":        "its socket is left out, because endpoints are reached over the network",
		"token":             "its ACL token is left out, because a services file needs none",
		"partition":         "its admin partition is left out: convert each partition separately",
		"peername":          "it was imported from a Consul peer, and is converted as if it were local",
	},
}

const meshLeftOut = "its service mesh settings (connect) are left out: for mTLS and allowed callers, see docs/mesh/machines.md"

// instance is one registration of a Consul service.
type instance struct {
	scope
	service, id string
	endpoint    *endpoint
	ports       []port // the default port is first; a port that is given by "port" has no name
	checks      []*value
}

// readInstance reads a service definition, or an entry of an API answer.
func (r *consulReader) readInstance(o *value, in scope) error {
	// An entry of the catalog API describes its node too. The service's keys have a prefix.
	prefix, given := "", serviceNameOf(o)
	if given.match == "servicename" {
		prefix, in.node = "service", o
	}
	if kind := o.text(prefix + "kind"); kind != "" || given.scalar == "consul" {
		r.report(o, "%q is left out, because it is part of Consul itself or of its service mesh", given.scalar)
		return nil
	}
	name, err := r.serviceName(o, o.text("namespace"), given.take())
	if err != nil {
		return err
	}
	address, err := r.address(o, prefix, in.node)
	if err != nil {
		return err
	}
	ports, err := r.ports(o, prefix)
	if err != nil {
		return err
	}
	e := &endpoint{Address: address, Zone: r.zone(o, prefix, in.node), Weight: r.weight(o.object(prefix + "weights")), source: o}
	r.instances = append(r.instances, &instance{
		scope: in, service: name, id: cmp.Or(o.peekText(prefix+"id"), given.scalar), endpoint: e, ports: ports,
		checks: append(o.objects("check"), o.objects("checks")...),
	})
	r.taggedAddresses(o, prefix+"taggedaddresses", address, ports)
	r.finishInstance(o, prefix)
	return nil
}

// finishInstance accounts for the keys of an instance that are not converted.
func (r *consulReader) finishInstance(o *value, prefix string) {
	r.datacenters[o.peekText("datacenter")] = true
	if connect := o.peek(prefix + "connect"); connect != nil && slices.ContainsFunc(connect.children, hasSidecar) {
		r.report(connect, meshLeftOut)
	}
	if o.peekText("partition") == "default" {
		o.text("partition")
	}
	if prefix != "" {
		r.taggedAddresses(o, "taggedaddresses", o.peekText("address"), nil)
		for _, field := range o.fields() {
			if field.outcome == unread {
				field.match = strings.TrimPrefix(field.match, prefix)
			}
		}
	}
	r.apply(o, instanceRules)
	if prefix != "" {
		r.apply(o, nodeRules)
	}
}

// hasSidecar reports whether a part of a connect block registers a sidecar, which an empty
// sidecar_service block does too.
func hasSidecar(v *value) bool {
	return v.match == "sidecarservice" && v.shape != scalarShape || slices.ContainsFunc(v.children, hasSidecar)
}

// address returns the address of an instance, which defaults to that of its node.
func (r *consulReader) address(o *value, prefix string, node *value) (string, error) {
	address := o.text(prefix + "address")
	if address == "" {
		address = node.text("address")
	}
	if address == "" && r.Address.IsValid() {
		address = r.Address.String()
	}
	if address == "" && r.Registration { // the machine chooses its own
		return "", nil
	}
	if _, err := netip.ParseAddr(address); err != nil && r.Registration {
		r.remark(o, "its address is a host name and is left out: the machine registers the address that its token allows")
		return "", nil
	}
	if address == "" {
		return "", errorAt(o, "%s has no address, because it runs on the machine of its Consul agent: pass that machine's address with --address", o.subject)
	}
	return parseAddress(o, address)
}

// ports reads "port", or the named "ports" of a multi-port service.
func (r *consulReader) ports(o *value, prefix string) (ports []port, err error) {
	hasDefault := false
	for _, p := range o.objects(prefix + "ports") {
		number, err := portNumber(p.peek("port"))
		if err != nil {
			return nil, err
		}
		at, name := len(ports), r.portName(p.peek("name"))
		if number == 0 || name == "" {
			return nil, errorAt(p, "%s: each of its ports needs a name and a port", o.subject)
		}
		if !hasDefault && p.flag("default") {
			at, hasDefault = 0, true
		}
		r.apply(p, keyRules{unsupported: map[string]string{"default": "several ports are marked as the default, and the first is used"}})
		ports = slices.Insert(ports, at, port{Name: name, Number: number, source: p})
	}
	if len(ports) > 1 && !hasDefault {
		r.remark(o, "no port is marked as the default, so the first is used")
	}
	single := o.peek(prefix + "port")
	number, err := portNumber(single)
	switch {
	case number != 0 && len(ports) == 0:
		ports = []port{{Number: number, source: single}}
	case number != 0 && number != ports[0].Number:
		r.report(single, "it has both port and ports, and only ports is converted")
	}
	return ports, err
}

// zone returns the zone of an instance, which defaults to that of its node.
func (r *consulReader) zone(o *value, prefix string, node *value) string {
	locality := o.object(prefix + "locality")
	if locality.empty() && node.has("locality") {
		r.apply(locality, localityRules)
		locality = node.object("locality")
	}
	zone := r.label(locality.peek("zone"))
	r.apply(locality, localityRules)
	return zone
}

var localityRules = keyRules{unsupported: map[string]string{
	"region": "its region is left out: endpoints belong to the region of the replicas that read the services file",
	"zone":   "its zone is given twice, and the last is used",
}}

// weight returns the weight of an instance; 0 for the default of 1.
func (r *consulReader) weight(weights *value) int {
	passing := r.boundedNumber(weights.peek("passing"), "weight", 65535)
	warning := weights.peek("warning")
	if n := r.boundedNumber(warning, "weight", 65535); n != 1 && n != passing {
		r.report(warning, "its weight for the warning state is left out: an endpoint keeps its weight while it is healthy")
	}
	if passing == 1 {
		return 0
	}
	return passing
}

// boundedNumber takes a number from 1 to a limit. Consul treats a missing one and 0 as 1.
func (r *consulReader) boundedNumber(v *value, what string, limit int) int {
	text := cmp.Or(v.take(), "0")
	n, err := strconv.Atoi(strings.TrimSuffix(text, ".0")) // some programs write JSON numbers as 5.0
	used := min(max(n, 1), limit)
	if err != nil || n < 0 || n > limit {
		r.report(v, "the %s %q was changed to %d, because it must be a whole number from 1 to %d", what, text, used, limit)
	}
	return used
}

// taggedAddresses reports the tagged addresses of a service or a node, except those that
// repeat its own address and port.
func (r *consulReader) taggedAddresses(o *value, key, own string, ports []port) {
	for _, tagged := range o.object(key).fields() {
		address, number := tagged.take(), ""
		if tagged.shape != scalarShape {
			details := tagged.items()
			if len(details) != 1 {
				continue
			}
			details[0].mark(read)
			address, number = details[0].text("address"), strings.TrimSuffix(details[0].text("port"), ".0")
		}
		samePort := number == "" || number == "0" || len(ports) > 0 && number == strconv.Itoa(int(ports[0].Number))
		if address != own && address != "" || !samePort {
			r.report(tagged, "tagged addresses are left out: clients in all regions get the same address and port of an endpoint")
		}
	}
}

// addService adds the instances of one service, and the check that they share.
func (r *consulReader) addService(name string, instances []*instance) {
	checks := lists.Map(instances, r.firstCheck)
	shared := cmp.Or(checks...)
	r.nameDefaultPorts(instances, checks)
	r.markUDPPorts(instances, checks)
	headless := !slices.ContainsFunc(instances, func(in *instance) bool { return len(in.ports) > 0 })
	if shared != nil {
		r.shareCheck(shared, instances, checks)
	}
	for _, in := range instances {
		r.add(name, in.ports, in.endpoint)
	}
	s := r.services[name]
	s.Headless = headless
	if shared != nil {
		s.Check = shared.forService(s)
	}
}

// nameDefaultPorts names the ports that were given by "port": like the default port of a
// multi-port instance if there is one, and otherwise after their protocol.
func (r *consulReader) nameDefaultPorts(instances []*instance, checks []*instanceCheck) {
	var name string
	if i := slices.IndexFunc(instances, func(in *instance) bool { return len(in.ports) > 0 && in.ports[0].Name != "" }); i >= 0 {
		name = instances[i].ports[0].Name
	} else {
		name = r.defaultPortProtocol(instances, checks)
	}
	for _, in := range instances {
		if len(in.ports) > 0 && in.ports[0].Name == "" {
			in.ports[0].Name = name
		}
	}
}

// defaultPortProtocol returns the protocol of the default port. Consul does not record it, so
// only a check of that very port can tell. checks has the converted check of each instance, or nil.
func (r *consulReader) defaultPortProtocol(instances []*instance, checks []*instanceCheck) string {
	var udp, unknown *value
	for i, in := range instances {
		switch {
		case len(in.ports) == 0:
		case checks[i] != nil && checks[i].number == in.ports[0].Number:
			return checks[i].protocol()
		case in.hasUDPCheck(in.ports[0].Number):
			udp = cmp.Or(udp, in.ports[0].source)
		case checks[i] != nil:
			unknown = cmp.Or(unknown, in.ports[0].source)
		}
	}
	if udp != nil {
		return "udp"
	}
	if unknown != nil {
		r.remark(unknown, `its port is named "tcp", because its check probes another port and does not show the protocol: rename it if it serves HTTP or gRPC`)
	}
	return "tcp"
}

// markUDPPorts sets the protocol of the ports that have a UDP check, unless a converted check
// shows that they accept TCP too.
func (r *consulReader) markUDPPorts(instances []*instance, checks []*instanceCheck) {
	udp, tcp := map[string]bool{}, map[string]bool{}
	for i, in := range instances {
		for _, p := range in.ports {
			udp[p.Name] = udp[p.Name] || in.hasUDPCheck(p.Number)
			tcp[p.Name] = tcp[p.Name] || checks[i] != nil && checks[i].number == p.Number
		}
	}
	for _, in := range instances {
		for i, p := range in.ports {
			switch {
			case udp[p.Name] && tcp[p.Name]:
				r.remark(p.source, "its port %q is a TCP port, but has a UDP check too: add a port with protocol: UDP if clients use UDP", p.Name)
			case udp[p.Name]:
				in.ports[i].Protocol = "UDP"
				r.remark(p.source, "its port %q is a UDP port, because it has a UDP check: add a TCP port if clients use TCP too", p.Name)
			}
		}
	}
}

// hasUDPCheck reports whether one of the instance's checks probes a port over UDP.
func (in *instance) hasUDPCheck(number uint16) bool {
	return slices.ContainsFunc(in.checks, func(check *value) bool {
		_, probed := splitHostPort(cmp.Or(check.peekText("udp"), check.peek("definition").peekText("udp")))
		return probed == number
	})
}
