package state

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// A snapshot stores a [State] as a series of JSON values, called frames. head is the first, with the fields that occur once.
type head struct {
	About    About  `json:"about"`
	Seq      uint64 `json:"seq"`
	Applied  uint64 `json:"applied"`
	AuditSeq uint64 `json:"auditSeq"`
	TrustGen uint64 `json:"trustGen"`
}

type (
	historyFrame struct {
		Key  catalog.ObjectKey `json:"key"`
		Lost []Overwritten     `json:"lost"`
	}
	droppedTombstoneFrame struct {
		Key     catalog.ObjectKey     `json:"key"`
		Version catalog.ObjectVersion `json:"version"`
	}
	ackedFrame struct {
		Key   catalog.ObjectKey `json:"key"`
		Since time.Time         `json:"since"`
	}
	registryFrame struct {
		Region string       `json:"region"`
		Note   registryNote `json:"note"`
	}
	formerKeysFrame struct {
		Replica string           `json:"replica"`
		Keys    []identity.KeyID `json:"keys"`
	}
	seenFrame struct {
		ID     string `json:"id"`
		Result Result `json:"result"`
	}
)

// WriteSnapshot writes the state as a versioned, checksummed stream. Equal states write equal bytes.
func (s *State) WriteSnapshot(w io.Writer) error {
	f := newFrameWriter(w, magicSnapshot)
	s.write(f)
	return f.close()
}

func (s *State) write(f *frameWriter) {
	f.put("head", head{About: s.about, Seq: s.seq, Applied: s.applied, AuditSeq: s.auditSeq, TrustGen: s.trustGen})
	for _, kind := range slices.Sorted(maps.Keys(s.records)) {
		for _, r := range collect(s, kind, func(r catalog.Record) catalog.Record { return r }) {
			f.put("record", r)
		}
	}
	for _, key := range sortedKeys(s.history) { // the overwritten versions of objects
		f.put("history", historyFrame{key, s.history[key]})
	}
	for _, key := range s.droppedTombstones.order {
		f.put("grave", droppedTombstoneFrame{key, s.droppedTombstones.items[key]})
	}
	for _, key := range sortedKeys(s.allAckedAt) { // the tombstones that all regions have acknowledged
		f.put("acked", ackedFrame{key, s.allAckedAt[key]})
	}
	for _, secret := range s.Secrets() {
		f.put("secret", secret)
	}
	for _, token := range s.Tokens() {
		f.put("token", token)
	}
	for _, name := range slices.Sorted(maps.Keys(s.registry)) {
		f.put("registry", registryFrame{name, s.registry[name]})
	}
	for _, name := range slices.Sorted(maps.Keys(s.formerKeys)) {
		f.put("former-keys", formerKeysFrame{name, s.formerKeys[name]})
	}
	for _, entry := range s.audit {
		f.put("audit", entry)
	}
	for _, id := range s.seen.order { // the results of recent commands, for retries
		f.put("seen", seenFrame{id, s.seen.items[id]})
	}
}

// ReadSnapshot reads what [State.WriteSnapshot] wrote. It returns [ErrCorrupt] for damaged data, and [ErrFormat] or [ErrProtocol]
// if a newer release wrote it.
func ReadSnapshot(r io.Reader) (*State, error) {
	f, err := newFrameReader(r, magicSnapshot, "snapshot")
	if err != nil {
		return nil, err
	}
	return readState(f)
}

func readState(f *frameReader) (*State, error) {
	s := NewState()
	sawHead := false
	for {
		fr, err := f.next()
		if errors.Is(err, io.EOF) && sawHead {
			return s, nil
		}
		if errors.Is(err, io.EOF) {
			return nil, ErrCorrupt.withf("the stream has no head")
		}
		if err != nil {
			return nil, err
		}
		if wantHead := !sawHead; (fr.Kind == "head") != wantHead {
			return nil, ErrCorrupt.withf("frame %d: expected one head, and first; found %q", f.count, brief.Prefix(fr.Kind, 64))
		}
		sawHead = true
		if err := s.read(fr); err != nil {
			return nil, ErrCorrupt.withf("frame %d (%s): %v", f.count, brief.Prefix(fr.Kind, 64), err)
		}
		if err := s.understoodBy(Protocol); err != nil {
			return nil, err // check the protocol first, so that an unknown frame is not reported as corruption
		}
	}
}

// understoodBy returns an error if the state requires a newer protocol than the given one.
func (s *State) understoodBy(protocol int) error {
	if s.about.Protocol > protocol {
		return ErrProtocol.withf("the state has protocol %d in force, this build understands %d: upgrade this replica", s.about.Protocol, protocol)
	}
	return nil
}

func (s *State) read(fr frame) error {
	switch fr.Kind {
	case "head":
		return decodeThen(fr.Value, func(h head) {
			s.about, s.seq, s.applied = h.About, h.Seq, h.Applied
			s.auditSeq, s.trustGen = h.AuditSeq, h.TrustGen
		})
	case "record":
		var r catalog.Record
		if err := strictJSON(fr.Value, &r); err != nil {
			return err
		}
		if r.Key() == "" {
			return errors.New("a record without a value")
		}
		s.store(r)
		return nil
	case "history":
		return decodeThen(fr.Value, func(h historyFrame) { s.history[h.Key] = h.Lost })
	case "grave": // the stored name for a dropped tombstone
		return decodeThen(fr.Value, func(g droppedTombstoneFrame) { s.droppedTombstones.put(g.Key, g.Version) })
	case "acked":
		return decodeThen(fr.Value, func(a ackedFrame) { s.allAckedAt[a.Key] = a.Since })
	case "secret":
		return decodeThen(fr.Value, func(x Secret) { s.secrets[x.Name] = x })
	case "token":
		return decodeThen(fr.Value, func(t Token) { s.tokens[t.ID] = t })
	case "registry":
		return decodeThen(fr.Value, func(n registryFrame) { s.registry[n.Region] = n.Note })
	case "former-keys":
		return decodeThen(fr.Value, func(k formerKeysFrame) { s.formerKeys[k.Replica] = k.Keys })
	case "audit":
		return decodeThen(fr.Value, func(e AuditEntry) { s.audit = append(s.audit, e) })
	case "seen":
		return decodeThen(fr.Value, func(x seenFrame) { s.seen.put(x.ID, x.Result) })
	}
	return errors.New("unknown kind of frame")
}

func decodeThen[T any](raw json.RawMessage, f func(T)) error {
	var v T
	if err := strictJSON(raw, &v); err != nil {
		return err
	}
	f(v)
	return nil
}

func sortedKeys[V any](m map[catalog.ObjectKey]V) []catalog.ObjectKey {
	return slices.SortedFunc(maps.Keys(m), func(a, b catalog.ObjectKey) int {
		if a.Kind == b.Kind { // the same order, without building two strings
			return strings.Compare(a.Name, b.Name)
		}
		return strings.Compare(a.String(), b.String())
	})
}
