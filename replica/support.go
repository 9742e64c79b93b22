package replica

import (
	"bytes"
	"context"
	"runtime/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/supportpb"
	"github.com/federator/federator/internal/wait"
)

const maxProfileDuration = 5 * time.Minute

// supportServer serves the replica's configuration, metrics and profiles to "federator debug".
type supportServer struct {
	supportpb.UnimplementedSupportServer
	// Config is the configuration as JSON. It names the files of keys, and holds no secret itself.
	Config  []byte
	Metrics prometheus.Gatherer
}

// GetConfig implements [supportpb.SupportServer].
func (s *supportServer) GetConfig(context.Context, *supportpb.Empty) (*supportpb.Content, error) {
	return &supportpb.Content{Content: s.Config}, nil
}

// GetMetrics implements [supportpb.SupportServer].
func (s *supportServer) GetMetrics(context.Context, *supportpb.Empty) (*supportpb.Content, error) {
	families, err := s.Metrics.Gather()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(&out, family); err != nil {
			return nil, err
		}
	}
	return &supportpb.Content{Content: out.Bytes()}, nil
}

// GetProfile implements [supportpb.SupportServer].
func (s *supportServer) GetProfile(ctx context.Context, r *supportpb.ProfileRequest) (*supportpb.Content, error) {
	var out bytes.Buffer
	var err error
	switch r.GetName() {
	case "cpu":
		err = profileCPU(ctx, &out, r.GetDuration().AsDuration())
	case "heap", "goroutine":
		err = pprof.Lookup(r.GetName()).WriteTo(&out, 0)
	default:
		err = status.Errorf(codes.InvalidArgument, "profile %.100q: expected cpu, heap or goroutine", r.GetName())
	}
	return &supportpb.Content{Content: out.Bytes()}, err
}

func profileCPU(ctx context.Context, out *bytes.Buffer, duration time.Duration) error {
	if duration <= 0 || duration > maxProfileDuration {
		return status.Errorf(codes.InvalidArgument, "expected a duration of at most %s for the CPU profile, found %s", maxProfileDuration, duration)
	}
	if pprof.StartCPUProfile(out) != nil {
		return status.Error(codes.FailedPrecondition, "another CPU profile of this replica is in progress; try again when it has ended")
	}
	defer pprof.StopCPUProfile()
	wait.For(ctx, duration)
	return ctx.Err()
}
