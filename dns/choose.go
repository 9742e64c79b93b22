package dns

import "bytes"

// picks are the address records that a worker has chosen for one A or AAAA answer. They point into prepared record sets.
type picks struct {
	records     [maxAddresses][]byte
	n           int
	sources     [maxAddresses]*localityRecords // the localities that the records belong to
	counters    [maxAddresses]counterIDs       // their counters
	sourceCount int
}

// randomness holds the random numbers of one answer. stable is the same for one client and service during
// a [drawPeriod], so that the A and AAAA answers agree. fresh differs for every answer.
type randomness struct{ stable, fresh uint64 }

// fraction returns the lower 32 bits of a random number, as a point on a scale where 1<<32 is the whole.
func fraction(random uint64) uint64 { return random & (1<<32 - 1) }

// choose picks the addresses of one family for a client. DNS cannot express weights, so the answers together must add up to the
// shares of the localities. A single client gets one locality, chosen at random by share. A shared resolver gives its cached answer
// to all of its clients, so one locality would attract their whole traffic for a TTL. Its answer therefore mixes the localities in
// proportion. The choice of localities uses only random.stable, so that A and AAAA records come from the same localities,
// unless one lacks a family. random.fresh varies the order, because many clients use only the first address.
func (p *picks) choose(o *outcome, qtype uint16, sharedResolver bool, random randomness) {
	p.n, p.sourceCount = 0, 0
	if ofFamily := o.byFamily[familyIndex(qtype)]; ofFamily != nil { // other shares apply if a locality lacks this family
		o = ofFamily
	}
	switch {
	case len(o.shares) == 0:
	case len(o.shares) == 1:
		p.takeFrom(o.shares[0].records, qtype, maxAddresses, random)
	case sharedResolver:
		p.apportion(o, qtype, random)
	default:
		p.takeFrom(o.pick(fraction(random.stable)), qtype, maxAddresses, random)
	}
}

// takeFrom adds up to n records of one locality, and notes its counters, which [Server.Tally] reports.
func (p *picks) takeFrom(source *localityRecords, qtype uint16, n int, random randomness) {
	before := p.n
	p.take(source.family(qtype), n, random)
	if p.n > before {
		p.sources[p.sourceCount] = source
		p.counters[p.sourceCount] = source.counterIDs
		p.sourceCount++
	}
}

// pick returns the locality whose cumulative share contains point, a 32-bit fraction.
func (o *outcome) pick(point uint64) *localityRecords {
	i := 0
	for o.shares[i].end <= point {
		i++
	}
	return o.shares[i].records
}

// apportion spreads the answer over the localities by systematic sampling: it takes sharedAnswerSize evenly
// spaced points of the cumulative shares, from a random offset. Each locality gets its exact share
// on average, and never less than that share rounded down.
func (p *picks) apportion(o *outcome, qtype uint16, random randomness) {
	step := uint64(1<<32) / uint64(o.sharedAnswerSize)
	point := fraction(random.stable) % step
	left := o.sharedAnswerSize
	for i := range o.shares {
		n := 0
		for left > 0 && point < o.shares[i].end {
			point += step
			left--
			n++
		}
		if n > 0 {
			p.takeFrom(o.shares[i].records, qtype, n, randomness{mix64(random.stable, uint64(i)), mix64(random.fresh, uint64(i))})
		}
	}
	p.rotate(int(random.fresh>>32) % max(1, p.n))
}

// take adds up to n records of one address family. If all fit, it starts with one that is chosen by
// weight. Otherwise it takes those at n evenly spaced points of the cumulative weights.
func (p *picks) take(f *family, n int, random randomness) {
	size := f.len()
	n = min(n, maxAddresses-p.n)
	if size <= n {
		start := 0
		if size > 1 {
			start = f.at(fraction(random.fresh))
		}
		if p.n == 0 { // the records of one family are distinct
			for i := range size {
				p.records[i] = f.record(start)
				if start++; start == size {
					start = 0
				}
			}
			p.n = size
			return
		}
		for i := range size {
			p.add(f.record((start + i) % size))
		}
		return
	}
	step := uint64(1<<32) / uint64(max(1, n))
	first := random.stable >> 32 % step // the lower 32 bits have chosen the locality
	for i := range n {
		position := (uint64(i) + random.fresh) % uint64(n) // the same n points in every answer, in rotated order
		p.add(f.record(f.at(first + position*step)))
	}
}

// add adds a record unless it is there already.
func (p *picks) add(record []byte) {
	for _, r := range p.records[:p.n] {
		if bytes.Equal(r, record) {
			return
		}
	}
	p.records[p.n] = record
	p.n++
}

// rotate makes record i the first.
func (p *picks) rotate(i int) {
	var old [maxAddresses][]byte
	copy(old[:], p.records[:p.n])
	for j := range p.n {
		p.records[j] = old[(i+j)%p.n]
	}
}
