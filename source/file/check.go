package file

import (
	"fmt"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// The limits and defaults of a health check.
const (
	minInterval, maxInterval, defaultInterval = 100 * time.Millisecond, 5 * time.Minute, 2 * time.Second
	minTimeout, maxTimeout, defaultTimeout    = 10 * time.Millisecond, time.Minute, time.Second
	maxThreshold, defaultThreshold            = 10, 2
)

// check reads a health check of a service with the given ports. It returns nil
// where there is none or it has no kind.
func (r *reader) check(n *yaml.Node, at string, ports []catalog.Port) *catalog.Check {
	c := &catalog.Check{
		Interval: defaultInterval, Timeout: defaultTimeout,
		HealthyThreshold: defaultThreshold, UnhealthyThreshold: defaultThreshold,
	}
	given := ""
	kind := func(name string) yamlfile.Field {
		return yamlfile.Optional(name, func(n *yaml.Node, at string) {
			if given != "" {
				r.Fail(n, "check: both %s and %s are given, expected one", given, name)
				return
			}
			given = name
			r.checkKind(n, at, c, name)
		})
	}
	r.Fields(n, at, []yamlfile.Field{
		kind("http"), kind("https"), kind("tcp"), kind("grpc"),
		yamlfile.Optional("interval", func(n *yaml.Node, at string) { c.Interval = r.duration(n, at, minInterval, maxInterval) }),
		yamlfile.Optional("timeout", func(n *yaml.Node, at string) { c.Timeout = r.duration(n, at, minTimeout, maxTimeout) }),
		yamlfile.Optional("healthyThreshold", func(n *yaml.Node, at string) { c.HealthyThreshold = r.Integer(n, at, 1, maxThreshold) }),
		yamlfile.Optional("unhealthyThreshold", func(n *yaml.Node, at string) { c.UnhealthyThreshold = r.Integer(n, at, 1, maxThreshold) }),
	})
	if n.Kind != yaml.MappingNode {
		return nil
	}
	if given == "" {
		r.Fail(n, "check: expected one of http, https, tcp or grpc")
	}
	r.checkMakesSense(n, c, ports)
	return c
}

// checkKind reads the part of a check that is named for its kind.
func (r *reader) checkKind(n *yaml.Node, at string, c *catalog.Check, name string) {
	kind, d := catalog.CheckKind(name), catalog.CheckDetail{}
	fields := []yamlfile.Field{yamlfile.Optional("port", func(n *yaml.Node, at string) { c.Port = r.scalar(n, at) })}
	switch name {
	case "http", "https":
		kind, c.Path, d.TLS = catalog.CheckHTTP, "/", name == "https"
		fields = append(fields,
			yamlfile.Optional("path", func(n *yaml.Node, at string) { c.Path = yamlfile.Parsed(r.Reader, n, at, parsePath) }),
			yamlfile.Optional("host", func(n *yaml.Node, at string) { c.Host = yamlfile.Parsed(r.Reader, n, at, parseHost) }),
			yamlfile.Optional("status", func(n *yaml.Node, at string) { d.Status = yamlfile.Parsed(r.Reader, n, at, parseStatus) }),
			yamlfile.Optional("headers", func(n *yaml.Node, at string) { d.Headers = r.headers(n, at) }))
	case "grpc":
		fields = append(fields, yamlfile.Optional("service", func(n *yaml.Node, at string) { c.Service = r.scalar(n, at) }))
	}
	if name == "tcp" || name == "grpc" {
		fields = append(fields, yamlfile.Optional("tls", func(n *yaml.Node, at string) { d.TLS = r.Bool(n, at) }))
	}
	if name != "http" {
		fields = append(fields, r.tlsFields(&d)...)
	}
	if !yamlfile.IsNull(n) { // "tcp:" alone means the first port
		r.Fields(n, at, fields)
	}
	r.tlsMakesSense(n, at, &d)
	c.Ask(kind, d)
}

func (r *reader) checkMakesSense(n *yaml.Node, c *catalog.Check, ports []catalog.Port) {
	if c.Timeout > 10*c.Interval && c.Interval > 0 {
		r.Fail(n, "check: timeout %v is more than ten intervals of %v", c.Timeout, c.Interval)
	}
	p, ok := portNamed(ports, c.Port)
	switch {
	case !ok && c.Port == "":
		r.Fail(n, "check: the service has no port to check")
	case !ok:
		r.Fail(n, "check: the service has no port %q", yamlfile.Clip(c.Port))
	case p.Protocol != catalog.TCP:
		r.Fail(n, "check: port %q is %s, expected a TCP port", p.Name, p.Protocol)
	}
}

func parsePath(s string) (string, error) {
	if !strings.HasPrefix(s, "/") || strings.ContainsFunc(s, notVisible) {
		return "", fmt.Errorf("check path %q: expected a path that begins with / and has no spaces", yamlfile.Clip(s))
	}
	return s, nil
}

func parseHost(s string) (string, error) {
	if s == "" || len(s) > 261 || strings.ContainsAny(s, "/?#@") || strings.ContainsFunc(s, notVisible) {
		return "", fmt.Errorf("check host %q: expected a host name, with a port if needed", yamlfile.Clip(s))
	}
	return s, nil
}

func notVisible(c rune) bool { return c <= ' ' || c > '~' }
