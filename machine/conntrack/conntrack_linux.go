package conntrack

import (
	"fmt"
	"net/netip"

	"github.com/ti-mo/conntrack"
	"golang.org/x/sys/unix"
)

// established is TCP_CONNTRACK_ESTABLISHED, from linux/netfilter/nf_conntrack_tcp.h.
const established = 3

// each visits the TCP connections of this network namespace whose server is selected. Kernels before 5.15 ignore the filter.
func each(filter conntrack.Filter, selects func(netip.AddrPort) bool, visit func(*conntrack.Conn, *conntrack.Flow, netip.AddrPort)) error {
	conn, err := conntrack.Dial(nil)
	if err != nil {
		return fmt.Errorf("open conntrack: %w", err)
	}
	defer conn.Close()
	all, err := conn.DumpFilter(filter, nil)
	if err != nil {
		return fmt.Errorf("list conntrack: %w; this needs the kernel module nf_conntrack_netlink", err)
	}
	for i := range all {
		f := &all[i]
		server := netip.AddrPortFrom(f.TupleReply.IP.SourceAddress, f.TupleReply.Proto.SourcePort)
		if f.TupleOrig.Proto.Protocol == unix.IPPROTO_TCP && selects(server) {
			visit(conn, f, server)
		}
	}
	return nil
}

// DeleteUnanswered deletes the translated connections that a selected server has not answered, so that the client's next SYN is
// balanced again. It needs CAP_NET_ADMIN.
func DeleteUnanswered(selects func(server netip.AddrPort) bool) error {
	const status, mask = conntrack.StatusDstNAT, conntrack.StatusDstNAT | conntrack.StatusSeenReply
	filter := conntrack.NewFilter().Status(status).StatusMask(uint32(mask))
	return each(filter, selects, func(conn *conntrack.Conn, f *conntrack.Flow, _ netip.AddrPort) {
		if f.Status&mask == status {
			// With the ID, the kernel deletes no newer connection between the same ports. It fails if the entry has gone.
			_ = conn.Delete(conntrack.Flow{ID: f.ID, Zone: f.Zone, TupleOrig: f.TupleOrig})
		}
	})
}

// List returns the entries whose server is selected. It needs CAP_NET_ADMIN.
func List(selects func(server netip.AddrPort) bool) (entries []Entry, err error) {
	err = each(conntrack.NewFilter(), selects, func(_ *conntrack.Conn, f *conntrack.Flow, server netip.AddrPort) {
		entries = append(entries, Entry{
			ID:            f.ID,
			Client:        netip.AddrPortFrom(f.TupleOrig.IP.SourceAddress, f.TupleOrig.Proto.SourcePort),
			Dialed:        netip.AddrPortFrom(f.TupleOrig.IP.DestinationAddress, f.TupleOrig.Proto.DestinationPort),
			Server:        server,
			IsAnswered:    f.Status.SeenReply(),
			IsAccepted:    f.Status.Assured(),
			IsEstablished: f.ProtoInfo.TCP != nil && f.ProtoInfo.TCP.State == established,
		})
	})
	return entries, err
}
