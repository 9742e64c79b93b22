package evacuation

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
)

func TestWeakens(t *testing.T) {
	for _, c := range []struct {
		name     string
		percent  uint32
		duration time.Duration
		scope    *pb.EvacuationScope
		forced   bool
		want     bool
	}{
		{name: "longer", percent: 100, duration: 2 * time.Hour},
		{name: "shorter", percent: 100, duration: time.Minute, want: true},
		{name: "a smaller share", percent: 50, duration: 2 * time.Hour, want: true},
		{name: "a larger share", percent: 50, duration: time.Hour, scope: &pb.EvacuationScope{Percent: 25}},
		{name: "no longer forced", percent: 100, duration: 2 * time.Hour, forced: true, want: true},
		{name: "stopped", want: true},
		{name: "stopped during its return", scope: &pb.EvacuationScope{Percent: 100, Phase: "return"}},
	} {
		current := &pb.EvacuationInfo{Remaining: durationpb.New(time.Hour), Scope: c.scope, Forced: c.forced}
		if got := weakens(&evacuationpb.StartRequest{Percent: c.percent, Duration: durationpb.New(c.duration)}, current); got != c.want {
			t.Errorf("%s: found %t", c.name, got)
		}
	}
}

func TestIsAnothers(t *testing.T) {
	const socket, person = "uid:0@west-0", "spiffe://acme.example/operator/ops"
	for _, c := range []struct {
		name, starter, actor, reason string
		percent                      uint32
		want                         bool
	}{
		{name: "another replica's user", starter: socket, actor: "uid:0@east-0", reason: "power work", percent: 50, want: true},
		{name: "the same certificate", starter: person, actor: person, percent: 50},
		{name: "the same socket and reason", starter: socket, actor: socket, reason: "power work", percent: 50},
		{name: "the same socket, without the reason", starter: socket, actor: socket, percent: 50, want: true},
		{name: "the same socket stops it", starter: socket, actor: socket},
	} {
		current := &pb.EvacuationInfo{Reason: "power work", Meta: &pb.ObjectMeta{Actor: c.starter}}
		if got := isAnothers(current, &evacuationpb.StartRequest{Percent: c.percent, Reason: c.reason}, c.actor); got != c.want {
			t.Errorf("%s: found %t", c.name, got)
		}
	}
}

func TestIsEnding(t *testing.T) {
	for _, c := range []struct {
		held, left time.Duration
		want       bool
	}{
		{held: 2 * time.Hour, left: 11 * time.Minute},
		{held: 2 * time.Hour, left: 9 * time.Minute, want: true},
		{held: 2 * time.Hour, left: -time.Minute},
		{held: 10 * time.Minute, left: 9 * time.Minute},
		{held: 10 * time.Minute, left: 30 * time.Second, want: true},
		{held: time.Minute, left: time.Second},
	} {
		if got := isEnding(c.held, c.left); got != c.want {
			t.Errorf("%s of %s: found %t", c.left, c.held, got)
		}
	}
}
