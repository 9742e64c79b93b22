package istio

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// destinationRule holds the DestinationRules of one host, which Istio merges. Its methods accept a nil receiver.
type destinationRule struct {
	source  *source
	host    string
	policy  destinationPolicy
	subsets map[string]*subset
	// isUsed is true once its policy is in the result.
	isUsed bool
}

type subset struct {
	node   *node
	labels labels
	policy destinationPolicy
}

// destinationPolicy is a trafficPolicy. A section that is set replaces the whole section of a wider policy.
type destinationPolicy struct {
	node         *node
	loadBalancer *traffic.LoadBalancer
	pool         *connectionPool
	// outliers has no condition if the section turns the detection off.
	outliers *traffic.OutlierDetection
	budget   *traffic.RetryBudget
	tls      *node
	ports    map[uint16]destinationPolicy
}

type connectionPool struct {
	traffic.CircuitBreaker
	maxRetries *uint32
	// tcp has the timeouts, which only an ExternalService can take.
	tcp *node
}

func (c *conversion) readDestinationRules() {
	// Istio prefers the rules of the Service's own namespace.
	sources := c.objectsOf("DestinationRule")
	hostOf := func(s *source) string { return c.canonicalHost(s.spec().get("host").text(), s.name.Namespace) }
	distance := func(s *source) int {
		name, _ := c.serviceOf(hostOf(s))
		return -slices.Index([]string{c.mesh.rootNamespace, name.Namespace}, s.name.Namespace)
	}
	slices.SortStableFunc(sources, func(a, b *source) int { return cmp.Compare(distance(a), distance(b)) })
	for _, s := range sources {
		rule := cmp.Or(c.destinationRules[hostOf(s)], &destinationRule{source: s, host: hostOf(s), subsets: map[string]*subset{}})
		name, isService := c.serviceOf(rule.host)
		switch {
		case rule.source.name.Namespace != s.name.Namespace:
			c.report(s.root, "left out, because %s is for the same host, and a policy here applies to the callers of all namespaces",
				rule.source)
			continue
		case isService && !s.spec().get("workloadSelector").isEmpty():
			c.report(s.root, "left out, because it is only for some callers; "+
				"write a consumer route with a TrafficPolicy in their namespace")
			continue
		}
		c.destinationRules[rule.host] = rule
		c.mergeDestinationRule(rule, s)
		isLocal := readExportTo(s) != nil || isService && distance(s) > 0
		if isLocal && isService && rule.policy.hasSettings() {
			c.warn(s.root, "its settings apply to the callers of all namespaces, and in Istio only to some; "+
				"for those, write a consumer route")
		}
		if isService {
			c.writeSubsets(rule, name)
		}
	}
}

func (c *conversion) mergeDestinationRule(rule *destinationRule, s *source) {
	if n := s.spec().get("trafficPolicy"); n != nil && rule.policy.node != nil {
		c.report(n, "left out, because Istio uses only the first trafficPolicy for a host, here that of %s", rule.policy.node.source)
	} else if n != nil {
		rule.policy = c.readDestinationPolicy(n, true)
	}
	for _, n := range s.spec().get("subsets").items() {
		name := n.get("name").text()
		if earlier := rule.subsets[name]; earlier != nil {
			c.dismiss(n, "left out, because Istio uses the subset of the same name in %s", earlier.node.source)
			continue
		}
		policy := c.readDestinationPolicy(n.get("trafficPolicy"), true)
		rule.subsets[name] = &subset{node: n, labels: n.get("labels").labels(), policy: policy}
	}
}

// writeSubsets gives each subset its Service, also those that no route uses yet.
func (c *conversion) writeSubsets(rule *destinationRule, parent traffic.Name) {
	for _, name := range slices.Sorted(maps.Keys(rule.subsets)) {
		c.subsetService(rule, destination{node: rule.subsets[name].node, subset: name}, parent)
	}
}

// subsetService returns the name of a destination's Service. If it cannot be written, it warns, and the requests fail.
func (c *conversion) subsetService(rule *destinationRule, d destination, parentName traffic.Name) traffic.Name {
	missing := traffic.Name{Namespace: parentName.Namespace, Name: asLabel(parentName.Name + "-" + d.subset)}
	if c.services[missing] != nil { // it may have other pods
		missing.Name = asLabel(missing.Name + "-subset")
	}
	parent := c.services[parentName]
	if rule == nil || rule.subsets[d.subset] == nil {
		c.warn(d.node, "its requests fail, because no DestinationRule of the input defines the subset %.100q; add it", d.subset)
		return missing
	}
	subset := rule.subsets[d.subset]
	if parent == nil {
		c.warn(subset.node, "the Service %s for this subset needs its parent's selector and ports; add the Service %s to the input",
			missing.Name, parentName)
		return missing
	}
	isLocality := func(key string) bool { return strings.HasPrefix(key, "topology.") }
	if subset.node.get("labels").firstUnread() == nil && !slices.ContainsFunc(slices.Collect(maps.Keys(subset.labels)), isLocality) {
		if s := c.narrowed(subset.node.source, parent, d.subset, subset.labels); s != nil {
			return s.name
		}
	}
	c.warn(subset.node, "its requests fail, because no selector can choose these pods among those of %s; create the Service %s yourself",
		parentName, missing.Name)
	return missing
}

func (c *conversion) readDestinationPolicy(n *node, withPorts bool) destinationPolicy {
	p := destinationPolicy{
		node:         n,
		loadBalancer: c.readLoadBalancer(n.get("loadBalancer")),
		pool:         readConnectionPool(n.get("connectionPool")),
		outliers:     c.readOutlierDetection(n.get("outlierDetection")),
		tls:          n.get("tls"),
	}
	if p.tls.get("mode").oneOf("DISABLE", "SIMPLE", "MUTUAL", "ISTIO_MUTUAL") == "ISTIO_MUTUAL" {
		p.tls.get("sni").mark(skipped)
	}
	if !withPorts {
		return p
	}
	if budget := n.get("retryBudget"); budget.is(objectShape, "fields") {
		p.budget = &traffic.RetryBudget{Percent: new(uint32(20)), MinConcurrency: budget.get("minRetryConcurrency").limit()}
		if percent := budget.get("percent"); percent != nil {
			p.budget.Percent = new(percent.number(100))
		}
	}
	p.ports = map[uint16]destinationPolicy{}
	for _, item := range slices.Backward(n.get("portLevelSettings").items()) {
		p.ports[item.get("port", "number").port()] = c.readDestinationPolicy(item, false)
	}
	return p
}

func (p destinationPolicy) hasSettings() bool {
	return p.loadBalancer != nil || p.pool != nil || p.outliers != nil || p.budget != nil ||
		slices.ContainsFunc(slices.Collect(maps.Values(p.ports)), destinationPolicy.hasSettings)
}

func (c *conversion) readLoadBalancer(n *node) *traffic.LoadBalancer {
	if !n.is(objectShape, "fields") {
		return nil
	}
	n.get("localityLbSetting", "enabled").flag()
	hash := n.get("consistentHash")
	if header := hash.get("httpHeaderName").text(); header != "" {
		return &traffic.LoadBalancer{ConsistentHash: &traffic.ConsistentHash{Header: header}}
	}
	if written := hash.get("httpCookie"); written != nil {
		cookie := &traffic.Cookie{Name: written.get("name").text(), TTL: written.get("ttl").duration(), Path: written.get("path").text()}
		if cookie.TTL == nil { // then no cookie is set
			cookie.Path = ""
		}
		return &traffic.LoadBalancer{ConsistentHash: &traffic.ConsistentHash{Cookie: cookie}}
	}
	b := &traffic.LoadBalancer{Type: traffic.LeastRequest}
	switch n.get("simple").oneOf("UNSPECIFIED", "LEAST_REQUEST", "LEAST_CONN", "ROUND_ROBIN", "RANDOM") {
	case "ROUND_ROBIN":
		b.Type = traffic.RoundRobin
	case "RANDOM":
		return &traffic.LoadBalancer{Type: traffic.Random}
	}
	if window := cmp.Or(n.get("warmup", "duration"), n.get("warmupDurationSecs")).duration(); window != nil && *window > 0 {
		b.SlowStart = &traffic.SlowStart{Window: *window}
	}
	return b
}

func readConnectionPool(n *node) *connectionPool {
	if !n.is(objectShape, "fields") {
		return nil
	}
	http := n.get("http")
	return &connectionPool{
		CircuitBreaker: traffic.CircuitBreaker{
			MaxConnections:           n.get("tcp", "maxConnections").limit(),
			MaxPendingRequests:       http.get("http1MaxPendingRequests").limit(),
			MaxRequests:              http.get("http2MaxRequests").limit(),
			MaxRequestsPerConnection: http.get("maxRequestsPerConnection").limit(),
		},
		maxRetries: http.get("maxRetries").limit(),
		tcp:        n.get("tcp"),
	}
}

func (c *conversion) readOutlierDetection(n *node) *traffic.OutlierDetection {
	if !n.is(objectShape, "fields") {
		return nil
	}
	detection := &traffic.OutlierDetection{
		Consecutive5xxErrors: new(uint32(5)),
		Interval:             n.get("interval").duration(),
		BaseEjectionTime:     n.get("baseEjectionTime").duration(),
		MaxEjectionPercent:   new(cmp.Or(n.get("maxEjectionPercent").number(100), 10)),
	}
	if errors := n.get("consecutive5xxErrors"); errors != nil {
		detection.Consecutive5xxErrors = errors.limit()
	}
	if older := n.get("consecutiveErrors"); older != nil {
		c.dismiss(older, "left out, because Istio ignores this older field; set consecutive5xxErrors instead")
	}
	gateway := n.get("consecutiveGatewayErrors").limit()
	if gateway != nil && *gateway < *cmp.Or(detection.Consecutive5xxErrors, unlimited()) {
		c.warn(n.get("consecutiveGatewayErrors"), "not converted, because all errors from 500 to 599 count alike; "+
			"lower consecutive5xxErrors if that suits the service")
	}
	return detection
}

func unlimited() *uint32 { return new(uint32(math.MaxInt32)) }

// destinationRuleFor returns the rule of the narrowest host name that covers a host, or nil.
func (c *conversion) destinationRuleFor(host string) *destinationRule {
	for rest, more := host, true; more; _, rest, more = strings.Cut(rest, ".") {
		pattern := "*." + rest
		if rest == host {
			pattern = host
		}
		if rule := c.destinationRules[pattern]; rule != nil {
			return rule
		}
	}
	return c.destinationRules["*"]
}

// policyOf returns what Istio applies to a port of a subset. The port is zero for those without settings of their own.
func (r *destinationRule) policyOf(subset string, port uint16) destinationPolicy {
	if r == nil {
		return destinationPolicy{}
	}
	r.isUsed = true
	p, hasPort := r.policy.ports[port]
	if !hasPort {
		p = r.policy
		p.ports = nil
	}
	s := r.subsets[subset]
	if s == nil {
		return p
	}
	if own, hasPort := s.policy.ports[port]; hasPort {
		return own
	}
	p.loadBalancer = cmp.Or(s.policy.loadBalancer, p.loadBalancer)
	p.pool = cmp.Or(s.policy.pool, p.pool)
	p.outliers = cmp.Or(s.policy.outliers, p.outliers)
	p.budget = cmp.Or(s.policy.budget, p.budget)
	p.tls = cmp.Or(s.policy.tls, p.tls)
	return p
}

// settings writes out Istio's defaults. retry may be nil.
func (p destinationPolicy) settings(retry *traffic.Retry) traffic.Settings {
	s := traffic.Settings{
		LoadBalancer: cmp.Or(p.loadBalancer, &traffic.LoadBalancer{Type: traffic.LeastRequest}),
		Retry:        new(*cmp.Or(retry, defaultRetry())),
	}
	s.Retry.Budget = p.budget
	if p.outliers != nil && p.outliers.Consecutive5xxErrors != nil {
		s.OutlierDetection = p.outliers
	}
	if p.pool != nil && p.pool.CircuitBreaker != (traffic.CircuitBreaker{}) {
		s.CircuitBreaker = &p.pool.CircuitBreaker
	}
	if p.pool != nil && p.pool.maxRetries != nil && p.budget == nil {
		s.Retry.Budget = &traffic.RetryBudget{Percent: new(uint32(0)), MinConcurrency: p.pool.maxRetries}
	}
	return s
}
