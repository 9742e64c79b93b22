package translate

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/policy/traffic"
)

// ConfigureFilter sets the configuration of an HTTP filter for a route or a virtual host.
func ConfigureFilter(configs *map[string]*anypb.Any, filter string, config proto.Message) {
	if *configs == nil {
		*configs = map[string]*anypb.Any{}
	}
	(*configs)[filter] = Pack(config)
}

func OptionalDuration(d *traffic.Duration) *durationpb.Duration {
	if d == nil {
		return nil
	}
	return durationpb.New(time.Duration(*d))
}

func DurationOr(d *traffic.Duration, fallback time.Duration) *durationpb.Duration {
	if d == nil {
		return durationpb.New(fallback)
	}
	return OptionalDuration(d)
}

func NumberOr(n *uint32, fallback uint32) *wrapperspb.UInt32Value {
	if n == nil {
		return wrapperspb.UInt32(fallback)
	}
	return wrapperspb.UInt32(*n)
}
