package lease

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// maxReason limits the reason of a failure, in bytes.
const maxReason = 300

// Failure says why a service of the machine has no healthy endpoint. Release 0.4 ignores it.
type Failure struct {
	Service catalog.ServiceName `json:"service"`
	Reason  string              `json:"reason"`
	// Crashed is true if the program has ended, and Registered if its checks have passed before. Otherwise they never have.
	Crashed    bool `json:"crashed,omitempty"`
	Registered bool `json:"registered,omitempty"`
	// NotAllowed is true if the machine gives up, because its token does not allow the endpoint.
	NotAllowed bool `json:"notAllowed,omitempty"`
	// Refused is true if the program refuses the connections of its check.
	Refused bool `json:"refused,omitempty"`
}

// ValidateFailures checks those of one update.
func ValidateFailures(failures []Failure) error {
	if len(failures) > MaxRegistrations {
		return fmt.Errorf("expected at most %d failures, found %d", MaxRegistrations, len(failures))
	}
	for _, f := range failures {
		if len(f.Reason) > maxReason {
			return fmt.Errorf("expected a reason of at most %d bytes, found %d", maxReason, len(f.Reason))
		}
		if err := f.Service.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// SetFailures replaces the failures that the replicas know. It does not block.
func (c *Client) SetFailures(failures []Failure) {
	failures = slices.Clone(failures[:min(len(failures), MaxRegistrations)])
	for i := range failures {
		failures[i].Reason = brief.Clip(failures[i].Reason, maxReason, "")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(failures, c.update.Failures) {
		next := c.update
		next.Failures = failures
		c.replace(next)
	}
}
