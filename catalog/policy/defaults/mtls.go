package defaults

import (
	"slices"

	"github.com/federator/federator/catalog/policy/precedence"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Port is a port of a service, as the servers of one cluster have it.
type Port struct {
	Region, Cluster string
	// Service has only a namespace if no service leads to the port. Number is then the server's own, or zero.
	Service traffic.Name
	Number  uint16
}

// Decision says whether the defaults make a port strict.
type Decision struct {
	Strict bool
	// By is the policy that requires mTLS, or that exempts the port. It is zero if there is none.
	By traffic.Origin
}

// AnyStrict reports whether any policy requires mTLS.
func (s *Set) AnyStrict() bool { return s != nil && s.anyStrict }

// opinion is what one policy says about a port.
type opinion struct {
	Decision
	level precedence.Level
}

// MTLS decides about a port. If policies of the same level disagree, the port is strict.
func (s *Set) MTLS(p Port) Decision {
	if !s.AnyStrict() {
		return Decision{}
	}
	var opinions []opinion
	for _, o := range slices.Concat(s.byNamespace[p.Service.Namespace], s.Federation()) {
		switch stated, applies := o.opinionOn(p); {
		case !applies:
		case stated.Strict:
			opinions = slices.Insert(opinions, 0, stated)
		default:
			opinions = append(opinions, stated)
		}
	}
	if len(opinions) == 0 {
		return Decision{}
	}
	precedence.Sort(opinions, func(o opinion) precedence.Level { return o.level })
	return opinions[0].Decision
}

// opinionOn returns false if the policy says nothing about a port. The copy of a NamespacePolicy in Kubernetes concerns only
// the servers of its cluster, because the users of that namespace have written it.
func (o *Object) opinionOn(p Port) (opinion, bool) {
	ofNamespace := o.Kind == NamespacePolicy
	if o.MTLS == nil || !o.Covers(p.Region, p.Service.Namespace) || ofNamespace && o.Cluster != "" && o.Cluster != p.Cluster {
		return opinion{}, false
	}
	name := p.Service.String()
	if ofNamespace {
		name = p.Service.Name
	}
	exempt := slices.ContainsFunc(o.MTLS.Exempt, func(e Exemption) bool {
		return (e.Service == "" || e.Service == name) && (e.Ports == nil || slices.Contains(e.Ports, uint32(p.Number)))
	})
	stated := opinion{Decision{Strict: o.MTLS.Mode == Strict && !exempt, By: o.Origin}, precedence.Federation}
	switch {
	case o.Final && stated.Strict:
		stated.level = precedence.Final
	case ofNamespace && exempt:
		stated.level = precedence.Service
	case ofNamespace:
		stated.level = precedence.Namespace
	}
	return stated, exempt || o.MTLS.Mode != ""
}
