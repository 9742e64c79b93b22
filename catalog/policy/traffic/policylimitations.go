package traffic

// Limitations lists the settings of a policy that some clients do not obey.
func (p *Policy) Limitations() (l Limitations) {
	use := func(set bool, field string, feature Feature) {
		if set {
			l.Use("spec."+field, feature)
		}
	}
	if b := p.LoadBalancer; b != nil {
		use(b.Type == RoundRobin, "loadBalancer.type", FeatureRoundRobin)
		use(b.Type == LeastRequest, "loadBalancer.type", FeatureLeastRequest)
		use(b.Type == Random, "loadBalancer.type", FeatureRandom)
		use(b.Type == BackendUtilization, "loadBalancer.type", FeatureORCAWeights)
		use(b.ConsistentHash != nil && b.ConsistentHash.Cookie == nil, "loadBalancer.consistentHash.header", FeatureHashByHeader)
		use(b.ConsistentHash != nil && b.ConsistentHash.Cookie != nil, "loadBalancer.consistentHash.cookie", FeatureHashByCookie)
		use(b.SlowStart != nil, "loadBalancer.slowStart", FeatureSlowStart)
		use(b.PreferLocalCluster, "loadBalancer.preferLocalCluster", FeaturePreferLocalCluster)
	}
	if o := p.OutlierDetection; o != nil {
		use(o.Consecutive5xxErrors != nil, "outlierDetection.consecutive5xxErrors", FeatureConsecutiveErrors)
		use(o.FailurePercentage != nil, "outlierDetection.failurePercentage", FeatureFailurePercentage)
		use(o.FailurePercentage != nil && above(o.MaxEjectionPercent, MaxGRPCEjectionPercent), "outlierDetection.maxEjectionPercent", FeatureEjectMajority)
	}
	if b := p.CircuitBreaker; b != nil {
		use(b.MaxConnections != nil, "circuitBreaker.maxConnections", FeatureConnectionLimits)
		use(b.MaxPendingRequests != nil, "circuitBreaker.maxPendingRequests", FeatureConnectionLimits)
		use(b.MaxRequests != nil, "circuitBreaker.maxRequests", FeatureMaxRequests)
		use(b.MaxRequestsPerConnection != nil, "circuitBreaker.maxRequestsPerConnection", FeatureConnectionReuse)
	}
	if r := p.Retry; r != nil {
		use(true, "retry", FeatureRetry)
		use(len(r.Codes) > 0, "retry.codes", FeatureRetryHTTPCodes)
		use(len(r.Codes)+len(r.GRPCCodes) == 0 && r.asksForRetries(), "retry", FeatureRetryNoCodes)
		use(len(r.GRPCCodes) > 0 && above(r.Attempts, MaxGRPCRetries), "retry.attempts", FeatureManyRetries)
		use(r.Budget != nil, "retry.budget", FeatureRetryBudget)
	}
	if t := p.Timeouts; t != nil {
		use(t.Request != nil, "timeouts.request", FeatureRequestTimeout)
		use(t.BackendRequest != nil, "timeouts.backendRequest", FeatureTryTimeout)
	}
	use(p.Fault != nil, "fault", FeatureFault)
	use(p.FixedResponse != nil, "fixedResponse", FeatureFixedResponse)
	use(len(p.ClientLimits()) > 0, "rateLimits", FeatureRateLimit)
	use(p.ErrorFailover != nil, "errorFailover", FeatureErrorFailover)
	return l
}

func above(n *uint32, limit uint32) bool { return n != nil && *n > limit }

// asksForRetries is false for a section that turns retries off, or that only limits them by a budget.
func (r *Retry) asksForRetries() bool {
	if r.Attempts != nil {
		return *r.Attempts > 0
	}
	return r.Backoff != nil || r.MaxBackoff != nil || r.Budget == nil
}
