package traffic

// ErrorFailover moves traffic away from a locality whose error rate stands out from the others.
type ErrorFailover struct{}
