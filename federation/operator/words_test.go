package operator

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/policy/policycheck"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/peering/rpc"
)

func FuzzParsePolicy(f *testing.F) {
	for _, seed := range []string{`{}`, `{"regionOrder":["a"]}`, `{"ramp":"1s"}`, `{"x":1}`, `{} {}`, `{"weights":{"a/b":1}}`, `{"safety":{"minRegions":2,"minEndpointsPercent":50,"gates":["a"]}}`} {
		f.Add("default", []byte(seed))
	}
	f.Fuzz(func(t *testing.T, name string, spec []byte) {
		p, err := parsePolicy(name, spec)
		if err == nil {
			if errs := locality.ValidatePolicy(name, p); len(errs) > 0 {
				t.Errorf("took an invalid policy: %v", errs)
			}
			_ = policycheck.UnknownRegions(p, []string{"a"})
		} else if rpc.Reason(err) != "INVALID" {
			t.Errorf("expected INVALID, found %v", err)
		}
	})
}

func TestRefusalsCrossTheWireWithTheirCode(t *testing.T) {
	for _, c := range []struct {
		err    error
		code   codes.Code
		reason string
	}{
		{state.ErrInvalid, codes.InvalidArgument, "INVALID"},
		{state.ErrTokenUnknown, codes.NotFound, "TOKEN_UNKNOWN"},
		{fmt.Errorf("x: %w", state.ErrSourceTaken), codes.FailedPrecondition, "SOURCE_TAKEN"},
		{&state.NotLeaderError{}, codes.FailedPrecondition, "NOT_LEADER"},
		{state.ErrUncertain, codes.Aborted, "UNCERTAIN"},
		{fmt.Errorf("x: %w", context.DeadlineExceeded), codes.FailedPrecondition, "NO_ANSWER"},
		{errors.New("odd"), codes.Internal, "INTERNAL"},
		{rpc.Error(codes.NotFound, "MINE", "x"), codes.NotFound, "MINE"},
	} {
		wants(t, refused(c.err), c.code, c.reason)
	}
	if refused(nil) != nil {
		t.Error("expected nil of nil")
	}
	if err := externalError(errors.New("in words")); status.Convert(err).Message() != "in words" || rpc.Reason(err) != "REFUSED" {
		t.Errorf("found %v", err)
	}
}

func TestLargeDocumentsAreWrittenInSeveralWholeCommands(t *testing.T) {
	var sets []catalog.EndpointSet
	for i := range 1201 {
		sets = append(sets, set("c", "api", fmt.Sprintf("s%d", i), "10.0.0.1"))
	}
	total := 0
	for _, part := range batches(sets) {
		if len(part) == 0 || len(part) > maxSetsAtOnce {
			t.Errorf("a part of %d sets", len(part))
		}
		total += len(part)
	}
	if total != len(sets) {
		t.Errorf("expected %d sets, found %d", len(sets), total)
	}
	big := set("c", "api", "big")
	for i := range 9000 {
		big.Endpoints = append(big.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: netip.MustParseAddr("10.0.0.1"), Weight: 1, Hostname: strings.Repeat("h", 60)})
	}
	if parts := batches([]catalog.EndpointSet{big, big, big}); len(parts) != 3 {
		t.Errorf("expected a command for each large set, found %d", len(parts))
	}
	if parts := batches(nil); parts != nil {
		t.Errorf("expected none, found %v", parts)
	}
}
