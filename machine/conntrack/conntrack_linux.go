package conntrack

import (
	"fmt"
	"net/netip"

	"github.com/ti-mo/conntrack"
	"golang.org/x/sys/unix"
)

// established is TCP_CONNTRACK_ESTABLISHED, from linux/netfilter/nf_conntrack_tcp.h.
const established = 3

// List returns the entries of this network namespace whose server is selected. It needs CAP_NET_ADMIN.
func List(selects func(server netip.AddrPort) bool) (entries []Entry, err error) {
	conn, err := conntrack.Dial(nil)
	if err != nil {
		return nil, fmt.Errorf("open conntrack: %w", err)
	}
	defer conn.Close()
	all, err := conn.Dump(nil)
	if err != nil {
		return nil, fmt.Errorf("list conntrack: %w; this needs the kernel module nf_conntrack_netlink", err)
	}
	for i := range all {
		f := &all[i]
		server := netip.AddrPortFrom(f.TupleReply.IP.SourceAddress, f.TupleReply.Proto.SourcePort)
		if f.TupleOrig.Proto.Protocol != unix.IPPROTO_TCP || !selects(server) {
			continue
		}
		entries = append(entries, Entry{
			ID:            f.ID,
			Client:        netip.AddrPortFrom(f.TupleOrig.IP.SourceAddress, f.TupleOrig.Proto.SourcePort),
			Dialed:        netip.AddrPortFrom(f.TupleOrig.IP.DestinationAddress, f.TupleOrig.Proto.DestinationPort),
			Server:        server,
			IsAnswered:    f.Status.SeenReply(),
			IsAccepted:    f.Status.Assured(),
			IsEstablished: f.ProtoInfo.TCP != nil && f.ProtoInfo.TCP.State == established,
		})
	}
	return entries, nil
}
