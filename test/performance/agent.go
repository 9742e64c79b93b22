package performance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/supportpb"
	"github.com/federator/federator/test/support/fleet"
)

// ProfilesVariable names the directory that receives profiles. Without it none are taken.
const ProfilesVariable = "FEDERATOR_PERFORMANCE_PROFILES"

const (
	region   = "one"
	patience = 3 * time.Minute
)

// Agent is the only replica of a federation of its own. It ends with the test.
type Agent struct {
	*fleet.Replica
	Fleet    *fleet.Fleet
	Services *Services
}

// NewFleet returns an empty fleet of the binary under test.
func NewFleet(tb testing.TB) *fleet.Fleet {
	tb.Helper()
	if _, err := os.Stat("/proc/self/schedstat"); err != nil {
		tb.Skipf("the measurements need Linux: %v", err)
	}
	root, err := moduleRoot()
	if err != nil {
		tb.Fatal(err)
	}
	binary, err := fleet.Binary(root, tb.TempDir())
	if err != nil {
		tb.Fatal(err)
	}
	return fleet.New(tb, binary)
}

func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "federator")); err == nil {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("the working directory is not in federator's source tree"), err)
}

// StartAgent starts an agent with the services in its services file, and waits until DNS answers for them.
func StartAgent(tb testing.TB, services *Services) *Agent {
	tb.Helper()
	f := NewFleet(tb)
	f.Serve(region, services.File())
	a := &Agent{Replica: f.Init(region), Fleet: f, Services: services}
	if services.Count > 0 {
		a.AwaitService(0)
		a.AwaitService(services.Count - 1)
	}
	return a
}

// AwaitService polls until DNS answers with the current addresses of service i, and returns the time of that answer.
func (a *Agent) AwaitService(i int) time.Time {
	a.Fleet.Helper()
	name, want := a.Services.DNSName(i), a.Services.Addresses(i)
	return Poll(a.Fleet, "DNS to answer for "+name, func() error {
		found, err := a.Lookup(name)
		if err != nil {
			return err
		}
		return checkAnswer(found, want)
	})
}

// checkAnswer accepts a full answer that contains only current addresses.
func checkAnswer(found, current []string) error {
	const maxAnswers = 8 // the agent's default
	stale := func(address string) bool { return !slices.Contains(current, address) }
	if want := min(len(current), maxAnswers); len(found) != want || slices.ContainsFunc(found, stale) {
		return fmt.Errorf("got %v, want %d of %v", found, want, current)
	}
	return nil
}

// Poll calls try until it succeeds, and returns the time at which it did. The pause between
// calls is 1 % of the time waited so far, so polling costs little CPU and little precision.
func Poll(tb testing.TB, what string, try func() error) time.Time {
	tb.Helper()
	for began := time.Now(); ; {
		err := try()
		now := time.Now()
		if err == nil {
			return now
		}
		if now.Sub(began) > patience {
			tb.Fatalf("waiting %v for %s: %v", patience, what, err)
		}
		pause(max(200*time.Microsecond, now.Sub(began)/100))
	}
}

// CPUTime returns the CPU time that the agent has used since it started.
func (a *Agent) CPUTime() time.Duration { return CPUTime(a.Fleet, a.PID()) }

// AwaitIdle waits until the agent has used less than a tenth of a core for the length of window.
func (a *Agent) AwaitIdle(window time.Duration) {
	a.Fleet.Helper()
	Poll(a.Fleet, "the agent to become idle", func() error {
		before := a.CPUTime()
		time.Sleep(window)
		if used := a.CPUTime() - before; used > window/10 {
			return fmt.Errorf("it used %v of CPU time in %v", used, window)
		}
		return nil
	})
}

// ProfileCPU starts a CPU profile of the given length if profiles are enabled. The returned
// function waits until it is saved as NAME.cpu.pprof.
func (a *Agent) ProfileCPU(name string, length time.Duration) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.saveProfile(name, &supportpb.ProfileRequest{Name: "cpu", Duration: durationpb.New(length)})
	}()
	return func() { <-done }
}

// ProfileHeap saves NAME.heap.pprof if profiles are enabled.
func (a *Agent) ProfileHeap(name string) {
	a.saveProfile(name, &supportpb.ProfileRequest{Name: "heap"})
}

func (a *Agent) saveProfile(name string, request *supportpb.ProfileRequest) {
	dir := os.Getenv(ProfilesVariable)
	if dir == "" {
		return
	}
	conn, err := grpc.NewClient("unix:"+a.Sock, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		a.Fleet.Error(err)
		return
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	profile, err := supportpb.NewSupportClient(conn).GetProfile(ctx, request)
	if err == nil {
		path := filepath.Join(dir, name+"."+request.GetName()+".pprof")
		err = errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(path, profile.GetContent(), 0o644))
	}
	if err != nil {
		a.Fleet.Errorf("save the %s profile %s: %v", request.GetName(), name, err)
	}
}
