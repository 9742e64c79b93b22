package capture

import (
	"context"
	"net/netip"
)

// A Gap is a protection that the capture rules lack, because the kernel lacks a part of nftables.
type Gap struct {
	// Lacks names that part, and Effect says what happens without it.
	Lacks, Effect string
	// Minor is true if ordinary pods notice nothing.
	Minor bool
	// beacon is a loopback address that the table redirects if it has the gap.
	beacon netip.Addr
}

// GapMessage is what a pod's agent logs for each gap, with [Gap.Lacks] in the field "lacks". "federator check" reads it there.
const GapMessage = "the capture rules are incomplete, because the kernel of this node lacks a part of nftables"

var (
	withoutSocket = Gap{
		Lacks: "nft_socket",
		Effect: "a connection to a port on which the program does not listen is accepted and then closed, so the caller does not try " +
			"another pod; and the program's new connections are refused while Envoy restarts, instead of waiting",
		beacon: netip.AddrFrom4([4]byte{127, 47, 44, 4}),
	}
	withoutSets = Gap{
		Lacks: "the dynamic sets of Linux 5.4",
		Effect: "a permissive port takes a TLS handshake that is 250 ms late for plaintext, and a connection that is half-closed " +
			"before Envoy has read it fails",
		beacon: netip.AddrFrom4([4]byte{127, 47, 44, 5}),
	}
	withoutFIB = Gap{
		Lacks:  "nft_fib",
		Effect: "TCP connections that the pod forwards for others, as a VPN does, fail",
		Minor:  true,
		beacon: netip.AddrFrom4([4]byte{127, 47, 44, 6}),
	}
)

// AllGaps returns every gap that a table can have.
func AllGaps() []Gap { return []Gap{withoutSocket, withoutSets, withoutFIB} }

// Gaps returns those of the table in the caller's network namespace. It needs no privileges.
func Gaps(ctx context.Context) (gaps []Gap, err error) {
	listener, err := listenForBeacons()
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	for _, gap := range AllGaps() {
		if isRedirected(ctx, gap.beacon, listener) {
			gaps = append(gaps, gap)
		}
	}
	return gaps, nil
}
