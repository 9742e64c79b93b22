package connectiontest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// RoundTripLine precedes the duration that the hidden command prints for [RoundTrip].
const RoundTripLine = "round trip: "

// MaxRoundTrip is the limit between the clusters of one region. The zones of a cloud region are well below it, and two
// cloud regions are almost always above it. Every write of a region waits for a round trip, and its clients regard all
// of its endpoints as near.
const MaxRoundTrip = 10 * time.Millisecond

// roundTripSamples is the number of connections that are timed. A busy machine delays some of them, but rarely all.
const roundTripSamples = 8

// RoundTrip returns the shortest time in which a TCP connection opens, to the first address that accepts connections.
// A time within [MaxRoundTrip] ends the measurement.
func RoundTrip(ctx context.Context, addresses []string) (time.Duration, error) {
	errs := []error{errors.New("no replica accepts connections")}
	for _, address := range addresses {
		shortest, err := shortestHandshake(ctx, address)
		if err == nil {
			return shortest, nil
		}
		errs = append(errs, err)
	}
	return 0, errors.Join(errs...)
}

func shortestHandshake(ctx context.Context, address string) (time.Duration, error) {
	dialer := net.Dialer{Timeout: attemptTimeout}
	shortest := attemptTimeout
	for n := 0; n < roundTripSamples && shortest > MaxRoundTrip; n++ {
		began := time.Now()
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err != nil {
			return 0, err
		}
		shortest = min(shortest, time.Since(began))
		address = conn.RemoteAddr().String() // later samples do not include a lookup
		_ = conn.Close()
	}
	return shortest, nil
}

// TooFar describes a round-trip time above the limit.
func TooFar(roundTrip time.Duration) string {
	return fmt.Sprintf("a round trip takes %s, and the limit within a region is %s", roundTrip.Round(100*time.Microsecond), MaxRoundTrip)
}
