package kinds

import "fmt"

// istioKinds maps the kinds of Istio to those that replace them.
var istioKinds = map[string]string{
	"VirtualService":      "an HTTPRoute or a GRPCRoute",
	"DestinationRule":     "a TrafficPolicy",
	"AuthorizationPolicy": "an AccessPolicy",
	"PeerAuthentication":  "an MTLSPolicy",
}

// unknownKind says what to write in place of a kind. found describes the name for a message.
func (r Registry) unknownKind(name, found string) string {
	if ours, isIstio := istioKinds[name]; isIstio {
		return fmt.Sprintf("federator does not read Istio's %s; write %s instead (docs/istio.md maps the fields)", name, ours)
	}
	if k, err := r.Lookup(name); err == nil {
		return fmt.Sprintf("unknown kind %s; did you mean %s?", found, k.Name)
	}
	return fmt.Sprintf("expected one of %s, found %s; use kubectl apply for Kubernetes objects", r.list(func(k *Kind) string { return k.Name }), found)
}
