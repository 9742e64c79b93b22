package kindspb

import (
	"fmt"
	"strings"
)

// Describe returns the call as one line.
func (c *RefusedCall) Describe() string {
	service := c.GetService()
	for suffix, noun := range map[string]string{"(local)": "the local Service ", "(external)": "the external service "} {
		if strings.Contains(service, suffix) {
			service = noun + strings.Replace(service, suffix, "", 1)
		}
	}
	if c.GetCluster() != "" {
		service += " in cluster " + c.GetCluster()
	}
	rate := fmt.Sprintf("%.2f %s/s", c.GetPerSecond(), c.GetUnit())
	if c.GetPerSecond() < 0.005 {
		rate = fmt.Sprintf("under 0.01 %s/s", c.GetUnit())
	}
	line := fmt.Sprintf("%s in region %s to %s, %s: %s", c.GetCaller(), c.GetRegion(), service, rate, c.GetReason())
	if c.GetCondition() != "" {
		line += " (" + c.GetCondition() + ")"
	}
	return line
}

// Obstacles returns a line for each call that is certainly refused, and the problems.
func (p *Preview) Obstacles() (lines []string) {
	for _, c := range p.GetCalls() {
		if c.GetCondition() == "" {
			lines = append(lines, c.Describe())
		}
	}
	return append(lines, p.GetProblems()...)
}
