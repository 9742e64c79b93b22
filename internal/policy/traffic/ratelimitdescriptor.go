package traffic

// An Envoy tells the rate limit service in descriptors which limits a request is subject to. Each descriptor stands for
// one limit, and starts with the entries [DescriptorPolicy] and [DescriptorLimit]. It does not have the rate, which the
// replica looks up. Each combination of values in its other entries has a count of its own.

// The domains of requests.
const (
	// GatewayDomain is that of a gateway. Policy is the ID of an edge policy, and Limit an index of its rate limits.
	GatewayDomain = "gateway"
	// ServiceDomain is that of the Envoy in front of a server. Policy is NAMESPACE/NAME of a service, and Limit the ID
	// of one of its rate limits.
	ServiceDomain = "service"
)

// The keys of entries.
const (
	DescriptorPolicy = "policy"
	DescriptorLimit  = "limit"
	// DescriptorTier selects the number of requests.
	DescriptorTier = "tier"
)
