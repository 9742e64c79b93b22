package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// After any sequence of writes, deletions, snapshots and removed regions, the cached winners must equal those of a full scan.
// A winner is the version of an object that takes effect, among the copies of all regions.
func TestObjectWinnersMatchFullScan(t *testing.T) {
	const seed = 13
	random := rand.New(rand.NewPCG(seed, 1))
	regions := []string{"east", "south", "west"}
	kinds := []ObjectKind{KindPolicy, KindPolicy + "x", KindGate} // the name of one kind is a prefix of another
	c := New("west", "west")                                      // west is both the local and the authority region
	versions := map[string]Version{}
	object := func(region string) Record {
		return Record{Object: &Object{
			ObjectKey: ObjectKey{Kind: kinds[random.IntN(len(kinds))], Name: fmt.Sprintf("shop/%d", random.IntN(12))},
			Version:   ObjectVersion{Generation: uint64(random.IntN(40)), Region: region},
			Spec:      json.RawMessage(fmt.Sprintf(`{"ramp": "%ds"}`, random.IntN(60))), Deleted: random.IntN(5) == 0,
		}}
	}
	for step := range 4000 {
		region := regions[random.IntN(len(regions))]
		v := versions[region]
		v.Epoch = max(1, v.Epoch)
		switch n := random.IntN(40); {
		case n == 0: // the catalog forgets the region
			c.Forget(region)
			v = Version{}
		case n == 1 || c.Version(region) == (Version{}): // a snapshot, possibly of a new epoch
			v = Version{Epoch: v.Epoch + uint64(random.IntN(2)), Seq: v.Seq + 1}
			seen := map[RecordKey]Record{}
			for range random.IntN(10) {
				r := object(region)
				seen[r.Key()] = r
			}
			if err := c.Reset(Snapshot{Region: region, Version: v, Records: slices.Collect(maps.Values(seen))}, time.Time{}); err != nil {
				t.Fatal(err)
			}
		default: // a delta, in which the authority sometimes removes or restores another region
			v.Seq++
			d := Delta{Region: region, Version: v}
			r := object(region)
			if random.IntN(4) == 0 {
				d.Deletes = append(d.Deletes, r.Key())
			} else {
				d.Upserts = append(d.Upserts, r)
			}
			if region == c.records.authority && random.IntN(10) == 0 {
				other := regions[random.IntN(2)] // east or south
				d.Upserts = append(d.Upserts, Record{
					Region: &Region{Name: other, Removed: random.IntN(2) == 0, Epoch: versions[other].Epoch},
				})
			}
			if err := c.Apply(d, time.Time{}); err != nil {
				t.Fatal(err)
			}
		}
		versions[region] = v
		if found, want := c.Objects(), scanWinners(c); !slices.Equal(found, want) {
			t.Fatalf("seed %d, step %d: expected %v, found %v", seed, step, want, found)
		}
		// The conditions must have exactly the winning policies that are not deleted. The ramp tells their versions apart.
		for _, o := range c.Objects() {
			if o.Kind != KindPolicy {
				continue
			}
			p, known := c.Conditions().Policies.Lookup(o.Name)
			wrongRamp := known && !strings.Contains(string(o.Spec), fmt.Sprintf("%q", time.Duration(*p.Ramp).String()))
			if known == o.Deleted || wrongRamp {
				t.Fatalf("seed %d, step %d: expected the policy of %s, found %+v", seed, step, o.Spec, p)
			}
		}
	}
}

// scanWinners finds the winning versions by a full scan.
func scanWinners(c *Catalog) []*Object {
	best := map[ObjectKey]*Object{}
	for region, st := range c.records.regions {
		for _, r := range st.records {
			if o := r.Object; o != nil && !c.records.removed(region, st) && (best[o.ObjectKey] == nil || o.Version.Compare(best[o.ObjectKey].Version) > 0) {
				best[o.ObjectKey] = o
			}
		}
	}
	return slices.SortedFunc(maps.Values(best), func(a, b *Object) int { return strings.Compare(a.String(), b.String()) })
}

func BenchmarkPolicyChangeAmong5000(b *testing.B) {
	policy := func(n int, generation uint64) Record {
		return Record{Object: &Object{
			ObjectKey: ObjectKey{Kind: KindPolicy, Name: fmt.Sprintf("shop/service-%d", n)},
			Version:   ObjectVersion{Generation: generation, Region: "west"}, Spec: json.RawMessage(`{"regionOrder": ["west", "east"], "ramp": "30s"}`),
		}}
	}
	first := Snapshot{Region: "west", Version: Version{Epoch: 1, Seq: 1}}
	for n := range 5000 {
		first.Records = append(first.Records, policy(n, 1))
	}
	c := New("west", "west")
	if err := c.Reset(first, time.Time{}); err != nil {
		b.Fatal(err)
	}
	seq := first.Version.Seq
	for b.Loop() {
		seq++
		if err := c.Apply(Delta{Region: "west", Version: Version{Epoch: 1, Seq: seq}, Upserts: []Record{policy(int(seq%5000), seq)}}, time.Time{}); err != nil {
			b.Fatal(err)
		}
	}
}
