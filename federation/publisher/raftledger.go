package publisher

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/source"
)

// These limits keep each Raft command small. All but maxFold apply to PutSets.
const (
	maxSetsAtOnce      = 500
	maxEndpointsAtOnce = 5000
	maxDeletesAtOnce   = 5000
	// maxPropertiesAtOnce is in bytes. JSON encoding can multiply that by six.
	maxPropertiesAtOnce = 256 << 10
	// maxFold limits the changes of one FoldHealth command.
	maxFold = 5000
)

// raftLedger implements [Ledger] with the region's Raft log.
type raftLedger struct {
	owner string // the name of this replica
	write func(context.Context, state.Command) error
}

// NewRaftLedger returns the ledger of the named replica, which proposes its commands through write.
func NewRaftLedger(owner string, write func(context.Context, state.Command) error) Ledger {
	return raftLedger{owner, write}
}

// PutSets implements [Ledger]. A large change is written in several commands, each of which is atomic.
func (ledger raftLedger) PutSets(ctx context.Context, cluster, origin string, tenure uint64, c source.Changes) error {
	for _, cmd := range commandsFor(cluster, origin, tenure, c) {
		if err := ledger.write(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// ReplaceSets implements [Ledger]. Unlike PutSets, it may overwrite the sets of another source (origin).
func (ledger raftLedger) ReplaceSets(ctx context.Context, cluster, origin string, tenure uint64, c source.Changes) error {
	for _, cmd := range commandsFor(cluster, origin, tenure, c) {
		cmd.Replaces = true
		if err := ledger.write(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// commandsFor divides a change into commands of bounded size.
func commandsFor(cluster, origin string, tenure uint64, c source.Changes) []*state.PutSets {
	var commands []*state.PutSets
	addCommand := func() *state.PutSets {
		commands = append(commands, &state.PutSets{Cluster: cluster, Source: origin, Tenure: tenure})
		return commands[len(commands)-1]
	}
	for keys := range slices.Chunk(c.Deletes, maxDeletesAtOnce) {
		cmd := addCommand()
		for _, key := range keys {
			cmd.Deletes = append(cmd.Deletes, key.Service)
		}
	}
	var cmd *state.PutSets
	endpoints, properties := 0, 0
	for i, set := range c.Upserts {
		full := cmd == nil || len(cmd.Upserts) >= maxSetsAtOnce || endpoints+len(set.Endpoints) > maxEndpointsAtOnce
		if full || properties+set.Properties.Bytes() > maxPropertiesAtOnce {
			cmd = addCommand()
			endpoints, properties = 0, 0
		}
		cmd.Upserts = c.Upserts[i-len(cmd.Upserts) : i+1 : i+1] // appends set without copying
		endpoints += len(set.Endpoints)
		properties += set.Properties.Bytes()
	}
	return commands
}

// FoldHealth implements [Ledger]. It commits gossiped health changes, which must be sorted by version, up to maxFold in a command.
//
// Each command declares a version up to which all changes are committed, and the last command declares upTo. upTo.Tenure is this
// replica's tenure as the owner of the cluster's health. The first changes may have the tenures of earlier owners.
func (ledger raftLedger) FoldHealth(ctx context.Context, cluster string, upTo catalog.HealthVersion, changes []catalog.HealthChange) error {
	for len(changes) > maxFold {
		part := changes[:maxFold]
		changes = changes[maxFold:]
		partUpTo := part[len(part)-1].Version
		if partUpTo.Tenure != upTo.Tenure || partUpTo.Epoch != upTo.Epoch {
			// This part is from an earlier owner, and a command that declared that owner's tenure would be rejected as stale.
			// Seq 0 of this replica's tenure sorts after all changes of earlier owners, and before this replica's first change.
			partUpTo = catalog.HealthVersion{Epoch: upTo.Epoch, Tenure: upTo.Tenure, Seq: 0}
		}
		if err := ledger.fold(ctx, cluster, partUpTo, part); err != nil {
			return err
		}
	}
	return ledger.fold(ctx, cluster, upTo, changes)
}

func (ledger raftLedger) fold(ctx context.Context, cluster string, upTo catalog.HealthVersion, changes []catalog.HealthChange) error {
	return ledger.write(ctx, &state.FoldHealth{Cluster: cluster, Owner: ledger.owner, UpTo: upTo, Changes: changes})
}

// DescribeCluster implements [Ledger].
func (ledger raftLedger) DescribeCluster(ctx context.Context, cluster string, tenure uint64, prefixes []catalog.ClientPrefix,
	sourceError string, since time.Time) error {
	if err := ledger.write(ctx, &state.SetClusterStatus{Cluster: cluster, Tenure: tenure, SourceError: sourceError, Since: since}); err != nil {
		return err
	}
	return ledger.write(ctx, &state.AnnouncePrefixes{Cluster: cluster, Prefixes: prefixes})
}

// Audit implements [Ledger].
func (ledger raftLedger) Audit(ctx context.Context, action, cluster, detail string) error {
	return ledger.write(ctx, &state.Audit{Action: action, Target: cluster, Detail: detail})
}
