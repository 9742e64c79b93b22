package leases

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/source/setmerge"
)

const (
	// LossKind is that of the record of the services that have lost their last endpoint in a cluster.
	LossKind catalog.ObjectKind = "lostservices"
	// maxLosses and maxLossReason keep that record within [catalog.MaxSpec], even if JSON escapes every byte of a reason.
	maxLosses, maxLossReason = 80, 80
	// A loss is forgotten after forgetLossAfter. A program that keeps crashing renews it after renewLossAfter.
	forgetLossAfter, renewLossAfter = 24 * time.Hour, 10 * time.Minute
	recordEvery                     = time.Second
)

// Loss says that the last endpoint of a service in a cluster has gone without a clean stop.
type Loss struct {
	Service catalog.ServiceName `json:"service"`
	At      time.Time           `json:"at"`
	Machine netip.Addr          `json:"machine"`
	// Crash says how the program ended. It is empty if the machine stopped renewing its lease.
	Crash string `json:"crash,omitempty"`
}

// hasEndpoints reports whether a service has a lease, or endpoints from another source.
func (t *table) hasEndpoints(name catalog.ServiceName) bool {
	if s := t.services[name]; s != nil && s.size > 0 {
		return true
	}
	b, exists := t.published(name)
	isDeclared := func(e catalog.Endpoint) bool { return setmerge.SourceOf(b.Set, &e) != setmerge.Machine }
	return exists && slices.ContainsFunc(b.Set.Endpoints, isDeclared)
}

// noteLoss remembers a loss, unless the service still has endpoints.
func (t *table) noteLoss(l Loss) {
	earlier, repeated := t.losses[l.Service]
	if t.hasEndpoints(l.Service) || repeated && l.At.Sub(earlier.At) < renewLossAfter {
		return
	}
	l.At = l.At.UTC().Truncate(time.Second)
	t.losses[l.Service] = l
	if len(t.losses) > maxLosses {
		delete(t.losses, t.sortedLosses()[0].Service)
	}
}

// sortedLosses returns the oldest first.
func (t *table) sortedLosses() []Loss {
	return slices.SortedFunc(maps.Values(t.losses), func(a, b Loss) int { return cmp.Or(a.At.Compare(b.At), a.Service.Compare(b.Service)) })
}

// currentLosses forgets those that are over, and returns the others.
func (t *table) currentLosses(now time.Time) []Loss {
	maps.DeleteFunc(t.losses, func(name catalog.ServiceName, l Loss) bool {
		return now.Sub(l.At) >= forgetLossAfter || t.hasEndpoints(name)
	})
	return t.sortedLosses()
}

// noteFailures takes those of a client's update, for the services that its token allows.
func (t *table) noteFailures(c *client, failures []lease.Failure, now time.Time) {
	earlier := c.waiting
	c.waiting = nil
	for _, f := range failures {
		switch {
		case f.NotAllowed, c.grant.AllowsService(f.Service) != nil:
		case f.Registered: // see [table.checkErrors]
		case f.Crashed:
			t.noteLoss(Loss{Service: f.Service, At: now, Machine: c.from, Crash: brief.Clip(cmp.Or(f.Reason, "unknown"), maxLossReason, "")})
		default:
			w := Waiting{Service: f.Service, Machine: c.from, Reason: f.Reason, Since: now}
			if i := slices.IndexFunc(earlier, func(e Waiting) bool { return e.Service == f.Service }); i >= 0 {
				w.Since = earlier[i].Since
			}
			c.waiting = append(c.waiting, w)
		}
	}
}

// failingProbes is the error of an endpoint that the replica's own probes have withdrawn. If its lease is held, it stays for an hour or
// more without becoming a [Loss], so only this text says what has happened.
const failingProbes = "it accepts no connections, and its lease is not renewed: " +
	"the machine has died, is cut off, or the process that registers it was killed"

// checkErrors returns why registered endpoints fail, as their machines or the probes say.
func (t *table) checkErrors() map[catalog.SetKey]string {
	all := map[catalog.SetKey]string{}
	for c := range t.clients {
		for _, f := range c.update.Failures {
			if i := slices.IndexFunc(c.leases(), func(e *entry) bool { return e.Service == f.Service }); f.Registered && i >= 0 {
				all[catalog.SetKey{Cluster: t.cluster, Service: f.Service}] = fmt.Sprintf("%s: %q", c.leases()[i].endpoint, f.Reason)
			}
		}
	}
	for name, s := range t.services {
		var failing []netip.AddrPort
		for _, e := range s.entries {
			if e.isFailing() && !e.ended {
				failing = append(failing, e.endpoint)
			}
		}
		if len(failing) > 0 {
			first := slices.MinFunc(failing, netip.AddrPort.Compare)
			all[catalog.SetKey{Cluster: t.cluster, Service: name}] = fmt.Sprintf("%s: %q", first, failingProbes)
		}
	}
	return all
}

// CheckErrorsOf returns why the checks of a service's registered endpoints fail, by their IDs.
func (k *Keeper) CheckErrorsOf(name catalog.ServiceName) map[string]string {
	errors := map[string]string{}
	k.change(func(time.Time) {
		if k.table == nil || k.table.services[name] == nil {
			return
		}
		for _, e := range k.table.services[name].entries {
			if e.isFailing() {
				errors[e.endpoint.String()] = failingProbes
			} else if e.client != nil {
				for _, f := range e.client.update.Failures {
					if f.Service == name && f.Registered {
						errors[e.endpoint.String()] = f.Reason
					}
				}
			}
		}
	})
	return errors
}

// recordLosses takes over the losses of an earlier owner, and keeps the cluster's record current until ctx ends.
func (k *Keeper) recordLosses(ctx context.Context, t *table) {
	if k.Raft == nil {
		return
	}
	key := catalog.ObjectKey{Kind: LossKind, Name: k.Self.Cluster}
	stored := feature.ReadRecord[Loss](k.Raft, key)
	k.change(func(time.Time) {
		for _, l := range stored {
			t.noteLoss(l)
		}
	})
	failures := feature.ErrorLog{Log: k.Log, Message: "could not record which services have lost their last endpoint; trying again"}
	for wait.Poll(ctx, recordEvery) {
		var losses []Loss
		k.change(func(now time.Time) { losses = t.currentLosses(now) })
		failures.Note(ctx, feature.WriteRecord(ctx, k.Raft, key, losses))
	}
}
