package convert

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/machine/definition"
)

// machineCheckTypes are the folded keys of the checks that only the service's own machine can run.
var machineCheckTypes = []string{"args", "scriptargs", "script", "dockercontainerid", "ttl"}

// consulScriptTimeout is Consul's default timeout for a script.
const consulScriptTimeout = 30 * time.Second

// These are the parts of a registration file.
type (
	registration struct {
		Service string `yaml:"service"`
		Address string `yaml:"address,omitempty"`
		Zone    string `yaml:"zone,omitempty"`
		Weight  int    `yaml:"weight,omitempty"`
		Ports   []port `yaml:"ports"`
		// Checks is written even if it is empty, because a registration without it gets a TCP check.
		Checks []machineCheck `yaml:"checks"`
	}
	// machineCheck is a [check], a [commandCheck] or a [ttlCheck].
	machineCheck interface{ isMachineCheck() }
	commandCheck struct {
		Command   []string `yaml:"command,flow"`
		ExitCodes []int    `yaml:"exitCodes,flow"`
		Timing    check    `yaml:",inline"`
	}
	ttlCheck struct {
		TTL  string `yaml:"ttl"`
		File string `yaml:"file"`
	}
)

func (check) isMachineCheck()        {}
func (commandCheck) isMachineCheck() {}
func (ttlCheck) isMachineCheck()     {}

// addRegistrations adds the instances of one service. Unlike in a services file, each keeps all its checks.
func (r *consulReader) addRegistrations(instances []*instance) {
	instances = slices.DeleteFunc(instances, func(in *instance) bool {
		if len(in.ports) == 0 {
			r.report(in.endpoint.source, "it is left out, because a registration needs a port")
		}
		return len(in.ports) == 0
	})
	first := make([]*instanceCheck, len(instances))
	checks := make([][]machineCheck, len(instances))
	for i, in := range instances {
		all := slices.Clone(in.checks)
		for _, c := range r.nodeChecks {
			if c.node == nil || c.node == in.node {
				all = append(all, c.value)
			}
		}
		for _, o := range all {
			converted, network := r.machineCheck(o, in)
			first[i] = cmp.Or(first[i], network)
			if converted != nil {
				checks[i] = append(checks[i], converted)
			}
		}
	}
	r.nameDefaultPorts(instances, first)
	r.markUDPPorts(instances, first)
	for i, in := range instances {
		e := in.endpoint
		if slices.ContainsFunc(r.registrations, func(other registration) bool {
			return other.Address != "" && e.Address != "" && other.Address != e.Address
		}) {
			r.remark(nil, "the services have different addresses, but a registration file is for one machine: give each machine its own services")
		}
		r.registrations = append(r.registrations, registration{
			Service: in.service, Address: e.Address, Zone: e.Zone, Weight: e.Weight, Ports: in.ports, Checks: checks[i],
		})
	}
}

// machineCheck converts a check of an instance or of its node, or reports it. It also returns a network check as such.
func (r *consulReader) machineCheck(o *value, in *instance) (machineCheck, *instanceCheck) {
	definition := o
	if o.has("definition") { // as in API answers
		definition = o.object("definition")
	}
	var converted machineCheck
	switch {
	case definition.has("http", "tcp", "grpc"):
		c := r.readCheck(o, definition, in)
		if c == nil {
			return nil, nil
		}
		if in.ports[0].Number != c.number || in.hasUDPCheck(c.number) {
			cmp.Or(c.HTTP, c.HTTPS, c.TCP, c.GRPC).Port = strconv.Itoa(int(c.number))
		}
		return c.check, c
	case definition.has("args", "scriptargs", "script"):
		converted = r.readScript(o, definition)
	case definition.has("ttl"):
		converted = r.readTTL(o, definition, in)
	case o.has("checkid") && !o.has(checkTypes...):
		r.report(o, "Consul's API does not return the definition of its check: add a check to the registration file")
		return nil, nil
	default:
		r.report(o, "a check that does not use HTTP, TCP, gRPC, a script or a TTL is left out")
		return nil, nil
	}
	r.apply(definition, checkRules)
	r.apply(o, checkRules)
	return converted, nil
}

// readScript converts a script check. Consul treats the exit code 1 as a warning, and keeps such an instance in DNS.
func (r *consulReader) readScript(o, d *value) commandCheck {
	c := commandCheck{ExitCodes: []int{0, 1}}
	if args := cmp.Or(d.peek("args"), d.peek("scriptargs")); !args.empty() {
		c.Command = arguments(args)
	} else {
		c.Command = []string{cmp.Or(d.text("shell"), definition.Shell), "-c", d.text("script")}
	}
	if container := d.text("dockercontainerid"); container != "" {
		d.text("shell") // Consul ignores it beside args
		c.Command = append([]string{"docker", "exec", container}, c.Command...)
		r.remark(o, "its Docker check now runs the docker command, which exits with 1 if the container is stopped: add a TCP check too")
	}
	r.remark(o, "as in Consul, its script also passes with the exit code 1 (warning): set exitCodes to [0] if that is a failure")
	setting := func(key string) *value { return cmp.Or(d.peek(key), o.peek(key)) }
	interval := r.duration(setting("interval"), o, "interval", defaultInterval, minInterval, maxInterval)
	longest := min(maxTimeout, maxIntervalsPerTimeout*interval)
	c.Timing = check{
		Interval:           interval.String(),
		Timeout:            r.duration(setting("timeout"), o, "timeout", consulScriptTimeout, minTimeout, longest).String(),
		HealthyThreshold:   r.boundedNumber(setting("successbeforepassing"), "threshold", maxThreshold),
		UnhealthyThreshold: r.boundedNumber(setting("failuresbeforecritical"), "threshold", maxThreshold),
	}
	return c
}

// arguments takes a list of arguments, including the empty ones.
func arguments(v *value) (all []string) {
	if v.shape == scalarShape {
		return []string{v.take()}
	}
	for _, child := range v.children {
		if child.shape != objectShape {
			all = append(all, arguments(child)...)
		}
	}
	return all
}

// readTTL converts a TTL check. Its file is named after the instance and the check.
func (r *consulReader) readTTL(o, d *value, in *instance) ttlCheck {
	ttl := r.duration(d.peek("ttl"), o, "TTL", definition.MinTTL, definition.MinTTL, definition.MaxTTL)
	directory := fileName(in.id)
	if slices.ContainsFunc(r.nodeChecks, func(c standaloneCheck) bool { return c.value == o }) {
		directory = "node"
	}
	name := "alive"
	if id := cmp.Or(o.peekText("id"), o.peekText("checkid")); id != "" {
		name = fileName(id)
	} else if i := slices.Index(in.checks, o); len(in.checks) > 1 && i >= 0 {
		name = fmt.Sprintf("alive-%d", i+1)
	} else if i < 0 {
		name = fileName(cmp.Or(o.peekText("name"), name))
	}
	c := ttlCheck{TTL: ttl.String(), File: "/run/" + directory + "/" + name}
	r.remark(o, "to renew its TTL check, the program must now touch %s instead of calling Consul's API; create its directory first", c.File)
	return c
}

// fileName makes an ID usable as one element of a path.
func fileName(id string) string {
	return strings.Map(func(c rune) rune {
		if c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '_' {
			return c
		}
		return '-'
	}, strings.ToLower(id))
}

// checkAddress returns the address that a check on the machine connects to, or "" for the endpoint's own.
func checkAddress(host string, in *instance) string {
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "" || strings.EqualFold(host, "localhost") || ip.IsUnspecified():
		return "127.0.0.1"
	case err != nil || ip.Unmap().String() == in.endpoint.Address:
		return ""
	}
	return ip.Unmap().String()
}

// renderRegistrations writes the registration file, and parses it to be sure that it is valid.
func (c *conversion) renderRegistrations() ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	var errs []error
	for _, r := range c.registrations {
		errs = append(errs, encoder.Encode(r))
	}
	if err := errors.Join(append(errs, encoder.Close())...); err != nil {
		return nil, err
	}
	if _, err := definition.Parse(out.Bytes(), definition.Options{}); err != nil {
		return nil, fmt.Errorf("the input cannot be converted, because the resulting registration file would be invalid: %w", err)
	}
	return out.Bytes(), nil
}
