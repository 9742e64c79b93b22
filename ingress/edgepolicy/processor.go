package edgepolicy

import (
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

// MaxProcessedBytes is the largest body that a processor gets.
const MaxProcessedBytes = 256 << 10

// call returns the server and the timeout, which follow the rules of an authorization server's.
func (p *ExternalProcessor) call() *traffic.ExternalAuth {
	return &traffic.ExternalAuth{Protocol: traffic.AuthOverGRPC, BackendRef: p.BackendRef, Timeout: p.Timeout}
}

// Limit returns the timeout, or its default.
func (p *ExternalProcessor) Limit() time.Duration { return p.call().Limit() }

// Buffers reports whether the gateway waits for the end of a body.
func (p *ExternalProcessor) Buffers() bool { return p.Request == SendBody || p.Response == SendBody }

// ProcessorName names the section externalProcessor of a policy.
func (r *Resolved) ProcessorName() string { return "externalProcessor of " + r.Origin.String() }

// SameProcessor reports whether two policies call one processor in the same way.
func (r *Resolved) SameProcessor(other *Resolved) bool {
	return r.sendsAs(other) && r.Spec.ExternalProcessor.FailOpen == other.Spec.ExternalProcessor.FailOpen
}

// sendsAs reports whether two policies send the same messages to one processor.
func (r *Resolved) sendsAs(other *Resolved) bool {
	a, b := r.Spec.ExternalProcessor, other.Spec.ExternalProcessor
	return a.Request == b.Request && a.Response == b.Response &&
		r.Processor.Service == other.Processor.Service && r.Processor.Port == other.Processor.Port
}

// StatisticsName names the policy in Envoy's statistics.
func (r *Resolved) StatisticsName() string {
	return strings.ReplaceAll(r.Namespace+"_"+r.Name, ".", "_")
}

func (c *checker) processor(p *ExternalProcessor) {
	if p == nil {
		return
	}
	*c = append(*c, p.call().Validate("externalProcessor")...)
	c.processed("externalProcessor.request", p.Request)
	c.processed("externalProcessor.response", p.Response)
	if p.Request == SendNone && (p.Response == "" || p.Response == SendNone) {
		c.add("externalProcessor", "the processor would get nothing; set request or response to Headers or Body")
	}
}

func (c *checker) processed(field string, part Processed) {
	if !slices.Contains([]Processed{"", SendNone, SendHeaders, SendBody}, part) {
		c.add(field, "expected None, Headers or Body, found %.100q", part)
	}
}

// processing follows authorization, because a processor takes the place of a second check in the listener.
func (m *merger) processing(rule Rule) {
	// Without a route, a failure would also close the connections of TLSRoutes and TCPRoutes, which have no processor.
	isRoute := rule.Route != (traffic.Origin{})
	policies := m.with(SectionExternalProcessor)
	if len(policies) == 0 {
		return
	}
	failsClosed := func(p attached) bool { return !p.Spec.ExternalProcessor.FailOpen }
	m.Processor = policies[max(0, slices.IndexFunc(policies, failsClosed))].Resolved
	for _, p := range policies {
		switch own := p.Spec.ExternalProcessor; {
		case !isRoute:
		case !p.sendsAs(m.Processor):
			m.fail("two processors cover a rule, and only one may; remove %s, or exempt the rule from %s",
				p.ProcessorName(), m.Processor.ProcessorName())
		case len(m.Checks) >= MaxChecks:
			m.fail("a rule with %s can have only one external authorization; remove %s", p.ProcessorName(), m.Checks[1].CheckName())
		case p.Processor.Problem != "" && !own.FailOpen:
			m.fail("the server of %s cannot be used: %s", p.ProcessorName(), p.Processor.Problem)
		case own.Limit() != m.Processor.Spec.ExternalProcessor.Limit():
			m.note(p, "externalProcessor.timeout has no effect, because %s calls the same server", m.Processor.ProcessorName())
		}
	}
}
