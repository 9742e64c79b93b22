package kinds

import (
	"fmt"

	"github.com/federator/federator/internal/brief"
)

// istioKinds maps the kinds of Istio to those that replace them.
var istioKinds = map[string]string{
	"VirtualService":        "an HTTPRoute or a GRPCRoute",
	"DestinationRule":       "a TrafficPolicy",
	"AuthorizationPolicy":   "an AccessPolicy",
	"PeerAuthentication":    "an MTLSPolicy",
	"RequestAuthentication": "an EdgePolicy",
}

// unknownKind says what to write in place of a kind. found describes the name for a message.
func (r Registry) unknownKind(name, found string) string {
	if ours, isIstio := istioKinds[name]; isIstio {
		return fmt.Sprintf(`federator does not read Istio's %s; write %s instead, or run "federator convert istio -f FILE"`, name, ours)
	}
	k, err := r.Lookup(name)
	if err != nil && name != "UDPRoute" { // which is no misspelt TCPRoute
		k = r.find(func(k *Kind) bool { return isMisspelt(name, k.Name) })
	}
	if k != nil {
		return fmt.Sprintf("unknown kind %s; did you mean %s?", found, k.Name)
	}
	return fmt.Sprintf("expected one of %s, found %s; use kubectl apply for Kubernetes objects", r.list(func(k *Kind) string { return k.Name }), found)
}

// isMisspelt reports whether a name has one letter too few or too many, or up to two wrong ones. A larger
// difference would take kinds of Kubernetes for ours.
func isMisspelt(written, kind string) bool {
	distance := brief.EditDistance(written, kind)
	return distance == 1 || distance == 2 && len(written) == len(kind)
}
