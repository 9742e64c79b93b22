package state

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/brief"
)

// Objects, such as policies, can be written in any region. Every region adopts the newest version that it sees: the last writer
// wins. A deletion is a version too, called a tombstone. A version's HLC is a hybrid logical clock, in Unix nanoseconds.
// Each write raises the generation by one, so two different versions with the same generation were written concurrently.

// MaxObjects bounds the objects in one [MergeObjects] command.
const MaxObjects = 10_000

// Overwritten is a version of an object that lost, or was replaced.
type Overwritten struct {
	Object catalog.Object `json:"object"`
	At     time.Time      `json:"at"`
	// Conflict is true if another region wrote at the same time, so this write was lost.
	Conflict bool `json:"conflict,omitempty"`
}

// Conflicts returns the lost concurrent writes of all objects, by object.
func (s *State) Conflicts() map[catalog.ObjectKey][]Overwritten {
	out := map[catalog.ObjectKey][]Overwritten{}
	for key, lost := range s.history {
		for _, o := range lost {
			if o.Conflict {
				out[key] = append(out[key], o)
			}
		}
	}
	return out
}

// Undecided returns the objects that only an old backup had, and that nobody has written since; see [DropObjects.Undecided].
func (s *State) Undecided() (all []Overwritten) {
	for key, versions := range s.history {
		if last := versions[len(versions)-1]; last.Object.Unconfirmed && s.Object(key) == nil {
			all = append(all, last)
		}
	}
	slices.SortFunc(all, func(a, b Overwritten) int { return catalog.CompareObjects(&a.Object, &b.Object) })
	return all
}

// PutObject is an operator's write of an object in this region. Its result is the new [catalog.ObjectVersion], whose generation
// is one above the highest that the region has seen.
type PutObject struct {
	catalog.ObjectKey
	Spec    json.RawMessage `json:"spec,omitempty"`
	Deleted bool            `json:"deleted,omitempty"`
	// Seen, if set, is the version that the writer last read, or zero if the object did not
	// exist. Any other current version gives [ErrConflict].
	Seen *catalog.ObjectVersion `json:"seen,omitempty"`
}

func (*PutObject) kind() Type { return TypePutObject }

func (p *PutObject) audit() (target, detail string) {
	if p.Deleted {
		return p.ObjectKey.String(), "deleted"
	}
	return p.ObjectKey.String(), string(p.Spec)
}

func (p *PutObject) validate() error { return checkObject(p.ObjectKey, p.Spec, p.Deleted) }

func (p *PutObject) spec() (string, int) { return p.ObjectKey.String(), len(p.Spec) }

func (p *PutObject) apply(c *change) (any, error) {
	var current catalog.ObjectVersion
	old := c.Object(p.ObjectKey)
	if old != nil {
		current = old.Version
	}
	if p.Seen != nil && *p.Seen != current {
		return nil, ErrConflict.withf("%s was changed meanwhile in region %s; read it again and retry", p.ObjectKey, current.Region)
	}
	if p.Deleted && (old == nil || old.Deleted) {
		return nil, ErrNotFound.withf("%s does not exist", p.ObjectKey)
	}
	if deletion, ok := c.droppedTombstones.get(p.ObjectKey); ok && deletion.Compare(current) > 0 {
		current = deletion // other regions may still hold the tombstone, so the new version must outrank it
	}
	now := c.meta.Time.UnixNano()
	hlc := max(now, current.HLC+1)
	switch ahead := time.Duration(current.HLC - now); {
	case ahead <= MaxClockSkew:
	case c.about.Protocol >= raftprotocol.Handover:
		hlc = now // the generation outranks the current version, so the wrong time need not be passed on
	default:
		return nil, ErrClock.withf("%s was last written %s ahead of this region's clock (the bound is %s): set the clock of this region, or of region %s", p.ObjectKey, ahead.Round(time.Second), MaxClockSkew, current.Region)
	}
	next := catalog.Object{
		ObjectKey: p.ObjectKey, Spec: p.Spec, Deleted: p.Deleted, Actor: c.meta.Actor,
		Version: catalog.ObjectVersion{Generation: current.Generation + 1, HLC: hlc, Region: c.about.Region},
	}
	if next.Deleted && c.about.Protocol < raftprotocol.SignedVersions {
		next.Acks = []string{c.about.Region}
	}
	c.replaceObject(old, next, false)
	return next.Version, nil
}

// MergeObjects adopts other regions' copies of last-writer-wins objects, and returns a
// [MergeReport]. [State.Adoptable] selects the objects that are worth proposing.
type MergeObjects struct {
	Objects []catalog.Object `json:"objects,omitempty"`
	// Regions and Replace are only in the logs of release 0.8 and earlier; see tombstones.go.
	Regions []string `json:"regions,omitempty"`
	Replace bool     `json:"replace,omitempty"`
	// Trusted clears [About.ObjectsSuspect].
	Trusted bool `json:"trusted,omitempty"`
	// Protocol, if set, is put in force together with the adoption; see [State.ProtocolDue]. It is
	// logged as the version of the envelope.
	Protocol int `json:"-"`
}

// AdoptBeforeWrite returns the command that stores another region's version of an object, so that the next write outranks it. It
// leaves out the signature, which the region may not be able to store yet.
func AdoptBeforeWrite(o *catalog.Object) *MergeObjects {
	unsigned := *o
	unsigned.Signature = nil
	return &MergeObjects{Objects: []catalog.Object{unsigned}}
}

// MergeReport is the result of [MergeObjects].
type MergeReport struct {
	Adopted []catalog.ObjectKey `json:"adopted,omitempty"`
	Dropped []catalog.ObjectKey `json:"dropped,omitempty"`
	// Refused objects are out of bounds, or carry a clock more than [MaxClockSkew] ahead before [raftprotocol.Handover].
	Refused []RefusedObject `json:"refused,omitempty"`
}

// RefusedObject is an object that is never adopted as it is.
type RefusedObject struct {
	catalog.ObjectKey
	// Region is the region that wrote the object.
	Region string `json:"region"`
	Reason string `json:"reason"`
	// Skew is how far ahead of the command's time it is, if that is the reason.
	Skew catalog.Duration `json:"skew,omitempty"`
}

func (*MergeObjects) kind() Type { return TypeMergeObjects }

func (*MergeObjects) audit() (target, detail string) { return "", "" }

func (m *MergeObjects) validate() error {
	if len(m.Objects) > MaxObjects || len(m.Regions) > maxRegions {
		return ErrInvalid.withf("%d objects and %d regions exceed the bounds of %d and %d", len(m.Objects), len(m.Regions), MaxObjects, maxRegions)
	}
	return nil
}

// refusal returns the reason why an object cannot be adopted, or nil.
func (s *State) refusal(o *catalog.Object, now time.Time) *RefusedObject {
	rejected := RefusedObject{ObjectKey: o.ObjectKey, Region: brief.Prefix(o.Version.Region, 64)}
	skew := time.Duration(o.Version.HLC - now.UnixNano())
	err := checkObject(o.ObjectKey, o.Spec, o.Deleted)
	hasValidGeneration := o.Version.Generation > 0 && o.Version.Generation <= maxGeneration
	switch {
	case err != nil:
		rejected.Reason = err.Error()
		rejected.ObjectKey = catalog.ObjectKey{Kind: catalog.ObjectKind(brief.Prefix(string(o.Kind), 63)), Name: brief.Prefix(o.Name, 64)}
	case len(o.Acks) > maxRegions || len(o.Actor) > maxActorBytes:
		rejected.Reason = "acknowledgements or actor out of bounds"
	case !hasValidGeneration || o.Version.HLC < 0 || checkLabel("region", o.Version.Region) != nil:
		rejected.Reason = "impossible version"
	case skew > MaxClockSkew && (s.about.Protocol < raftprotocol.Handover || o.Version.HLC > maxHLC):
		rejected.Skew = catalog.Duration(skew)
		rejected.Reason = fmt.Sprintf("the clock of region %s is %s ahead (the bound is %s): set it right and write the object again", o.Version.Region, skew.Round(time.Second), MaxClockSkew)
	default:
		return nil
	}
	return &rejected
}

func (m *MergeObjects) apply(c *change) (any, error) {
	report := MergeReport{}
	if m.Replace {
		c.keepOnly(m.Objects)
	}
	if m.Replace || m.Trusted {
		c.onCommit(func() { c.about.ObjectsSuspect = false })
	}
	for _, o := range m.Objects {
		if rejected := c.refusal(&o, c.meta.Time); rejected != nil {
			report.Refused = append(report.Refused, *rejected)
			continue
		}
		if c.adopt(o, m.Regions) {
			report.Adopted = append(report.Adopted, o.ObjectKey)
		}
	}
	if len(m.Regions) > 0 {
		report.Dropped = c.dropTombstones(m.Regions)
	}
	return report, nil
}

// adopt merges one object of another region and reports whether that changed anything.
func (c *change) adopt(o catalog.Object, regions []string) bool {
	var old *catalog.Object
	if r, ok := c.get(objectKey(o.ObjectKey)); ok {
		old = r.Object
	}
	next, changed := c.mergeVersion(old, o, regions)
	switch {
	case changed:
		isConcurrent := old != nil && old.Version.Generation == o.Version.Generation
		c.replaceObject(old, next, isConcurrent)
	case old != nil && c.isUnrecordedConflict(old, o):
		c.onCommit(func() { c.addToHistory(o, true) }) // o has lost, and is recorded as a conflict
	}
	return changed
}

// tombstoneDropped reports whether a tombstone that supersedes o, or o itself, was dropped here.
func (s *State) tombstoneDropped(o catalog.Object) bool {
	v, ok := s.droppedTombstones.get(o.ObjectKey)
	return ok && v.Compare(o.Version) >= 0 && (s.about.Protocol < raftprotocol.Handover || !s.reusesName(&o))
}

// mergeVersion returns the version that the region holds after seeing o, and whether it differs from old, which may be nil.
func (s *State) mergeVersion(old *catalog.Object, o catalog.Object, regions []string) (catalog.Object, bool) {
	order := 1 // any version is newer than none
	if old != nil {
		order = o.Version.Compare(old.Version)
	}
	switch {
	case order < 0:
		return catalog.Object{}, false
	case order == 0 && (o.Signature != nil && !o.Signature.Equal(old.Signature) || old.Unconfirmed && !o.Unconfirmed):
		return o, true
	case order == 0:
		return addAcks(*old, o.Acks)
	case o.Deleted && s.about.Protocol < raftprotocol.SignedVersions:
		return s.acknowledge(old, o, regions)
	}
	o.Acks = nil
	return o, old != nil || o.Deleted || !s.tombstoneDropped(o) // an old copy must not revive a deleted object
}

// Adoptable returns the objects that a [MergeObjects] command at the given time would adopt,
// and those that it would reject. The leader uses it to avoid empty proposals.
func (s *State) Adoptable(objects []catalog.Object, now time.Time) (adopt []catalog.Object, refused []RefusedObject) {
	for _, o := range objects {
		if rejected := s.refusal(&o, now); rejected != nil {
			refused = append(refused, *rejected)
			continue
		}
		old := s.Object(o.ObjectKey)
		_, changed := s.mergeVersion(old, o, nil)
		// A concurrent write that lost is proposed only to record it in the history. Skip it if the history is full: it would evict
		// another one, which would then be proposed again, without end.
		newConflict := old != nil && len(s.history[o.ObjectKey]) < historyLimit && s.isUnrecordedConflict(old, o)
		if changed || newConflict {
			adopt = append(adopt, o)
		}
	}
	return adopt, refused
}

// replaceObject writes next, and moves old into the history. conflict marks old as a concurrent write that was lost.
func (c *change) replaceObject(old *catalog.Object, next catalog.Object, conflict bool) {
	c.put(catalog.Record{Object: &next})
	c.onCommit(func() {
		if old != nil && old.Version != next.Version {
			c.addToHistory(*old, conflict)
			delete(c.allAckedAt, next.ObjectKey)
		}
	})
}

// isUnrecordedConflict reports whether o is a concurrent write that lost and is not in the history yet.
// It was concurrent if another version, in effect or in the history, has the same generation.
func (s *State) isUnrecordedConflict(winner *catalog.Object, o catalog.Object) bool {
	if o.Version == winner.Version {
		return false
	}
	sameGeneration := o.Version.Generation == winner.Version.Generation
	for _, h := range s.history[o.ObjectKey] {
		if h.Object.Version == o.Version {
			return false
		}
		sameGeneration = sameGeneration || h.Object.Version.Generation == o.Version.Generation
	}
	return sameGeneration
}

func (c *change) addToHistory(o catalog.Object, conflict bool) {
	lost := append(slices.Clone(c.history[o.ObjectKey]), Overwritten{Object: o, At: c.meta.Time, Conflict: conflict})
	if over := len(lost) - historyLimit; over > 0 {
		lost = lost[over:]
	}
	c.history[o.ObjectKey] = lost
}
