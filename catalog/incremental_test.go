package catalog

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/persistent"
)

// randomWriter makes random changes to the catalog of region west, which is also the authority.
type randomWriter struct {
	*rand.Rand
	c        *Catalog
	now      time.Time
	sequence uint64
	// records and versions are what each region publishes.
	records  map[string]map[RecordKey]Record
	versions map[string]Version
}

var (
	randomRegions  = []string{"west", "east", "south"}
	randomClusters = []string{"w1", "w2", "e1", "s1"}
	randomServices = []ServiceName{checkout, canaryName, {"other", "api"}}
)

func oneOf[T any](w *randomWriter, values ...T) T { return values[w.IntN(len(values))] }

func (w *randomWriter) setKey() SetKey {
	return SetKey{oneOf(w, randomClusters...), oneOf(w, randomServices...)}
}

func (w *randomWriter) health() map[string]Health {
	return map[string]Health{oneOf(w, "a", "b"): oneOf(w, Healthy, Unhealthy, Draining)}
}

func (w *randomWriter) record(region string) Record {
	w.sequence++
	switch k := w.setKey(); w.IntN(9) {
	case 0:
		return Record{Health: &HealthTable{SetKey: k, Health: w.health()}}
	case 1:
		return Record{
			Cluster: &Cluster{
				Name:        k.Cluster,
				SourceError: oneOf(w, "", "", "unreadable"),
				Confirmed:   HealthVersion{Epoch: 1, Tenure: 1, Seq: w.Uint64N(w.sequence)},
			},
		}
	case 2:
		clusters := []string{k.Cluster, oneOf(w, randomClusters...)}
		return Record{
			Region: &Region{Name: oneOf(w, randomRegions...), Epoch: 1 + w.Uint64N(2), Clusters: clusters, Removed: w.IntN(4) == 0},
		}
	case 3, 4, 5:
		r := w.object(k)
		r.Object.Version = ObjectVersion{Generation: w.sequence, Region: oneOf(w, region, region, "south")}
		r.Object.Deleted = w.IntN(4) == 0
		return r
	default:
		s := set(k.Cluster, oneOf(w, []string{"a"}, []string{"a", "b"})...)
		s.Service, s.Unexported, s.Ports[0].Number, s.Endpoints[0].Zone = k.Service, w.IntN(6) == 0, oneOf[uint16](w, 80, 80, 81), oneOf(w, "x", "y")
		return Record{Set: s}
	}
}

func (w *randomWriter) object(k SetKey) Record {
	name, policy := k.Service.String(), Policy{OverprovisioningPercent: 100 + uint32(w.sequence)}
	defaults := Policy{RegionOrder: []string{oneOf(w, randomRegions...)}, SpreadWithin: oneOf(w, nil, new(Duration(time.Second)))}
	policy.Inherit = oneOf(w, nil, new(true))
	policy.SingleWriter = w.IntN(4) == 0
	policy.SpreadWithin = oneOf(w, nil, new(Duration(time.Millisecond)))
	return oneOf(w,
		jsonRecord(string(KindPolicy), name, policy),
		jsonRecord(string(KindPolicy), DefaultPolicy, defaults),
		jsonRecord(string(KindClusterPolicy), k.String(), ClusterPolicy{Service: k.Service.Name, Policy: policy}),
		jsonRecord(string(KindClusterPolicy), k.String(), ClusterPolicy{Service: oneOf(w, randomServices...).Name, Policy: policy}),
		jsonRecord(string(KindAccessPolicy), name, access.Policy{DefaultDeny: true}),
		jsonRecord(string(KindMTLS), name, MTLS{Ports: []uint16{oneOf[uint16](w, 80, 81)}}),
		jsonRecord(string(KindOperator), "admin", Operator{}),
		jsonRecord(string(KindEvacuation), "east", RegionEvacuation{Region: "east", Started: w.now, Duration: Duration(time.Minute)}),
		clusterMTLSRecord(k.Cluster, access.StoredMTLS{Required: true}),
		ruleObject("rule", 1, "west", []string{name}, []string{k.Cluster}),
		routeRecord(oneOf(w, "", k.Cluster), checkout, canaryName),
	)
}

// publish changes some records of a region, and delivers them as a delta or in a snapshot.
func (w *randomWriter) publish(t *testing.T, region string) {
	records, d := w.records[region], Delta{Region: region, Version: w.versions[region]}
	d.Version.Seq++
	if keys := slices.Sorted(maps.Keys(records)); len(keys) > 0 && w.IntN(2) == 0 {
		d.Deletes = []RecordKey{oneOf(w, keys...)}
		delete(records, d.Deletes[0])
	}
	for range w.IntN(4) {
		r := w.record(region)
		d.Upserts, records[r.Key()] = append(d.Upserts, r), r
	}
	if d.Version.Epoch == 0 || w.IntN(20) == 0 {
		d.Version.Epoch++
	}
	w.versions[region] = d.Version
	if w.IntN(3) > 0 && w.c.Apply(d, w.now) == nil {
		return
	}
	s := Snapshot{Region: region, Version: d.Version}
	for _, k := range slices.Sorted(maps.Keys(records)) {
		r := records[k]
		if r.Set != nil {
			r.Set = new(*r.Set) // as if it had been decoded again
		}
		s.Records = append(s.Records, r)
	}
	if err := w.c.Reset(s, w.now); err != nil {
		t.Fatal(err)
	}
	if held, _ := w.c.Snapshot(region); len(s.Records) > 0 && !reflect.DeepEqual(held, s) {
		t.Fatalf("the catalog holds %+v after the snapshot %+v", held, s)
	}
}

func (w *randomWriter) change(t *testing.T) {
	switch k, region := w.setKey(), oneOf(w, randomRegions...); w.IntN(14) {
	case 0, 1, 2:
		w.sequence++
		change := HealthChange{
			k.Service,
			oneOf(w, "a", "b"),
			oneOf(w, Healthy, Unhealthy),
			HealthVersion{Epoch: 1, Tenure: 1, Seq: w.sequence},
		}
		w.c.ApplyHealth(HealthDelta{Cluster: k.Cluster, Changes: []HealthChange{change}}, w.now)
	case 3:
		w.now = w.now.Add(oneOf(w, time.Second, HealthLapse/2, HealthLapse, healthRetention))
		w.c.Advance(w.now)
	case 4:
		w.c.SetProbed(k, oneOf(w, w.health(), nil))
	case 5:
		w.c.SetReachability(Reachability{
			Regions: map[string]Reach{region: oneOf(w, Reachable, Reachable, Silent, ControlPlaneLost, Out)},
			RTT:     map[string]time.Duration{region: time.Duration(w.sequence)}, Isolated: w.IntN(6) == 0,
		}, w.now)
	case 6:
		w.c.SetBehind(w.IntN(2) == 0)
	case 7:
		if w.IntN(3) == 0 {
			w.c.Forget(region)
		}
	default:
		w.publish(t, region)
	}
}

// catalogView is what readers see of a catalog.
type catalogView struct {
	Services   map[ServiceName]*Service
	Conditions *Conditions
	Objects    []*Object
	Refusals   []Refusal
	Digests    []HealthDigest
	Pending    map[string]int
	Places     string
	Standings  []PolicyStanding
	Living     int
	Unsettled  []ObjectKey
}

func viewOf(c *Catalog) catalogView {
	v := catalogView{
		map[ServiceName]*Service{},
		c.Conditions(),
		slices.Concat(c.Objects()),
		c.Refusals(),
		c.HealthDigests(),
		map[string]int{},
		fmt.Sprint(c.services.byCluster),
		slices.Concat(c.ClusterPolicies()),
		c.CountObjects(func(ObjectKind) bool { return true }),
		slices.SortedFunc(maps.Keys(c.objects.unsettled), ObjectKey.Compare),
	}
	for _, s := range c.Services() {
		v.Services[s.Name] = s
	}
	for _, cluster := range randomClusters {
		v.Pending[cluster] = c.PendingCount(cluster)
	}
	return v
}

// rebuildEverything discards all that the catalog has derived from its records, and derives it again.
func rebuildEverything(c *Catalog, now time.Time) {
	d := newDirty()
	d.conditions = true
	d.everyObject = true
	d.rules = true
	c.cond = &Conditions{}
	c.policies = newPolicyIndex()
	c.access = newAccessStore()
	c.objects.unsettled = nil
	c.composer.primaries.policies = persistent.Subset[Policy]{}
	c.services.byCluster = servicesByCluster{}
	c.services.ordered.Store(nil)
	for name, e := range c.services.entries {
		e.published, e.served, d.services[name] = nil, nil, struct{}{}
		for i, s := range e.sets {
			e.sets[i].EndpointSet = c.records.regions[s.region].records[key(RecordSet, s.SetKey.String())].Set
		}
	}
	for cluster, o := range c.overlays {
		o.digest.Store(nil)
		c.lapse(cluster, o, now, d)
	}
	c.settle(d)
}

// checkShortcuts compares the methods that return a part of a list with a filter of the whole list.
func checkShortcuts(t *testing.T, c *Catalog) {
	cond, services := c.Conditions(), c.Services()
	spreads := func(p Policy) bool { return p.SpreadWithin != nil }
	want := lists.Filter(services, func(s *Service) bool {
		policy, _ := cond.Policy(s.Name)
		return spreads(policy)
	})
	if got := cond.WithPolicy(services, spreads); !slices.Equal(got, want) {
		t.Fatalf("WithPolicy returns %v, want %v", got, want)
	}
	if got := slices.Concat(c.ServicesIn("other"), c.ServicesIn("none"), c.ServicesIn("shop")); !slices.Equal(got, services) {
		t.Fatalf("the namespaces have the services %v, want %v", got, services)
	}
	all := c.TrafficStatuses()
	for _, status := range all {
		want := lists.Filter(all, func(other traffic.Status) bool { return other.Origin.Path() == status.Origin.Path() })
		if got := c.TrafficStatuses(status.Origin.Path()); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s has the statuses %+v, want %+v", status.Origin, got, want)
		}
	}
}

// withChanges returns the objects that a reader of the journal has after some changes.
func withChanges(objects []*Object, changes ObjectChanges) []*Object {
	isListed := func(o *Object) bool { return changes.All || slices.Contains(changes.Keys, o.ObjectKey) }
	return slices.SortedFunc(slices.Values(append(slices.DeleteFunc(slices.Clone(objects), isListed), changes.Winners...)), CompareObjects)
}

// The catalog rebuilds only what a change affects. After each random change, the watch must report everything that differs, and
// the result must equal a rebuild from scratch.
func TestIncrementalUpdatesEqualAFullRebuild(t *testing.T) {
	for seed := range uint64(20) {
		w := &randomWriter{Rand: rand.New(rand.NewPCG(seed, 0)), c: New("west", "west"), now: t0, versions: map[string]Version{}}
		w.records = map[string]map[RecordKey]Record{"west": {}, "east": {}, "south": {}}
		w.c.SetSigners(signers())
		watch, before := w.c.Watch(), viewOf(w.c)
		for step := range 100 {
			watch.Take()
			revision := w.c.ObjectsSince(ObjectRevision{}).Revision
			w.change(t)
			w.c.Advance(w.now) // only Advance expires a gossiped health change, even one that was already old when it arrived
			got, reported := viewOf(w.c), watch.Take()
			for _, name := range randomServices {
				if !reflect.DeepEqual(got.Services[name], before.Services[name]) && !slices.Contains(reported.Services, name) {
					t.Fatalf("seed %d, step %d: the watch did not report the change of %s", seed, step, name)
				}
			}
			if !reported.Conditions && !reflect.DeepEqual(got.Conditions, before.Conditions) {
				t.Fatalf("seed %d, step %d: the watch did not report the change of the conditions", seed, step)
			}
			if listed := w.c.ObjectsSince(revision); !slices.Equal(withChanges(before.Objects, listed), got.Objects) {
				t.Fatalf("seed %d, step %d: the journal lists only %v", seed, step, listed.Keys)
			}
			checkShortcuts(t, w.c)
			rebuildEverything(w.c, w.now)
			rebuilt := viewOf(w.c)
			if !reflect.DeepEqual(got, rebuilt) {
				t.Fatalf("seed %d, step %d:\nincremental %+v\n%+v\nrebuilt     %+v\n%+v",
					seed, step, got, got.Conditions, rebuilt, rebuilt.Conditions)
			}
			before = rebuilt
		}
	}
}
