package access

import (
	"slices"
	"strings"
)

// Protocol is what a port is declared to carry.
type Protocol int

// The protocols.
const (
	// Undeclared ports are treated as HTTP where a rule needs it, so other protocols fail there.
	Undeclared Protocol = iota
	HTTP
	// TCP ports carry no HTTP. A rule with HTTP conditions applies to one only if it names the port.
	TCP
)

// DeclaredProtocol returns a port's appProtocol, or else the start of its name, as in "http-admin".
func DeclaredProtocol(name, appProtocol string) string {
	if appProtocol != "" {
		return strings.TrimPrefix(strings.ToLower(appProtocol), "kubernetes.io/")
	}
	word, _, _ := strings.Cut(name, "-")
	return word
}

// ProtocolOf classifies the [DeclaredProtocol] of a port.
func ProtocolOf(name, appProtocol string) Protocol {
	switch DeclaredProtocol(name, appProtocol) {
	case "http", "http2", "h2c", "grpc", "grpc-web", "ws":
		return HTTP
	case "tcp", "amqp", "kafka", "memcached", "mongo", "mongodb", "mqtt", "mysql", "postgres", "postgresql", "redis", "smtp", "ssh":
		return TCP
	}
	return Undeclared
}

// Port is a port of a service. Its number is zero if it is not known.
type Port struct {
	Number   uint16
	Protocol Protocol
}

// ID returns the SPIFFE ID of the caller. A final * stands for any rest.
func (c Caller) ID(trustDomain string) string {
	switch written := string(c); {
	case written == "*":
		return "spiffe://" + trustDomain + "/ns/*"
	case strings.HasPrefix(written, "spiffe://"):
		return written
	default:
		return "spiffe://" + trustDomain + "/ns/" + strings.Replace(written, "/", "/sa/", 1)
	}
}

// Includes reports whether a SPIFFE ID, which may end in *, covers another.
func Includes(pattern, id string) bool {
	prefix, open := strings.CutSuffix(pattern, "*")
	return pattern == id || open && strings.HasPrefix(id, prefix)
}

func (r *Rule) namesCallers() bool { return r.Callers != nil || r.ExceptCallers != nil }

func (r *Rule) hasHTTPConditions() bool {
	return r.Methods != nil || r.Paths != nil || r.GRPCMethods != nil
}

// allPaths returns the rule's paths together with those of its gRPC methods.
func (r *Rule) allPaths() []string {
	paths := slices.Clone(r.Paths)
	for _, method := range r.GRPCMethods {
		paths = append(paths, GRPCPath(method))
	}
	return paths
}

func (r *Rule) matchesPort(p Port, deny bool) bool {
	switch {
	case r.Ports == nil:
		return p.Protocol != TCP || !r.hasHTTPConditions()
	case p.Number == 0:
		return deny
	}
	return slices.Contains(r.Ports, uint32(p.Number))
}

// matchesCaller accepts a SPIFFE ID, which is empty on a plaintext port.
func (r *Rule) matchesCaller(id, trustDomain string, deny bool) bool {
	if id == "" {
		return deny || !r.namesCallers()
	}
	includes := func(c Caller) bool { return Includes(c.ID(trustDomain), id) }
	return (r.Callers == nil || slices.ContainsFunc(r.Callers, includes)) && !slices.ContainsFunc(r.ExceptCallers, includes)
}

func (r *Rule) matchesRequest(method, path string, parsing PathParsing, deny bool) bool {
	paths := r.allPaths()
	matches := func(pattern string) bool { return parsing.matchesPath(pattern, path, deny) }
	return r.matchesMethod(method, deny) && (paths == nil || slices.ContainsFunc(paths, matches))
}

func (r *Rule) matchesMethod(method string, deny bool) bool {
	if deny {
		method = strings.ToUpper(method)
	}
	return r.Methods == nil || slices.Contains(r.Methods, method)
}
