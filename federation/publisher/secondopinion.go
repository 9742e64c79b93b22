package publisher

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/defaultcheckpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/source/probe"
)

// The replicas that do not own a cluster repeat a default check when the owner asks. They also connect to each endpoint once in advance.
// Otherwise their silence would not count when an endpoint dies together with the owner, as in the loss of a zone.

const (
	// askTimeout is short, because a withdrawal waits for the opinions.
	askTimeout = 500 * time.Millisecond
	proveEvery = 10 * time.Second
)

// opinion sums up the probes of the other replicas.
type opinion struct{ passes, hasReached bool }

// AskCluster returns the [Config.AskOthers] of a replica.
func AskCluster(x *exchange.Exchange) func(context.Context, *defaultcheckpb.RepeatRequest) []*defaultcheckpb.Opinion {
	return func(ctx context.Context, r *defaultcheckpb.RepeatRequest) (opinions []*defaultcheckpb.Opinion) {
		others := slices.DeleteFunc(x.Members.Siblings(), func(other catalog.Replica) bool { return other.Cluster != x.Members.Self.Cluster })
		repeat := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*defaultcheckpb.Opinion, error) {
			return defaultcheckpb.NewDefaultCheckClient(conn).Repeat(ctx, r)
		}
		for _, reply := range exchange.Ask(ctx, x, exchange.Replicas(others), askTimeout, repeat) {
			opinions = append(opinions, reply.Answer)
		}
		return opinions
	}
}

func (d *defaultChecker) askOthers(ctx context.Context, key probe.Key) (sum opinion) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, o := range d.AskOthers(ctx, &defaultcheckpb.RepeatRequest{Service: key.Set.Service.String(), Endpoint: key.Endpoint}) {
		sum.passes = sum.passes || o.GetPasses()
		sum.hasReached = sum.hasReached || o.GetHasReached()
	}
	return sum
}

// isOnlyReplica reports whether no other replica can give an opinion. Such a cluster cannot tell a failure from a rate limit that
// drops packets, or that applies to UDP.
func (d *defaultChecker) isOnlyReplica() bool {
	_, replicas := d.lease()
	return !slices.ContainsFunc(replicas, func(r catalog.Replica) bool { return r.Cluster == d.Self.Cluster && r.Name != d.Self.Name })
}

// Feature returns the service that the cluster's owner calls.
func (p *Publisher) Feature() feature.Feature {
	return feature.Feature{Register: func(r grpc.ServiceRegistrar) { defaultcheckpb.RegisterDefaultCheckServer(r, p.defaultChecks) }}
}

// Repeat implements [defaultcheckpb.DefaultCheckServer].
func (d *defaultChecker) Repeat(ctx context.Context, r *defaultcheckpb.RepeatRequest) (*defaultcheckpb.Opinion, error) {
	name, err := catalog.ParseServiceName(r.GetService())
	if err != nil {
		return nil, apierror.Invalid("%.300s", err)
	}
	b, exists := d.Catalog.Part(d.Self.Region, d.key(name))
	if !exists {
		return &defaultcheckpb.Opinion{}, nil
	}
	targets, _ := d.defaultTargets(&b)
	i := slices.IndexFunc(targets, func(t probe.Target) bool { return t.Endpoint == r.GetEndpoint() })
	if i < 0 {
		return &defaultcheckpb.Opinion{}, nil
	}
	quick := targets[i]
	quick.Check.Timeout = askTimeout * 3 / 5
	err = d.once(ctx, quick)
	return &defaultcheckpb.Opinion{Passes: err == nil, HasReached: d.stateOf(targets[i]).proof.Note(err)}, nil
}

// prove connects to the targets that this replica has not reached yet, unless it checks them anyway. It leaves a new one alone for a
// round, in which its server may still be starting. It also forgets the targets that are gone.
func (d *defaultChecker) prove(ctx context.Context) {
	var version catalog.Version
	var listed []catalog.Backend
	var unproven []probe.Target
	for wait.Poll(ctx, proveEvery) {
		if latest := d.Catalog.Version(d.Self.Region); latest != version {
			version = latest
			published := d.Published()
			if !slices.EqualFunc(published, listed, func(a, b catalog.Backend) bool { return a.Set == b.Set }) {
				listed = published
				unproven = d.relist(published)
			}
		}
		var due, still []probe.Target
		_, isOwner := d.ownership()
		for _, t := range unproven {
			s := d.stateOf(t)
			if s.proof.Holds() {
				continue
			}
			still = append(still, t)
			if s.isOld && !isOwner {
				due = append(due, t)
			}
			s.isOld = true
		}
		unproven = still
		for part := range slices.Chunk(due, defaultChecksPerSecond) {
			probe.Round(ctx, time.Second, part, func(ctx context.Context, t probe.Target) bool { return d.stateOf(t).proof.Note(d.once(ctx, t)) })
			if !wait.For(ctx, time.Second) {
				return
			}
		}
	}
}

// relist returns the targets of the published sets, and drops the states of all others.
func (d *defaultChecker) relist(published []catalog.Backend) (listed []probe.Target) {
	for _, b := range published {
		targets, _ := d.defaultTargets(&b)
		listed = append(listed, targets...)
	}
	d.statesMu.Lock()
	defer d.statesMu.Unlock()
	kept := make(map[probe.Target]*defaultState, len(listed))
	for _, t := range listed {
		if s := d.states[t]; s != nil {
			kept[t] = s
		}
	}
	d.states = kept
	return listed
}
