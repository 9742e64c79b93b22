package state

import (
	"math"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
)

// maxShared limits how many distinct values of one type a [decoder] remembers.
const maxShared = 1024

// decoder is a fast path around encoding/json for endpoint sets and health changes, which make up most of a log or snapshot. On
// any unexpected input it fails, and the caller falls back to encoding/json. Its results share equal names, ports and checks,
// which is safe because records are immutable. The zero value is ready to use.
// The fields must come in the order of their struct. expect consumes a required literal, and accept an optional one. A failure is
// sticky, so only done checks for it.
type decoder struct {
	scanner

	names         sharedValues[string]
	ports         sharedValues[[]catalog.Port]
	checks        sharedValues[*catalog.Check]
	properties    sharedValues[*catalog.Properties]
	identities    sharedValues[[]string]
	endpointPorts sharedValues[map[string]uint16]
	scratch       []catalog.Endpoint
}

// sharedValues holds decoded values by their encoding.
type sharedValues[T any] map[string]T

func (m *sharedValues[T]) put(encoded string, v T) {
	if *m == nil || len(*m) >= maxShared {
		*m = sharedValues[T]{}
	}
	(*m)[encoded] = v
}

// decode reads the next object or array with encoding/json, unless it has been read before.
func (m *sharedValues[T]) decode(s *scanner) T {
	encoded := s.composite()
	if known, ok := (*m)[string(encoded)]; ok {
		return known
	}
	var v T
	if s.failed || strictJSON(encoded, &v) != nil {
		s.fail()
		return v
	}
	m.put(string(encoded), v)
	return v
}

// name consumes the prefix and reads the string after it. The string is interned, because names repeat in many records.
func (d *decoder) name(prefix string) string {
	text := d.expect(prefix).text()
	name, ok := d.names[string(text)]
	if !ok {
		name = string(text)
		d.names.put(name, name)
	}
	return name
}

// decodeCommand decodes the body of a frequent command. It returns nil if the body needs encoding/json.
func decodeCommand(t Type, body []byte) (cmd Command) {
	d := decoder{scanner: scanner{rest: body}}
	switch t {
	case TypePutSets:
		cmd = d.putSets()
	case TypeFoldHealth:
		cmd = d.foldHealth()
	}
	if !d.done() {
		return nil
	}
	return cmd
}

func (d *decoder) putSets() *PutSets {
	p := &PutSets{Cluster: d.name(`{"cluster":`), Source: d.name(`,"source":`)}
	if d.accept(`,"term":`) {
		p.Term = d.number(math.MaxUint64)
	}
	if d.accept(`,"upserts":`) {
		d.each(func() { p.Upserts = append(p.Upserts, d.set()) })
	}
	if d.accept(`,"deletes":`) {
		d.each(func() { p.Deletes = append(p.Deletes, d.service()) })
	}
	p.Replaces = d.accept(`,"replaces":true`)
	d.expect("}")
	return p
}

func (d *decoder) service() (name catalog.ServiceName) {
	name.Namespace = d.name(`{"namespace":`)
	name.Name = string(d.expect(`,"name":`).text())
	d.expect("}")
	return name
}

func (d *decoder) set() (set catalog.EndpointSet) {
	set.Cluster = d.name(`{"cluster":`)
	d.expect(`,"service":`)
	set.Service = d.service()
	set.Source = d.name(`,"source":`)
	set.Headless = d.accept(`,"headless":true`)
	if !d.expect(`,"ports":`).accept("null") {
		set.Ports = slices.Clip(d.ports.decode(&d.scanner))
	}
	if d.accept(`,"check":`) {
		set.Check = d.checks.decode(&d.scanner)
	}
	set.CreatedAt = d.expect(`,"createdAt":`).time()
	if d.accept(`,"affinitySeconds":`) {
		set.AffinitySeconds = uint32(d.number(math.MaxUint32))
	}
	if d.accept(`,"properties":`) {
		set.Properties = d.properties.decode(&d.scanner)
	}
	if d.accept(`,"identities":`) {
		set.Identities = slices.Clip(d.identities.decode(&d.scanner))
	}
	set.Unexported = d.accept(`,"unexported":true`)
	d.expect(`,"endpoints":`)
	set.Endpoints = d.endpoints()
	if d.accept(`,"hosts":`) {
		set.Hosts = d.endpoints()
	}
	d.expect("}")
	return set
}

func (d *decoder) endpoints() []catalog.Endpoint {
	switch {
	case d.accept("null"):
		return nil
	case d.accept("[]"):
		return []catalog.Endpoint{}
	}
	d.scratch = d.scratch[:0]
	d.each(func() { d.scratch = append(d.scratch, d.endpoint()) })
	return slices.Clone(d.scratch)
}

func (d *decoder) endpoint() (e catalog.Endpoint) {
	e.ID = string(d.expect(`{"id":`).text())
	address := e.ID // often the same text, which saves an allocation
	if text := d.expect(`,"address":`).text(); string(text) != address {
		address = string(text)
	}
	var err error
	if e.Address, err = netip.ParseAddr(address); err != nil && address != "" { // an empty address is valid: the endpoint is a host name
		d.fail()
	}
	if d.accept(`,"zone":`) {
		e.Zone = d.name("")
	}
	if d.accept(`,"hostname":`) {
		e.Hostname = string(d.text())
	}
	e.Weight = uint32(d.expect(`,"weight":`).number(math.MaxUint32))
	if d.accept(`,"ports":`) {
		e.Ports = d.endpointPorts.decode(&d.scanner)
	}
	e.Health = d.health()
	if d.accept(`,"slot":`) {
		e.Slot = uint8(d.number(math.MaxUint8))
	}
	if d.accept(`,"sidecar":`) {
		e.Sidecar = d.name("")
	}
	if d.accept(`,"origin":`) {
		e.Origin = d.name("")
	}
	d.expect("}")
	return e
}

func (d *decoder) health() catalog.Health {
	text := d.expect(`,"health":`).text()
	for h := catalog.Unknown; h <= catalog.Draining; h++ {
		if h.String() == string(text) {
			return h
		}
	}
	d.fail()
	return catalog.Unknown
}

func (d *decoder) foldHealth() *FoldHealth {
	f := &FoldHealth{Cluster: d.name(`{"cluster":`), Owner: d.name(`,"owner":`), UpTo: d.healthVersion(`,"upTo":`)}
	if d.accept(`,"changes":`) {
		d.each(func() { f.Changes = append(f.Changes, d.healthChange()) })
	}
	d.expect("}")
	return f
}

func (d *decoder) healthChange() (c catalog.HealthChange) {
	d.expect(`{"service":`)
	c.Service = d.service()
	c.Endpoint = string(d.expect(`,"endpoint":`).text())
	c.Health = d.health()
	c.Version = d.healthVersion(`,"version":`)
	d.expect("}")
	return c
}

func (d *decoder) healthVersion(prefix string) (v catalog.HealthVersion) {
	v.Epoch = d.expect(prefix).expect(`{"epoch":`).number(math.MaxUint64)
	v.Term = d.expect(`,"term":`).number(math.MaxUint64)
	v.Seq = d.expect(`,"seq":`).number(math.MaxUint64)
	d.expect("}")
	return v
}

// frame decodes a frame of a snapshot. Its value points into the payload, and its syntax is not checked yet.
func (d *decoder) frame(payload []byte) (fr frame, ok bool) {
	d.scanner = scanner{rest: payload}
	if d.accept(`{"k":"record","v":{"set":`) {
		set := d.set()
		return frame{Kind: "record", set: &set}, d.expect("}}").done()
	}
	fr.Kind = d.name(`{"k":`)
	fr.Value = d.expect(`,"v":`).composite()
	return fr, d.expect("}").done()
}

// scanEnvelope decodes the JSON of an envelope. Its body points into the payload, and its syntax is not checked yet.
func scanEnvelope(payload []byte) (env Envelope, ok bool) {
	s := scanner{rest: payload}
	env.Type = Type(s.expect(`{"type":`).text())
	env.Version = int(s.expect(`,"version":`).number(math.MaxInt32))
	env.ID = string(s.expect(`,"id":`).text())
	env.Time = s.expect(`,"time":`).time()
	if s.accept(`,"actor":`) {
		env.Actor = string(s.text())
	}
	if s.accept(`,"from":`) {
		env.From = string(s.text())
	}
	env.Body = s.expect(`,"body":`).composite()
	return env, s.expect("}").done()
}
