package convert

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/federator/federator/internal/lists"
)

// The limits of a check in a services file, and Consul's default timeout for HTTP, TCP and
// gRPC checks.
const (
	minInterval, maxInterval, defaultInterval = 100 * time.Millisecond, 5 * time.Minute, 2 * time.Second
	minTimeout, maxTimeout, consulTimeout     = 10 * time.Millisecond, time.Minute, 10 * time.Second
	maxIntervalsPerTimeout, maxThreshold      = 10, 10
)

// checkTypes are the folded keys that give a Consul check its type.
var checkTypes = []string{
	"http", "tcp", "grpc", "udp", "h2ping", "ttl", "args", "scriptargs", "script", "dockercontainerid", "osservice", "aliasservice", "aliasnode",
}

const noEffect = "a setting is left out, because it does not apply to the type of its check"

// checkRules are the rules for the keys of a converted check that are not converted.
var checkRules = keyRules{
	ignored: []string{
		"id", "checkid", "name", "notes", "status", "output", "outputmaxsize", "type", "node", "serviceid", "servicename", "servicetags",
		"namespace", "partition", "createindex", "modifyindex",
	},
	unsupported: map[string]string{
		"method":                         "its check now sends GET, without a body",
		"body":                           "its check now sends GET, without a body",
		"failuresbeforewarning":          "the warning state of its check is left out: an endpoint is healthy or unhealthy",
		"deregistercriticalserviceafter": "unhealthy endpoints are not deregistered: they stay in the file until you remove them",
		"token":                          "the ACL token of its check is left out, because a services file needs none",
		"exposedport":                    meshLeftOut,

		"http": noEffect, "tcp": noEffect, "grpc": noEffect, "udp": noEffect, "osservice": noEffect, "header": noEffect, "disableredirects": noEffect,
		"tcpusetls": noEffect, "grpcusetls": noEffect, "tlsservername": noEffect, "tlsskipverify": noEffect,
	},
}

// check is the health check of a service; exactly one of HTTP, HTTPS, TCP and GRPC is set.
type check struct {
	HTTP               *probe `yaml:"http,omitempty"`
	HTTPS              *probe `yaml:"https,omitempty"`
	TCP                *probe `yaml:"tcp,omitempty"`
	GRPC               *probe `yaml:"grpc,omitempty"`
	Interval           string `yaml:"interval"`
	Timeout            string `yaml:"timeout"`
	HealthyThreshold   int    `yaml:"healthyThreshold"`
	UnhealthyThreshold int    `yaml:"unhealthyThreshold"`
}

// instanceCheck is the converted check of one instance.
type instanceCheck struct {
	check
	source *value
	number uint16 // the port that it probes
	port   string // the name of that port, once the check is chosen for the service
}

// protocol returns the name for the port that this check probes.
func (c *instanceCheck) protocol() string {
	switch {
	case c.HTTP != nil:
		return "http"
	case c.HTTPS != nil:
		return "https"
	case c.GRPC != nil:
		return "grpc"
	}
	return "tcp"
}

// forService returns the check as the services file has it, where the first port is implied.
func (c *instanceCheck) forService(s *service) *check {
	if c.port != s.Ports[0].Name {
		cmp.Or(c.HTTP, c.HTTPS, c.TCP, c.GRPC).Port = c.port
	}
	return &c.check
}

// firstCheck converts the first HTTP, TCP or gRPC check of an instance, and reports the rest.
func (r *consulReader) firstCheck(in *instance) (first *instanceCheck) {
	for _, o := range in.checks {
		definition := o
		if o.has("definition") { // as in API answers
			definition = o.object("definition")
		}
		switch {
		case !definition.has("http", "tcp", "grpc") && o.has("checkid") && !o.has(checkTypes...):
			r.report(o, "Consul's API does not return the definition of its check: add a check to the services file")
		case !definition.has("http", "tcp", "grpc") && definition.has(machineCheckTypes...):
			r.report(o, "a script or TTL check is left out, because it must run on the service's machine: pass --to registration to convert it")
		case !definition.has("http", "tcp", "grpc"):
			r.report(o, "a check that does not use HTTP, TCP or gRPC is left out")
		case first != nil:
			r.report(o, "it has several checks, but a service can have only one: the first is used")
		default:
			first = r.readCheck(o, definition, in)
		}
	}
	return first
}

// readCheck converts a check; nil if its target is invalid.
func (r *consulReader) readCheck(o, definition *value, in *instance) *instanceCheck {
	c := &instanceCheck{source: o}
	if !r.readProbe(c, definition, in) {
		r.report(o, "a check is left out, because its target is not a valid URL or HOST:PORT")
		return nil
	}
	// API answers have the interval and the timeout beside the definition, or in it.
	setting := func(key string) *value { return cmp.Or(definition.peek(key), o.peek(key)) }
	interval := r.duration(setting("interval"), o, "interval", defaultInterval, minInterval, maxInterval)
	timeout := r.duration(setting("timeout"), o, "timeout", consulTimeout, minTimeout, min(maxTimeout, maxIntervalsPerTimeout*interval))
	c.Interval, c.Timeout = interval.String(), timeout.String()
	c.HealthyThreshold = r.boundedNumber(setting("successbeforepassing"), "threshold", maxThreshold)
	c.UnhealthyThreshold = r.boundedNumber(setting("failuresbeforecritical"), "threshold", maxThreshold)
	if c.UnhealthyThreshold == 2 {
		r.remark(setting("failuresbeforecritical"), "unlike in Consul, one refused connection already pauses an endpoint while others "+
			"can serve: set unhealthyThreshold to 3 to prevent that")
	}
	if c.HealthyThreshold > 1 {
		r.remark(setting("successbeforepassing"), "unlike in Consul, one success is enough for a new endpoint, and after a pause")
	}
	if after := definition.peek("deregistercriticalserviceafter"); after != nil && after.scalar == "0s" {
		after.take()
	}
	r.apply(definition, checkRules)
	r.apply(o, checkRules)
	return c
}

// duration takes a duration of a check, and moves it into the range that a services file
// allows. As in Consul, 0 stands for the default, and a bare number counts nanoseconds.
func (r *consulReader) duration(v, check *value, what string, byDefault, least, most time.Duration) time.Duration {
	text := cmp.Or(v.take(), "0")
	if _, err := strconv.Atoi(text); err == nil {
		text += "ns"
	}
	given, err := time.ParseDuration(text)
	given = cmp.Or(given, byDefault)
	used := min(max(given, least), most)
	switch {
	case err != nil:
		r.report(v, "the %s %q of its check is not a duration such as 10s, so %v is used", what, text, used)
	case used != given:
		r.remark(cmp.Or(v, check), "the %s of its check was changed from %v to %v, the nearest that is allowed", what, given, used)
	}
	return used
}

// shareCheck makes the check of one instance that of the service, and reports the instances
// whose check differs. checks has the check of each instance, or nil. If the check probes
// a port that the service does not have, every instance gets an additional port.
func (r *consulReader) shareCheck(shared *instanceCheck, instances []*instance, checks []*instanceCheck) {
	owner := instances[slices.Index(checks, shared)]
	shared.port = owner.portWith(shared.number)
	additional := shared.port == ""
	if additional {
		shared.port = "health"
		if slices.ContainsFunc(instances, func(in *instance) bool {
			return slices.ContainsFunc(in.ports, func(p port) bool { return p.Name == "health" })
		}) {
			shared.port = "health-check"
		}
		r.remark(shared.source, "its check probes another port, which was added as the port %q: the replicas must be able to reach it", shared.port)
	}
	for i, in := range instances {
		number := shared.number
		switch own := checks[i]; {
		case own == nil:
			r.remark(in.endpoint.source, "some instances have no HTTP, TCP or gRPC check, and now get the check of line %d", shared.source.line)
		case reflect.DeepEqual(own.check, shared.check) && (additional || in.portWith(own.number) == shared.port):
			number = own.number
		default:
			r.report(own.source, "its instances have different checks, but a service can have only one: all get the check of line %d", shared.source.line)
		}
		if additional {
			in.ports = append(in.ports, port{Name: shared.port, Number: number, source: shared.source})
		}
	}
}

// portWith returns the name of the instance's port with a number; "" if it has none.
func (in *instance) portWith(number uint16) string {
	return lists.First(in.ports, func(p port) bool { return p.Number == number }).Name
}
