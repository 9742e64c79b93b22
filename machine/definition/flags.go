package definition

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/yamlfile"
)

// Flags define a service on the command line. Empty values are defaults.
type Flags struct {
	Service, Address, Zone, Weight string
	// Ports are [NAME=]NUMBER[/PROTOCOL].
	Ports []string
	// Checks are as in [CheckSyntax].
	Checks []string
	// Interval and Timeout are those of all checks but TTL checks.
	Interval, Timeout string
}

// CheckSyntax lists the forms of a check on the command line.
const CheckSyntax = "http:[PORT]/PATH, https:[PORT]/PATH, tcp[:PORT], grpc[:[PORT][/SERVICE]], command:LINE, ttl:DURATION[:FILE] or none"

// Parse validates the flags.
func (f Flags) Parse(o Options) (Service, error) {
	root, ports := mapping(), sequence()
	withText(root, "service", f.Service)
	withText(root, "address", f.Address)
	withText(root, "zone", f.Zone)
	withText(root, "weight", f.Weight)
	for _, text := range f.Ports {
		ports.Content = append(ports.Content, portNode(text))
	}
	with(root, "ports", ports)
	checks, err := f.checkNodes()
	if err != nil {
		return Service{}, err
	}
	if checks != nil {
		with(root, "checks", checks)
	}
	r := newReader(o)
	s := r.service(root)
	if !r.OK() {
		return Service{}, yamlfile.Mistakes(r.Mistakes())
	}
	return s, nil
}

func withText(m *yaml.Node, key, value string) *yaml.Node {
	if value == "" {
		return m
	}
	return with(m, key, scalar(value))
}

func portNode(text string) *yaml.Node {
	name, rest, named := strings.Cut(text, "=")
	if !named {
		name, rest = "", text
	}
	number, protocol, _ := strings.Cut(rest, "/")
	port := with(mapping(), "port", scalar(number))
	return withText(withText(port, "name", name), "protocol", protocol)
}

// checkNodes returns nil for the default check.
func (f Flags) checkNodes() (*yaml.Node, error) {
	texts := f.Checks
	switch {
	case slices.Equal(texts, []string{"none"}):
		return sequence(), nil
	case slices.Contains(texts, "none"):
		return nil, errors.New("--check none excludes other checks")
	case len(texts) == 0 && f.Interval == "" && f.Timeout == "":
		return nil, nil
	case len(texts) == 0:
		texts = []string{"tcp"}
	}
	checks := sequence()
	for _, text := range texts {
		check := checkNode(text)
		if check == nil {
			return nil, fmt.Errorf("--check %q: expected %s", yamlfile.Clip(text), CheckSyntax)
		}
		if yamlfile.ValueOf(check, "ttl") == nil {
			withText(withText(check, "interval", f.Interval), "timeout", f.Timeout)
		}
		checks.Content = append(checks.Content, check)
	}
	return checks, nil
}

// checkNode returns nil if the text has no known form.
func checkNode(text string) *yaml.Node {
	kind, rest, _ := strings.Cut(text, ":")
	port, path, hasPath := strings.Cut(rest, "/")
	request := withText(mapping(), "port", port)
	switch {
	case kind == "command":
		return with(mapping(), kind, scalar(rest))
	case kind == "ttl":
		ttl, file, _ := strings.Cut(rest, ":")
		return withText(with(mapping(), kind, scalar(ttl)), "file", file)
	case (kind == "http" || kind == "https") && strings.HasPrefix(rest, "//"):
		return urlNode(text)
	case kind == "http" || kind == "https":
		with(request, "path", scalar("/"+path))
	case kind == "grpc" && !strings.Contains(path, "/"):
		withText(request, "service", path)
	case kind != "tcp" || hasPath:
		return nil
	}
	return with(mapping(), kind, request)
}

// urlNode converts a check such as http://localhost:9090/healthz.
func urlNode(text string) *yaml.Node {
	u, err := url.Parse(text)
	if err != nil || u.User != nil {
		return nil
	}
	port := u.Port()
	if port == "" {
		port = strconv.Itoa(map[string]int{"http": 80, "https": 443}[u.Scheme])
	}
	request := with(mapping(), "address", scalar(u.Hostname()))
	with(request, "port", scalar(port))
	with(request, "path", scalar(u.RequestURI()))
	if u.Scheme == "https" {
		with(request, "serverName", scalar(u.Hostname()))
	}
	return with(mapping(), u.Scheme, request)
}
