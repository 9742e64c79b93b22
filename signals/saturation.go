package signals

import (
	"encoding/binary"
	"time"

	"github.com/federator/federator/catalog"
)

// Limit is one of the limits of a circuit breaker.
type Limit uint64

// The limits. Their numbers are part of the packed form.
const (
	MaxRequests Limit = 1 + iota
	MaxConnections
	MaxPendingRequests
)

// String returns the name of the limit's field in a policy.
func (l Limit) String() string {
	switch l {
	case MaxRequests:
		return "maxRequests"
	case MaxConnections:
		return "maxConnections"
	case MaxPendingRequests:
		return "maxPendingRequests"
	}
	return "unknown"
}

// BreakerUse says how much of a limit one client uses. It is zero if there is no limit.
type BreakerUse struct {
	Limit         Limit
	Used, Allowed uint64
}

// NearlyFull is the share of a limit from which a client counts as saturated.
const NearlyFull = 0.8

// Share is from 0 to 1. Envoy may exceed a limit slightly.
func (u BreakerUse) Share() float64 { return min(1, float64(u.Used)/float64(max(1, u.Allowed))) }

// Fuller returns the use with the greater share.
func (u BreakerUse) Fuller(o BreakerUse) BreakerUse {
	if o.Allowed > 0 && (u.Allowed == 0 || o.Share() > u.Share()) {
		return o
	}
	return u
}

// Saturation says how much clients had in progress during a period.
type Saturation struct {
	// These are sums of milliseconds over all requests or connections. Divided by the period, each is a mean number.
	// Open requests have reached an endpoint. Waiting ones are open and have no answer, and Hanging ones wait for a
	// server that has stopped answering. Queued ones wait for a connection.
	Open, Waiting, Hanging, Queued, Connections uint64
	// Saturated is the same for the clients whose circuit breaker was [NearlyFull].
	Saturated uint64
	// Overflows are the requests and connections that a circuit breaker refused.
	Retries, Overflows uint64
	// Pools counts the reports that have Queued and Connections, and Unreported those of Envoys whose bootstrap does
	// not report Retries and Ejected.
	Pools, Unreported uint64

	// These are the greatest values of any one client, because each has a circuit breaker and ejections of its own.
	// LongestWait is in milliseconds, and is a lower bound.
	LongestWait, MostHanging, Ejected uint64
	Fullest                           BreakerUse
}

// Millis returns the sum of the milliseconds for which some requests or connections were open throughout a period.
func Millis(n uint64, period time.Duration) uint64 { return n * uint64(period.Milliseconds()) }

// Use records one client's use of its circuit breaker during a period.
func (s *Saturation) Use(period time.Duration, uses ...BreakerUse) {
	for _, u := range uses {
		s.Fullest = s.Fullest.Fuller(u)
	}
	if s.Fullest.Share() >= NearlyFull {
		s.Saturated = Millis(1, period)
	}
}

func (s *Saturation) sums() [10]*uint64 {
	return [...]*uint64{
		&s.Open, &s.Waiting, &s.Hanging, &s.Queued, &s.Connections, &s.Saturated, &s.Retries, &s.Overflows, &s.Pools, &s.Unreported,
	}
}

// Add adds the saturation of other clients, or of another period.
func (s *Saturation) Add(o Saturation) {
	own := s.sums()
	for i, n := range o.sums() {
		*own[i] = min(*own[i]+*n, maxPackedValue)
	}
	s.LongestWait = max(s.LongestWait, o.LongestWait)
	s.MostHanging = max(s.MostHanging, o.MostHanging)
	s.Ejected = max(s.Ejected, o.Ejected)
	s.Fullest = s.Fullest.Fuller(o.Fullest)
}

// numbers lists all fields in the order of the packed form. Later releases may append others.
func (s *Saturation) numbers() []*uint64 {
	sums := s.sums()
	return append(sums[:], &s.LongestWait, &s.MostHanging, &s.Ejected, (*uint64)(&s.Fullest.Limit), &s.Fullest.Used, &s.Fullest.Allowed)
}

// AppendPacked appends each number as a varint.
func (s *Saturation) AppendPacked(to []byte) []byte {
	for _, n := range s.numbers() {
		to = binary.AppendUvarint(to, min(*n, maxPackedValue))
	}
	return to
}

// UnpackSaturation reads the result of [Saturation.AppendPacked].
func UnpackSaturation(packed []byte) (s Saturation, err error) {
	for _, n := range s.numbers() {
		value, size := binary.Uvarint(packed)
		if size <= 0 || value > maxPackedValue {
			return Saturation{}, ErrMalformed
		}
		*n = value
		packed = packed[size:]
	}
	return s, nil
}

// SaturationRow is what one client reports about one destination.
type SaturationRow struct {
	Kind             Kind
	Service, Version catalog.ServiceName
	// Locality and Cluster are empty for what belongs to no endpoint, such as a circuit breaker.
	Locality catalog.Locality
	Cluster  string
	Saturation
}
