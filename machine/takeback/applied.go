package takeback

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/source/hostnames"
)

const (
	// askFor is how long a restored region asks for newer copies, and how long the other regions keep them.
	askFor   = 7 * brief.Day
	askEvery = 2 * time.Second
	// batchSets and batchBytes limit one Raft command.
	batchSets, batchBytes = 500, 1 << 20
)

// Applied takes back the services that operators applied or deleted after the state to which the region went back.
//
// A region's stream has one writer, so the copy with the highest version is the truth, also about deletions. The merge has three
// sides: a service takes the value of a later copy only while it is still as in the backup, or as the previous merge left it.
// Anything else is an operator's write since the restore, and stays.
//
// Only the replica that led the region into its new epoch knows the backup. If it is lost, or gives up, [Superseded] reports that.
type Applied struct {
	authority *registry.Registry
	region    *consensus.Region
	members   *membership.Members
	path      string
	startPath string
	log       *slog.Logger

	// starts are the states from which this process may have started, the most exact first. [Applied.Lead] chooses one.
	starts      []*appliedCopy
	start       *mergeBase
	chooseStart sync.Once
	started     time.Time

	merging wait.Mutex // guards base, also during calls and writes
	base    *mergeBase

	mu sync.Mutex
	// since and notTaken repeat those of base for check. since is zero if there is nothing to take back.
	since    time.Time
	notTaken []string
	// settled has the replicas that have nothing more to give, as REGION/NAME, and the names of their regions.
	settled map[string]bool
}

// appliedCopy has the clusters and the applied services of a region at one version.
type appliedCopy struct {
	Version  catalog.Version        `json:"version"`
	Clusters []string               `json:"clusters"`
	Sets     []*catalog.EndpointSet `json:"sets"`
}

func (c *appliedCopy) add(r *catalog.Record) bool {
	if r.Cluster != nil {
		c.Clusters = append(c.Clusters, r.Cluster.Name)
	} else if r.Set != nil && r.Set.Source == catalog.SourceAPI {
		c.Sets = append(c.Sets, r.Set)
	}
	return true
}

func copyOf(s catalog.Snapshot) *appliedCopy {
	c := &appliedCopy{Version: s.Version}
	for i := range s.Records {
		c.add(&s.Records[i])
	}
	return c
}

// copyIn is like [copyOf] for a region that does not change meanwhile. It is cheaper than a snapshot, which is sorted.
func copyIn(view *catalog.Catalog, region string) *appliedCopy {
	c := &appliedCopy{Version: view.Version(region)}
	view.Records(region, catalog.RecordCluster, c.add)
	view.Records(region, catalog.RecordSet, c.add)
	return c
}

func (c *appliedCopy) digests() map[string]string {
	all := make(map[string]string, len(c.Sets))
	for _, set := range c.Sets {
		all[set.SetKey.String()] = digest(set)
	}
	return all
}

// mergeBase is the backup, with what has been merged into it. It is stored, because the merge can last for days.
type mergeBase struct {
	// Started is when the region started from the backup, and Since when it began to ask.
	Started time.Time `json:"started"`
	Since   time.Time `json:"since"`
	// Epoch is the one that the region was about to leave.
	Epoch    uint64            `json:"epoch"`
	Version  catalog.Version   `json:"version"`
	Clusters []string          `json:"clusters"`
	Digests  map[string]string `json:"digests"` // by the key of the set
	// written is the version of the last copy whose services were stored. It is above Version while a cluster cannot be claimed.
	written catalog.Version
	// NotTaken are the services whose change in the last merged copy was left out.
	NotTaken []string `json:"notTaken,omitempty"`
}

// NewApplied must be called when Raft and the cached catalog are open, and before the replica accepts writes.
func NewApplied(authority *registry.Registry, dir datadir.Dir) *Applied {
	region, members, log := authority.Region, authority.Members, authority.Log
	a := &Applied{
		authority: authority, region: region, members: members, path: dir.MergeBaseFile(), log: log,
		startPath: dir.StartFile(), started: time.Now(), settled: map[string]bool{},
	}
	// A restore or a recovery leaves its result in a snapshot. A directory from a copy has no such mark, and its Raft log is not
	// replayed yet. Its cache lacks at most the last moment, whose writes then count as made since the restore.
	if region.About().NeedsEpoch {
		a.starts = append(a.starts, copyOf(region.Own()))
	}
	a.starts = append(a.starts, copyIn(members.Catalog, members.Self.Region))
	if load(a.path, &a.base, log) && a.base != nil {
		a.since, a.notTaken = a.base.Since, a.base.NotTaken
	}
	return a
}

// Lead notes the state from which this process started. Call it when the replica becomes the leader, before its tasks write.
//
// A region's only replica stores that state. If it has been cut off since an earlier start, that one may have been from a copy, and counts.
func (a *Applied) Lead(wasCutOff bool) {
	a.chooseStart.Do(func() {
		var now catalog.Version
		a.region.Read(func(s *state.State) { now = s.Version() })
		for _, c := range a.starts {
			if a.start == nil && c.Version.Epoch == now.Epoch && c.Version.Seq <= now.Seq {
				a.start = a.baseOf(c)
			}
		}
		a.starts = nil
		var earlier mergeBase
		switch {
		case wasCutOff && load(a.startPath, &earlier, a.log) && earlier.Version.Epoch == now.Epoch:
			a.start = &earlier
		case a.start != nil && len(a.region.Replicas()) == 1 && len(a.members.Others()) > 0:
			if err := datadir.WriteJSON(a.startPath, a.start); err != nil {
				a.log.Warn("could not store the state at the start", "error", err)
			}
		}
	})
}

func (a *Applied) baseOf(start *appliedCopy) *mergeBase {
	return &mergeBase{Started: a.started, Version: start.Version, Clusters: start.Clusters, Digests: start.digests()}
}

// begin records the backup, unless that was done before a restart. The leader calls it while the region waits for its new epoch.
func (a *Applied) begin() error {
	a.merging.Lock()
	defer a.merging.Unlock()
	epoch := a.region.About().Epoch
	if a.base != nil && a.base.Epoch == epoch {
		return nil
	}
	// A process that needs a second epoch has met a region that knows a higher one, and still has the same backup.
	if isSecond := a.base != nil && a.start != nil && a.start.Version.Epoch != epoch; !isSecond {
		if a.start == nil { // this replica has joined since the restore, or has no cache
			a.base = a.baseOf(copyOf(a.region.Own()))
		} else {
			a.base = new(*a.start)
			a.base.Digests = maps.Clone(a.start.Digests)
		}
	}
	a.base.Since, a.base.Epoch = time.Now(), epoch
	a.mu.Lock()
	clear(a.settled)
	a.mu.Unlock()
	return a.save()
}

func (a *Applied) save() error {
	a.mu.Lock()
	a.since, a.notTaken = a.base.Since, a.base.NotTaken
	a.mu.Unlock()
	return datadir.WriteJSON(a.path, a.base)
}

// unsettled returns the replicas of other regions that may still have a newer copy. Each one counts, because one that was down when
// the region failed has an older copy than the others of its region.
func (a *Applied) unsettled() (replicas []catalog.Replica) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.since) > askFor {
		return nil
	}
	return slices.DeleteFunc(a.members.All(), func(r catalog.Replica) bool {
		return r.Region == a.members.Self.Region || a.settled[r.Region+"/"+r.Name]
	})
}

// Awaited returns the trusted regions that may still know of newer services and clusters, because none of their replicas has answered.
func (a *Applied) Awaited() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.since) > askFor {
		return nil
	}
	return slices.DeleteFunc(a.members.Others(), func(region string) bool { return a.settled[region] || !a.members.Catalog.Trusts(region) })
}

// Run asks the other regions after the new epoch has begun, until ctx ends.
func (a *Applied) Run(ctx context.Context) error {
	for wait.Poll(ctx, askEvery) {
		if replicas := a.unsettled(); len(replicas) > 0 && a.region.IsCurrent() {
			if about := a.region.About(); !about.NeedsEpoch {
				a.ask(ctx, replicas, about.Epoch)
			}
		}
	}
	return nil
}

// ask merges the copies of some replicas. epoch is the region's new one, or 0.
func (a *Applied) ask(ctx context.Context, replicas []catalog.Replica, epoch uint64) {
	var asking sync.WaitGroup
	for _, r := range replicas {
		asking.Go(func() {
			settled, err := a.askOne(ctx, r, epoch)
			if err != nil {
				a.log.Debug("could not take back the applied services", "peer", r.Region, "replica", r.Name, "error", err)
			}
			a.mu.Lock()
			defer a.mu.Unlock()
			if settled && epoch != 0 {
				a.settled[r.Region+"/"+r.Name], a.settled[r.Region] = true, true
			}
		})
	}
	asking.Wait()
}

// askOne merges the copy of one replica, if it is the newest so far. The next call then tells the replica that it may drop the copy.
func (a *Applied) askOne(ctx context.Context, r catalog.Replica, epoch uint64) (settled bool, _ error) {
	conn, err := a.authority.Peers.Client(r)
	if err != nil {
		return false, err
	}
	a.merging.Lock()
	request := &regionpb.ListAppliedRequest{Merged: replication.VersionToPB(a.base.Version), Epoch: epoch}
	a.merging.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(answerWithin, cancel)
	defer watchdog.Stop()
	stream, err := regionpb.NewCopiesClient(conn).ListApplied(ctx, request)
	if err != nil {
		return false, err
	}
	first, err := stream.Recv()
	watchdog.Stop()
	if err != nil { // release 0.8 refuses the call, and so is never taken to have an empty copy
		return errors.Is(err, io.EOF), err
	}
	a.merging.Lock() // only now, so that the unresponsive replicas are awaited together, and a copy is transferred only once
	defer a.merging.Unlock()
	copied := &appliedCopy{Version: replication.VersionFromPB(first.GetVersion())}
	isNewest := copied.Version.Compare(a.base.Version) > 0 && copied.Version.Compare(a.base.written) >= 0
	if !isNewest || epoch != 0 && copied.Version.Epoch >= epoch {
		return false, nil
	}
	if !a.members.Catalog.Trusts(r.Region) { // it could make this region publish any address, so it is left to report its copy
		return false, nil
	}
	for size := 0; size <= maxEndpoints; {
		watchdog.Reset(fetchWithin)
		next, err := stream.Recv()
		watchdog.Stop()
		if errors.Is(err, io.EOF) {
			return false, a.merge(ctx, copied, r.Region)
		}
		if err != nil {
			return false, err
		}
		record, err := replication.RecordFromPB(next.GetRecord())
		if err != nil {
			return false, err
		}
		copied.add(&record)
		size += max(1, len(next.GetRecord().GetSet().GetEndpoints()))
	}
	return false, fmt.Errorf("expected at most %d endpoints", maxEndpoints)
}

// merge writes the changes of a newer copy. After an error it can be repeated, because the base follows each write.
func (a *Applied) merge(ctx context.Context, copied *appliedCopy, holder string) (err error) {
	defer func() { err = errors.Join(err, a.save()) }()
	if err := a.region.CatchUp(ctx); err != nil {
		return err
	}
	joined := slices.DeleteFunc(copied.Clusters, func(name string) bool { return slices.Contains(a.base.Clusters, name) })
	for _, cluster := range joined {
		if err := a.region.Write(ctx, &state.AddCluster{Cluster: cluster}); err != nil {
			return err
		}
	}
	wanted := map[catalog.SetKey]*catalog.EndpointSet{} // nil for a deletion
	for _, set := range slices.Concat(copyOf(a.region.Own()).Sets, copied.Sets) {
		wanted[set.SetKey] = nil
	}
	for _, set := range copied.Sets {
		wanted[set.SetKey] = set
	}
	keys := slices.SortedFunc(maps.Keys(wanted), func(x, y catalog.SetKey) int {
		return cmp.Or(strings.Compare(x.Cluster, y.Cluster), x.Service.Compare(y.Service))
	})
	// The history also shows the writes that left a service as it was in the base, such as a creation and then a deletion.
	var written map[catalog.SetKey]bool
	a.region.Read(func(s *state.State) { written = s.ServicesChangedSince(a.base.Started) })
	var taken, notTaken []string
	for len(keys) > 0 {
		batch := &state.PutSets{Cluster: keys[0].Cluster, Source: catalog.SourceAPI}
		digests := map[string]string{}
		for size := 0; len(keys) > 0 && keys[0].Cluster == batch.Cluster && len(digests) < batchSets && size < batchBytes; keys = keys[1:] {
			key, name, want := keys[0], keys[0].String(), digest(wanted[keys[0]])
			stored, changed := a.stored(key)
			switch {
			case want == a.base.Digests[name], want == digest(stored):
				continue
			case changed || written[key]:
				notTaken = append(notTaken, name)
				continue
			case want == "":
				batch.Deletes = append(batch.Deletes, key.Service)
			default:
				set := withHosts(wanted[key], stored)
				encoded, _ := json.Marshal(set) // Write reports an error
				size += len(encoded)
				batch.Upserts = append(batch.Upserts, *set)
			}
			digests[name] = want
			taken = append(taken, name)
		}
		if len(digests) > 0 {
			if err := a.region.Write(ctx, batch); err != nil {
				return err
			}
			maps.Copy(a.base.Digests, digests)
		}
	}
	if len(taken) > 0 {
		a.log.Info("took the applied services from another region's copy", "peer", holder, "services", len(taken))
		detail := brief.Prefix("from region "+holder+": "+brief.List(taken, maxNamed), 1000)
		if err := a.region.Write(ctx, &state.Audit{Action: "take-back", Target: "applied services", Detail: detail}); err != nil {
			return err
		}
	}
	a.base.written = copied.Version
	// A restored registry lacks these clusters too. This comes last, because it needs the authority region.
	for _, cluster := range joined {
		if err := a.authority.ClaimCluster(ctx, cluster); err != nil {
			return err
		}
		a.base.Clusters = append(a.base.Clusters, cluster)
	}
	a.base.Version, a.base.NotTaken = copied.Version, notTaken
	return nil
}

// stored returns the region's set, or nil, and whether the service or its cluster has changed here since the base.
func (a *Applied) stored(key catalog.SetKey) (set *catalog.EndpointSet, changed bool) {
	a.region.Read(func(s *state.State) {
		set, changed = s.Set(key), s.Cluster(key.Cluster) == nil
	})
	return set, changed || digest(set) != a.base.Digests[key.String()]
}

// digest identifies what an operator wrote, as far as other regions know it. It is empty for nil.
func digest(set *catalog.EndpointSet) string {
	if set == nil {
		return ""
	}
	spec, _ := json.Marshal(kinds.ServiceOf(withHosts(set, nil))) // a spec always encodes
	sum := sha256.Sum256(append(spec, set.Source...))
	return base64.RawStdEncoding.EncodeToString(sum[:12])
}

// withHosts returns a set with the host names from which its endpoints have their addresses, because Hosts are not sent to other
// regions. A name without any address leaves no trace in a copy, so it also keeps those of stored, which may be nil.
func withHosts(set, stored *catalog.EndpointSet) *catalog.EndpointSet {
	hosts := map[string]catalog.Endpoint{}
	if stored != nil {
		for _, host := range stored.Hosts {
			if name, _ := hostnames.Split(host.ID); len(hostnames.Addresses(stored, name)) == 0 {
				hosts[host.ID] = host
			}
		}
	}
	for _, e := range set.Endpoints {
		if hostnames.NameOf(&e) != "" {
			_, id, _ := strings.Cut(e.ID, "@")
			e.ID, e.Address, e.Slot = id, netip.Addr{}, 0
			hosts[id] = e
		}
	}
	out := *set
	out.Hosts = slices.SortedFunc(maps.Values(hosts), func(x, y catalog.Endpoint) int { return strings.Compare(x.ID, y.ID) })
	return &out
}

// load reads a JSON file that may be missing. A replica must start without it, so damage is only logged.
func load(path string, into any, log *slog.Logger) bool {
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, into)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignoring a file that helps a restored region take back its applied services", "path", path, "error", err)
	}
	return err == nil
}
