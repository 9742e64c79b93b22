package testrequests

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
)

// standbyRequests is how many requests must all fail before a standby counts as broken.
const standbyRequests = 3

// TryStandby sends a service's test request to the endpoints that the region's clients would get under the given conditions. It
// returns why all requests have failed. It returns "" if one has succeeded, or if none could be sent.
func (s *Sender) TryStandby(ctx context.Context, service *catalog.Service, c *catalog.Conditions) string {
	policy, _ := c.Policy(service.Name)
	if policy.TestRequest == nil {
		return ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failures := make([]string, standbyRequests)
	var sending sync.WaitGroup
	for i := range failures {
		address, place, err := chooseEndpoint(service, c, uint16(policy.TestRequest.Port))
		if err != nil {
			break
		}
		sending.Go(func() {
			if err := send(ctx, address, service.Name, policy.TestRequest); err == nil || interfaces.IsLocalError(err) {
				cancel()
			} else if ctx.Err() == nil {
				failures[i] = fmt.Sprintf("the test request to its standby %s in %s fails: %s", address, place.Region, describe(err))
			}
		})
		if i+1 < len(failures) && !wait.For(ctx, interval) {
			break
		}
	}
	sending.Wait()
	if slices.Contains(failures, "") {
		return ""
	}
	return failures[0]
}
