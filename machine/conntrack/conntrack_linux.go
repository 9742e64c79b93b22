package conntrack

import (
	"fmt"
	"net/netip"

	"github.com/mdlayher/netlink"
	"github.com/ti-mo/conntrack"
	"github.com/ti-mo/netfilter"
	"golang.org/x/sys/unix"
)

// These are from linux/netfilter/nf_conntrack_tcp.h and nfnetlink_conntrack.h.
const (
	established                          = 3
	getMessage                           = 1
	statusAttribute, statusMaskAttribute = 3, 26
)

// each visits the TCP connections of this network namespace whose server is selected, and whose status has some bits of a mask.
//
// It decodes one entry at a time. The library's own list would hold the whole table twice, and a node's can have a million entries.
func each(status, mask conntrack.Status, selects func(netip.AddrPort) bool, visit func(*conntrack.Flow, netip.AddrPort)) error {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{MessageBufferSize: 32 << 10}) // the kernel's largest batch
	if err != nil {
		return fmt.Errorf("open conntrack: %w", err)
	}
	defer conn.Close()
	var filter []netfilter.Attribute // kernels before 5.15 ignore it
	if mask != 0 {
		filter = []netfilter.Attribute{
			{Type: statusAttribute, Data: netfilter.Uint32Bytes(uint32(status))},
			{Type: statusMaskAttribute, Data: netfilter.Uint32Bytes(uint32(mask))},
		}
	}
	header := netfilter.Header{SubsystemID: netfilter.NFSubsysCTNetlink, MessageType: getMessage, Flags: netlink.Request | netlink.Dump}
	request, err := netfilter.MarshalNetlink(header, filter)
	if err != nil {
		return err
	}
	if _, err := conn.Send(request); err != nil {
		return fmt.Errorf("list conntrack: %w", err)
	}
	for message, err := range conn.ReceiveIter() {
		if err != nil {
			return fmt.Errorf("list conntrack: %w; this needs the kernel module nf_conntrack_netlink", err)
		}
		var event conntrack.Event
		if err := event.Unmarshal(message); err != nil {
			return fmt.Errorf("list conntrack: %w", err)
		}
		f := event.Flow
		server := netip.AddrPortFrom(f.TupleReply.IP.SourceAddress, f.TupleReply.Proto.SourcePort)
		if f.TupleOrig.Proto.Protocol == unix.IPPROTO_TCP && f.Status&mask == status && selects(server) {
			visit(f, server)
		}
	}
	return nil
}

// DeleteUnanswered deletes the translated connections that a selected server has not answered, so that the client's next SYN is
// balanced again. It needs CAP_NET_ADMIN.
func DeleteUnanswered(selects func(server netip.AddrPort) bool) error {
	conn, err := conntrack.Dial(nil)
	if err != nil {
		return fmt.Errorf("open conntrack: %w", err)
	}
	defer conn.Close()
	return each(conntrack.StatusDstNAT, conntrack.StatusDstNAT|conntrack.StatusSeenReply, selects, func(f *conntrack.Flow, _ netip.AddrPort) {
		// With the ID, the kernel deletes no newer connection between the same ports. It fails if the entry has gone.
		_ = conn.Delete(conntrack.Flow{ID: f.ID, Zone: f.Zone, TupleOrig: f.TupleOrig})
	})
}

// List returns the entries whose server is selected. It needs CAP_NET_ADMIN.
func List(selects func(server netip.AddrPort) bool) (entries []Entry, err error) {
	err = each(0, 0, selects, func(f *conntrack.Flow, server netip.AddrPort) {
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
