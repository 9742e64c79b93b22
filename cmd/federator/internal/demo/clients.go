package demo

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

const dnsQueryInterval = 100 * time.Millisecond

// runDNSClients queries every replica for the demo services until ctx ends. A drill needs such queries for its report.
func (l *Lab) runDNSClients(ctx context.Context) {
	var clients sync.WaitGroup
	for _, r := range l.Replicas {
		for _, service := range []string{"checkout", "catalog"} {
			clients.Go(func() {
				for {
					if l.serves(r.Name) {
						_, _ = lookupA(ctx, r.DNS, dnsName(service, l)) // the result is not needed: the replica records it for the report
					}
					if !wait.For(ctx, dnsQueryInterval) {
						return
					}
				}
			})
		}
	}
	clients.Wait()
}
