package acme

import (
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/internal/problem"
)

var (
	codeACMEUpdateRefused = problem.PublicDNS.Declare("acme-update-refused", problem.Warning, "ACME update was refused",
		problem.See("../ingress/acme.md"))
	codeACMENotListening = problem.PublicDNS.Declare("acme-not-listening", problem.Error, "ACME update port cannot be opened")
)

// reportFor is how long a refusal is reported. Clients try again within that time.
const reportFor = time.Hour

// Refusal is an update that was not accepted.
type Refusal struct {
	Reason string
	At     time.Time
}

// noteUpdate takes the result of an update by a key that exists. It logs each new reason.
func (s *Service) noteUpdate(key zonerecords.KeyName, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.refusals, key)
		return
	}
	if s.refusals[key].Reason != err.Error() {
		s.Log.Warn("refused the update of an ACME client", "key", key.String(), "reason", err)
	}
	s.refusals[key] = Refusal{err.Error(), time.Now()}
}

// noteUnknownKey only logs, and rarely, because anybody who reaches the port can send such an update.
func (s *Service) noteUnknownKey(key zonerecords.KeyName, from net.Addr) {
	s.unknownKeys.Do(func() {
		s.Log.Warn("refused an ACME update, because the region has no such key; its name is NAME.NAMESPACE.CLUSTER",
			"key", key.String(), "from", from.String())
	})
}

func (s *Service) noteObstacle(address string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.obstacles, address)
		return
	}
	if s.obstacles[address] == "" {
		s.Log.Error("cannot listen for ACME updates; retrying while everything else runs", "error", err)
	}
	s.obstacles[address] = err.Error()
}

// Snapshot is what check needs to know of a replica's ACME updates.
type Snapshot struct {
	Replica string
	// Refusals has the last update of each key, if that was refused.
	Refusals map[zonerecords.KeyName]Refusal
	// Obstacles say why addresses cannot be opened.
	Obstacles []string
}

func (s *Service) snapshot() feature.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.refusals, func(key zonerecords.KeyName, r Refusal) bool {
		return time.Since(r.At) > reportFor || s.secretOf(key.String()) == nil
	})
	return Snapshot{s.Self.Name, maps.Clone(s.refusals), slices.Sorted(maps.Values(s.obstacles))}
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(f *feature.Facts) (out []feature.Problem) {
	if len(s.Obstacles) > 0 {
		out = append(out, feature.Problem{
			Code:     codeACMENotListening,
			Subject:  "replica " + s.Replica,
			Affects:  feature.OfRegion(f.Region),
			Expected: "it accepts the updates of ACME clients",
			Found:    strings.Join(s.Obstacles, "; "),
			Action:   "free the address, or change publicDNS.updateListen; the replica keeps trying",
		})
	}
	for key := range s.Refusals {
		out = append(out, feature.Problem{
			Code:     codeACMEUpdateRefused,
			Subject:  "ACME key " + key.String(),
			Affects:  feature.OfRegion(f.Region),
			Expected: "its client can publish challenges, so that certificates are renewed",
			Found:    s.Refusals[key].Reason,
			Action:   "remove the cause, and let the client order the certificate again",
			Since:    s.Refusals[key].At,
		})
	}
	return out
}
