//go:build e2e

package traffic

import (
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/grpclog"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/parallel"
	"github.com/federator/federator/test/support/requests"
)

// regions are in the order in which the clients of west fail over.
var regions = []string{"west", "east", "south"}

// defaultPolicy moves traffic without a ramp, so that tests need not wait for one.
var defaultPolicy = requests.PolicyDocument("default", "{regionOrder: [west, east, south], ramp: 0s}")

func TestMain(m *testing.M) {
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	}
	parallel.Limit(12)
	defer wholeRun.cleanUp()
	fleet.Main(m)
}

// sharedFederation starts the federation for the first test that needs it. TestMain stops it.
var sharedFederation = sync.OnceValue(func() *fleet.Fleet {
	f := fleet.New(wholeRun, fleet.Program(wholeRun))
	f.Grow(1, regions...)
	policy := f.Write("policy.yaml", defaultPolicy)
	succeeds := func(region string, args ...string) {
		await.Until(f, patience, fmt.Sprint(args, " in ", region), func() error { return f.Replicas(region)[0].CLI(args...).Failure() })
	}
	succeeds("west", "apply", "-f", policy)
	for _, region := range regions {
		succeeds(region, "get", "policy", "default")
	}
	return f
})

// wholeRun owns what outlives a single test.
var wholeRun = &suiteTB{}

// suiteTB is the part of testing.TB that package fleet uses, for the whole test binary.
type suiteTB struct {
	testing.TB
	failed   atomic.Bool
	mu       sync.Mutex
	cleanups []func()
}

func (s *suiteTB) Helper()                         {}
func (s *suiteTB) Failed() bool                    { return s.failed.Load() }
func (s *suiteTB) Logf(format string, args ...any) { fmt.Printf(format+"\n", args...) }
func (s *suiteTB) Fatal(args ...any)               { s.Fatalf("%s", fmt.Sprint(args...)) }

func (s *suiteTB) Errorf(format string, args ...any) { s.Fatalf(format, args...) }

// Fatalf ends the test binary, because no test can run without the federation.
func (s *suiteTB) Fatalf(format string, args ...any) {
	s.failed.Store(true)
	s.cleanUp()
	panic("the shared federation failed: " + fmt.Sprintf(format, args...))
}

func (s *suiteTB) Cleanup(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cleanups = append(s.cleanups, do)
}

func (s *suiteTB) cleanUp() {
	s.mu.Lock()
	cleanups := s.cleanups
	s.cleanups = nil
	s.mu.Unlock()
	for _, do := range slices.Backward(cleanups) {
		do()
	}
}
