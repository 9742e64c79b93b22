package convert

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
)

// A generated input is made of these types. It has no other scalars than leaves.
type (
	// leaf is a scalar, with another value that would be as valid in its place.
	leaf struct{ value, other any }
	// pairs is an object: keys and values in turn. A key with a nil value is left out.
	pairs []any
	list  []any
)

// generator makes random inputs that use every key that the tools document, and unknown
// keys in every object.
type generator struct {
	*rand.Rand
	serial int
}

func (g *generator) next() int { g.serial++; return g.serial }

func (g *generator) maybe(v any) any { return g.oneOf(v, nil) }

func (g *generator) rarely(v any) any { return g.oneOf(v, nil, nil, nil, nil, nil) }

func (g *generator) oneOf(values ...any) any { return values[g.IntN(len(values))] }

// either returns a leaf with one of two values, and the other as its alternative.
func (g *generator) either(a, b any) *leaf {
	return g.oneOf(&leaf{a, b}, &leaf{b, a}).(*leaf)
}

// unique returns a leaf whose values occur nowhere else.
func (g *generator) unique(format string) *leaf {
	return &leaf{fmt.Sprintf(format, g.next()), fmt.Sprintf(format, g.next())}
}

func (g *generator) word() *leaf    { return g.unique("w%d") }
func (g *generator) flag() *leaf    { return g.either(true, false) }
func (g *generator) port() *leaf    { return &leaf{1000 + g.next(), 1000 + g.next()} }
func (g *generator) address() *leaf { return g.unique("fd00::%d") }

func (g *generator) some(most int, item func() any) (out list) {
	for range 1 + g.IntN(most) {
		out = append(out, item())
	}
	return out
}

// object returns the keys in random order, sometimes with an unknown one.
func (g *generator) object(keysAndValues ...any) (out pairs) {
	unknown := g.oneOf(g.word(), g.flag(), list{g.word()}, pairs{"inner", g.word()})
	keysAndValues = append(keysAndValues, fmt.Sprint("unknown", g.next()), g.rarely(unknown))
	for _, i := range g.Perm(len(keysAndValues) / 2) {
		if keysAndValues[2*i+1] != nil {
			out = append(out, keysAndValues[2*i], keysAndValues[2*i+1])
		}
	}
	return out
}

func (g *generator) consulCheck(more ...any) pairs {
	host := g.oneOf("localhost", "shop.example", "192.0.2.1").(string)
	probe := g.oneOf(
		pairs{"http", g.unique("http://" + host + ":80/%d")}, pairs{"http", g.unique("https://" + host + ":81/%d")},
		pairs{"tcp", g.unique(host + ":2%d")}, pairs{"grpc", g.unique(host + ":80/s%d")},
		pairs{"args", list{g.word()}}, pairs{"ttl", g.unique("%ds")}, pairs{"udp", g.unique(host + ":%d")}, pairs{"h2ping", g.unique(host + ":%d")},
	).(pairs)
	return g.object(append(append(probe, more...),
		"name", g.word(), "id", g.rarely(g.word()), "notes", g.rarely(g.word()), "status", g.rarely(g.either("passing", "warning")),
		"interval", g.either("5s", "1h"), "timeout", g.maybe(g.either("2s", "3m")),
		"method", g.rarely(g.either("GET", "POST")), "body", g.rarely(g.word()), "disable_redirects", g.rarely(g.flag()),
		"header", g.rarely(pairs{"Host", g.maybe(g.some(2, func() any { return g.word() })), "X_Probe", list{g.word(), g.word()}}),
		"tcp_use_tls", g.rarely(g.flag()), "grpc_use_tls", g.rarely(g.flag()), "tls_server_name", g.rarely(g.word()), "tls_skip_verify", g.rarely(g.flag()),
		"success_before_passing", g.rarely(g.either(2, 30)), "failures_before_warning", g.rarely(g.either(1, 2)), "failures_before_critical", g.rarely(g.either(3, 4)),
		"deregister_critical_service_after", g.rarely(g.unique("%dm")), "token", g.rarely(g.word()), "output_max_size", g.rarely(g.port()),
	)...)
}

// consulService returns the keys that definitions and API answers share.
func (g *generator) consulService(prefix string) pairs {
	ports := pairs{prefix + "port", g.oneOf(&leaf{80, 82}, g.port(), nil)}
	if g.IntN(4) == 0 {
		ports = pairs{prefix + "ports", list{
			g.object("name", g.unique("p%d"), "port", g.port()), g.object("name", g.unique("p_%d"), "port", g.port(), "default", g.flag()),
		}}
	}
	return append(ports,
		prefix+"address", g.maybe(g.address()), "namespace", g.rarely(g.word()), "partition", g.rarely(g.either("default", "other")),
		prefix+"tags", g.rarely(list{g.word()}), prefix+"meta", g.rarely(pairs{"name", g.word()}), prefix+"enable_tag_override", g.rarely(g.flag()),
		prefix+"weights", g.rarely(g.object("passing", g.either(1, 5), "warning", g.maybe(g.either(1, 2)))),
		prefix+"locality", g.rarely(g.object("region", g.maybe(g.word()), "zone", g.either("a", "Not/A/Label"))),
		prefix+"tagged_addresses", g.rarely(pairs{"wan", g.object("address", g.address(), "port", g.port())}),
		prefix+"connect", g.rarely(pairs{"native", g.flag()}), prefix+"socket_path", g.rarely(g.word()),
	)
}

func (g *generator) consulFile() any {
	var ids []any
	definition := func() any {
		id := g.word()
		ids = append(ids, id.value)
		return g.object(append(g.consulService(""), "name", &leaf{g.oneOf("web", "web", "db_1"), "renamed"}, "id", id, "token", g.rarely(g.word()),
			"kind", g.oneOf(nil, nil, nil, g.rarely(&leaf{"connect-proxy", ""})),
			"check", g.maybe(g.consulCheck()), "checks", g.rarely(list{g.consulCheck(), g.consulCheck()}))...)
	}
	return g.object("service", definition(), "service", g.rarely(definition()), "services", g.maybe(g.some(2, definition)),
		"check", g.rarely(g.consulCheck()), "checks", g.maybe(list{g.consulCheck("service_id", &leaf{g.oneOf(ids...), "nobody"})}),
		"data_dir", g.rarely(g.word()), "ports", g.rarely(pairs{"dns", g.port()}))
}

func (g *generator) consulAnswer() any {
	node := func() pairs {
		return pairs{"ID", g.word(), "Node", g.word(), "Address", g.address(), "Datacenter", g.either("dc1", "dc2"), "CreateIndex", g.port(),
			"TaggedAddresses", g.rarely(pairs{"wan", g.address()})}
	}
	service := func(id *leaf) pairs {
		return g.object(append(g.consulService(""), "Service", g.either("web", "db"), "ID", id, "ModifyIndex", g.port(), "PeerName", g.rarely(g.word()))...)
	}
	health := func() any {
		id := g.word()
		check := g.object("CheckID", g.word(), "ServiceID", &leaf{id.value, "nobody"}, "ServiceName", g.word(), "Status", g.either("passing", "critical"),
			"Output", g.word(), "Definition", g.maybe(g.object("TCP", g.unique("localhost:3%d"), "Interval", g.either("5s", "6s"))))
		serf := pairs{"CheckID", &leaf{"serfHealth", "disk"}, "Status", g.either("passing", "critical")}
		return g.object("Node", g.object(append(node(), "Meta", pairs{"rack", g.word()})...), "Service", service(id), "Checks", list{serf, check})
	}
	catalog := func() any {
		return g.object(append(append(node(), g.consulService("Service")...), "ServiceName", g.either("web", "db"), "ServiceID", g.word())...)
	}
	return g.oneOf(g.some(2, health), g.some(3, catalog), pairs{"web_1", service(g.word()), "web1", service(g.word())})
}

func (g *generator) fileSD() any {
	return g.some(3, func() any {
		return g.object("targets", g.some(3, func() any { return g.oneOf(g.unique("[fd00::%d]:9100"), g.unique("10.0.0.1:%d")) }),
			"labels", g.maybe(g.object("job", g.maybe(g.either("a", "b")), "service", g.maybe(g.either("a", "c")), "app", g.rarely(g.word()),
				"namespace", g.rarely(g.word()), "zone", g.maybe(g.either("a", "Zone_B")), "env", g.maybe(g.word()),
				"__scheme__", g.rarely(g.either("http", "https")), "__metrics_path__", g.rarely(g.word()))))
	})
}

func (g *generator) manifest() any {
	name := &leaf{g.oneOf("web", "db"), "renamed"}
	metadata := func(name, service any) pairs {
		return g.object("name", name, "namespace", g.maybe(g.either("a", "b")), "uid", g.maybe(g.word()), "ownerReferences", g.rarely(list{pairs{"name", g.word()}}),
			"labels", g.object(serviceNameLabel, service, headlessLabel, g.rarely(&leaf{"", "x"}), "app", g.maybe(g.word())),
			"annotations", g.rarely(g.object("endpoints.kubernetes.io/last-change-trigger-time", g.word(), "endpoints.kubernetes.io/over-capacity", g.maybe(g.word()))))
	}
	ports := func() any {
		return g.some(2, func() any {
			return g.object("name", g.oneOf(g.unique("p%d"), &leaf{"http", "web"}), "port", g.port(), "protocol", g.maybe(g.either("TCP", "UDP")), "appProtocol", g.rarely(g.word()))
		})
	}
	common := func(more ...any) any {
		return g.object(append(more, "hostname", g.maybe(g.word()), "nodeName", g.maybe(g.word()), "targetRef", g.rarely(pairs{"name", g.word()}))...)
	}
	ip := func() any { return g.oneOf(g.address(), g.address(), &leaf{"10.0.0.1", "10.0.0.2"}) }
	address := func() any { return common("ip", ip()) }
	subset := func() any {
		return g.object("addresses", g.oneOf(g.some(2, address), g.some(2, address), nil), "notReadyAddresses", g.rarely(g.some(1, address)), "ports", ports())
	}
	endpoint := func() any {
		return common("addresses", list{ip()}, "zone", g.maybe(g.word()), "hints", g.rarely(pairs{"forZones", list{pairs{"name", g.word()}}}),
			"conditions", g.maybe(g.object("ready", g.flag(), "serving", g.flag(), "terminating", g.maybe(g.flag()))))
	}
	return g.oneOf(
		g.object("apiVersion", g.word(), "kind", &leaf{"Endpoints", "Pod"}, "metadata", metadata(name, nil), "subsets", g.some(2, subset)),
		g.object("kind", &leaf{"EndpointSlice", "Pod"}, "metadata", metadata(g.word(), name), "addressType", &leaf{"IPv6", "FQDN"}, "endpoints", g.some(3, endpoint), "ports", ports()),
	)
}

// writer writes a generated input, and collects its leaves in the order of the text.
type writer struct {
	strings.Builder
	hcl    bool
	leaves []*leaf
}

// write writes JSON, which is YAML too, or HCL.
func (w *writer) write(v any) {
	switch v := v.(type) {
	case *leaf:
		text, _ := json.Marshal(v.value)
		w.Write(text)
		w.leaves = append(w.leaves, v)
	case list:
		w.WriteString("[")
		for i, item := range v {
			w.WriteString(strings.Repeat(",", min(i, 1)))
			w.write(item)
		}
		w.WriteString("]")
	case pairs:
		w.WriteString("{")
		w.fields(v)
		w.WriteString("}")
	}
}

func (w *writer) fields(v pairs) {
	separator := ""
	for i := 0; i < len(v); i += 2 {
		if v[i+1] == nil {
			continue
		}
		if w.hcl {
			fmt.Fprintf(w, "\n%q = ", v[i])
		} else {
			fmt.Fprintf(w, "%s\n %q: ", separator, v[i])
		}
		w.write(v[i+1])
		separator = ","
	}
}
