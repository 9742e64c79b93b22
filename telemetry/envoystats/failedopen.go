package envoystats

import (
	"slices"
	"strings"

	"github.com/federator/federator/xds/ir"
)

// readFailedOpen reads the counter of the requests that a gateway has passed on without their processor. It accepts only the
// policies of the sender's own Gateway.
func (m *reading) readFailedOpen(name string, counter *metric) bool {
	name, isCounter := strings.CutSuffix(name, ir.FailedOpenSuffix)
	_, policy, _ := strings.Cut(name, ir.ProcessorInfix)
	n, isValid := counter.number(sumField, maxCount)
	if !isCounter || !isValid || m.gateway == nil {
		return false
	}
	for e := range m.gateway.EdgePolicies {
		if p := e.Processor; p != nil && p.StatisticsName() == policy {
			if n > 0 && !slices.Contains(m.FailedOpen, p.ProcessorName()) {
				m.FailedOpen = append(m.FailedOpen, p.ProcessorName())
			}
			return true
		}
	}
	return false
}
