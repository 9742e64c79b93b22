package catalog

// KeptName says how a cluster's ordinary name of a service, NAME.NAMESPACE.svc.cluster.local, follows the federation. It is
// empty if that name leads only to the cluster's own pods. A later release may send other values.
type KeptName string

const (
	// KeptOverflow means that the name also leads to other clusters while the cluster's own pods do not suffice. Drills,
	// evacuations, weights and capacity do not move its calls, because Kubernetes keeps listing those pods.
	KeptOverflow KeptName = "overflow"
	// KeptFull means that federator also takes the name over while calls must leave the own pods. It then leads where the
	// clusterset name does.
	KeptFull KeptName = "full"
	// KeptYielded is the full form after something else has ended such a takeover. The name only overflows until the calls may return.
	KeptYielded KeptName = "yielded"
)

// KeyRemoved is the cause of [KeptYielded].
const KeyRemoved = "a deployment tool or a user removed the key federator.dev/held from the Service's selector"

// KeptName returns how the set's cluster keeps the name of the Service. The set may be nil.
func (s *EndpointSet) KeptName() KeptName {
	if s == nil || s.Properties == nil {
		return ""
	}
	return s.Properties.KeptName
}

// Asked returns the form that the export asks for.
func (k KeptName) Asked() KeptName {
	if k == KeptYielded {
		return KeptFull
	}
	return k
}
