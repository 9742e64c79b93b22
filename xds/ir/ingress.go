package ir

import (
	"cmp"
	"reflect"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	// StatusCluster is the cluster in a bootstrap that leads to Envoy's admin socket.
	StatusCluster = "status"
	// ReadyCluster leads there too. An ingress gateway gets it last, and reports that it is ready only through it.
	ReadyCluster = "ready"

	// IngressInfix follows the name of a service's cluster in those of an ingress gateway's copies. Each copy
	// speaks one protocol, and has the endpoints of the original.
	IngressInfix = "/ingress-"
)

// CarriesIngressStreams reports whether a cluster is an ingress gateway's copy for something other than HTTP.
func CarriesIngressStreams(cluster string) bool {
	_, protocol, isCopy := strings.Cut(cluster, IngressInfix)
	return isCopy && !strings.HasPrefix(protocol, "http")
}

// IngressTopic is the topic of one Gateway of an ingress directory.
func IngressTopic(gateway traffic.Name) Topic {
	return Topic{Aspect: ingressOf, Service: catalog.ServiceName(gateway)}
}

// KeyPairTopic is the topic of one key pair of an ingress directory.
func KeyPairTopic(secret traffic.Name) Topic {
	return Topic{Aspect: keyPairOf, Service: catalog.ServiceName(secret)}
}

// SharesOf returns the clusters among which the Envoys of a region divide the requests to a port, if no rule of the
// service's own routes applies to them. The branches have only a cluster and a weight.
func (o *Config) SharesOf(p catalog.Port, region string) []Branch {
	return o.SeenFrom(region).withShares(traffic.Envoy, Rule{Branches: []Branch{{Weight: 1, Cluster: o.Cluster(p)}}}).Branches
}

// IngressPolicy returns the policy of an ingress gateway's rule, with that of the service for the sections which the
// rule leaves open. The fault of a drill replaces the rule's.
func (s *Service) IngressPolicy(rule traffic.Effective) traffic.Effective {
	p := s.Policy
	p.LoadBalancer = cmp.Or(rule.LoadBalancer, p.LoadBalancer)
	p.OutlierDetection = cmp.Or(rule.OutlierDetection, p.OutlierDetection)
	p.CircuitBreaker = cmp.Or(rule.CircuitBreaker, p.CircuitBreaker)
	p.Timeouts = cmp.Or(rule.Timeouts, p.Timeouts)
	p.FixedResponse = cmp.Or(rule.FixedResponse, p.FixedResponse)
	if rule.Retry != nil {
		p.Retry, p.Sources = rule.Retry, translatedSources(rule)
	}
	if s.Input.Conditions.Faults[s.Name] == nil {
		p.Fault = cmp.Or(rule.Fault, p.Fault)
	}
	if len(rule.RateLimits) > 0 {
		p.RateLimits = rule.RateLimits
	}
	return p
}

// IngressCopy returns the name and the description of an ingress gateway's copy of a cluster.
func (o *Config) IngressCopy(cluster, protocol string, policy traffic.Effective) (string, ClusterSpec) {
	name, spec := cluster+IngressInfix+protocol, o.Clusters[cluster]
	if own := clusterSettings(policy); !reflect.DeepEqual(own, spec.Settings) {
		name, spec.Settings = name+"/policy-"+Digest(AsJSON(own)), own
	}
	return name, spec
}

// IngressMirror returns the protocol of [Config.IngressCopy] for a mirror, whose requests are counted separately.
func IngressMirror(protocol string) string { return protocol + mirrorSuffix }

// ChangeHeaders adds the header changes of some filters after those that the branch has.
func (b *Branch) ChangeHeaders(f traffic.Filters) {
	b.RequestHeaders = combineHeaders(b.RequestHeaders, f.RequestHeaders)
	b.ResponseHeaders = combineHeaders(b.ResponseHeaders, f.ResponseHeaders)
}
