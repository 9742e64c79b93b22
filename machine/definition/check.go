package definition

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/yamlfile"
)

// Shell runs a command that is given as one line.
const Shell = "/bin/sh"

// The limits of the checks that a services file does not have.
const (
	MinTTL, MaxTTL = time.Second, 24 * time.Hour
	maxArguments   = 256
)

// defaultTiming is that of a check in a services file.
func defaultTiming() catalog.Check {
	return catalog.Check{Interval: 2 * time.Second, Timeout: time.Second, HealthyThreshold: 2, UnhealthyThreshold: 2}
}

func (r *reader) check(n *yaml.Node, at string, ports []catalog.Port) Check {
	kinds := slices.DeleteFunc([]string{"http", "https", "tcp", "grpc", "command", "ttl"},
		func(kind string) bool { return yamlfile.ValueOf(n, kind) == nil })
	switch {
	case len(kinds) != 1:
		r.Fail(n, "%s: expected exactly one of the fields http, https, tcp, grpc, command and ttl, found %d", at, len(kinds))
		return Check{}
	case kinds[0] == "ttl":
		return r.ttlCheck(n, at)
	case kinds[0] == "command":
		return r.commandCheck(n, at)
	}
	return r.networkCheck(n, at, kinds[0], ports)
}

// asServicesCheck reads a check as a services file does, for a service with one TCP port.
func (r *reader) asServicesCheck(n *yaml.Node, at string) catalog.Check {
	service := with(mapping(), "ports", sequence(with(mapping(), "port", scalar("1"))))
	if parsed := r.asServicesFile(n, "check", at, with(service, "check", n)).Check; parsed != nil {
		return *parsed
	}
	return defaultTiming()
}

// networkCheck differs from a services file in its target: the port may be any number, and the address another.
func (r *reader) networkCheck(n *yaml.Node, at, kind string, ports []catalog.Port) (c Check) {
	timing, request := without(n, kind)
	request, port := without(request, "port")
	request, address := without(request, "address")
	c.Check = r.asServicesCheck(with(timing, kind, request), at)
	if address != nil {
		c.Address = yamlfile.Parsed(r.Reader, address, at+"."+kind+".address", parseCheckAddress)
	}
	first, hasTCP := firstTCP(ports)
	switch {
	case len(ports) == 0: // the mistake in the ports is reported
	case port != nil:
		c.Number = yamlfile.Parsed(r.Reader, port, at+"."+kind+".port", func(s string) (uint16, error) { return portNumber(s, ports) })
	case hasTCP:
		c.Number = first.Number
	default:
		r.Fail(n, "%s: the service has no TCP port; give the check a port number", at)
	}
	return c
}

func parseCheckAddress(s string) (netip.Addr, error) {
	if strings.EqualFold(s, "localhost") {
		s = "127.0.0.1"
	}
	return parseAddress(s)
}

func firstTCP(ports []catalog.Port) (catalog.Port, bool) {
	return lists.Find(ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP })
}

func portNumber(s string, ports []catalog.Port) (uint16, error) {
	if i := slices.IndexFunc(ports, func(p catalog.Port) bool { return p.Name == s && p.Protocol == catalog.TCP }); i >= 0 {
		return ports[i].Number, nil
	}
	if number, ok := yamlfile.WholeNumber(s); ok && number >= 1 && number <= 65535 {
		return uint16(number), nil
	}
	return 0, fmt.Errorf("check port %q: expected the name of a TCP port of the service, or a number from 1 to 65535", yamlfile.Clip(s))
}

func (r *reader) commandCheck(n *yaml.Node, at string) Check {
	timing, command := without(n, "command")
	timing, codes := without(timing, "exitCodes")
	c := Check{Check: r.asServicesCheck(with(timing, "tcp", mapping()), at), ExitCodes: []int{0}}
	c.Kind = ""
	if command.Kind == yaml.SequenceNode {
		r.List(command, at+".command", maxArguments, func(n *yaml.Node, at string) { c.Command = append(c.Command, r.Text(n, at)) })
	} else if line := r.Text(command, at+".command"); strings.TrimSpace(line) != "" {
		c.Command = []string{Shell, "-c", line}
	}
	if len(c.Command) == 0 || c.Command[0] == "" {
		r.Fail(command, "%s.command: expected a line for the shell, or a list of a program and its arguments", at)
	}
	if codes != nil {
		c.ExitCodes = nil
		r.List(codes, at+".exitCodes", 256, func(n *yaml.Node, at string) { c.ExitCodes = append(c.ExitCodes, r.Integer(n, at, 0, 255)) })
	}
	if len(c.ExitCodes) == 0 {
		r.Fail(codes, "%s.exitCodes: expected the exit codes with which the check passes, such as [0, 1]", at)
	}
	return c
}

func (r *reader) ttlCheck(n *yaml.Node, at string) Check {
	// The TTL already tolerates a late renewal, so the first result counts.
	c := Check{Check: catalog.Check{Interval: MinTTL / 4, HealthyThreshold: 1, UnhealthyThreshold: 1}}
	found := r.Fields(n, at, []yamlfile.Field{
		yamlfile.Required("ttl", func(n *yaml.Node, at string) { c.TTL = yamlfile.Parsed(r.Reader, n, at, parseTTL) }),
		yamlfile.Optional("file", func(n *yaml.Node, at string) { c.File = yamlfile.Parsed(r.Reader, n, at, parseTTLFile) }),
	})
	if found["file"] == nil && !r.ProvidesTTLFile {
		r.Fail(n, "%s: a TTL check needs the file that the program touches to renew it, such as /run/shop/alive", at)
	}
	return c
}

func parseTTL(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if err != nil || d < MinTTL || d > MaxTTL {
		return 0, fmt.Errorf("ttl: expected a duration from 1s to 24h, for example 30s, found %q", yamlfile.Clip(s))
	}
	return d, nil
}

func parseTTLFile(s string) (string, error) {
	if !filepath.IsAbs(s) {
		return "", fmt.Errorf("file %q: expected an absolute path, such as /run/shop/alive", yamlfile.Clip(s))
	}
	return s, nil
}
