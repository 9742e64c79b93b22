package capture

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// This file has the requests that package nftables cannot make.

const (
	// tableOwner is NFT_TABLE_F_OWNER.
	tableOwner = 2
	// headerBytes is the size of the header that precedes the attributes of a message.
	headerBytes = 4
)

// prepareSocket sets the options for one transaction.
func prepareSocket(socket *netlink.Conn) error {
	// The kernel queues all its answers before the first is read.
	if err := socket.SetReadBuffer(1 << 20); err != nil {
		return err
	}
	if err := socket.SetWriteBuffer(1 << 20); err != nil {
		return err
	}
	// A kernel without nftables answers only once, and the library would wait for the other answers forever.
	return socket.SetDeadline(time.Now().Add(10 * time.Second))
}

// request returns a message about a table of the family inet.
func request(kind netlink.HeaderType, flags netlink.HeaderFlags, attributes ...netlink.Attribute) (netlink.Message, error) {
	encoded, err := netlink.MarshalAttributes(attributes)
	return netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind, Flags: netlink.Request | flags},
		Data:   append([]byte{unix.NFPROTO_INET, unix.NFNETLINK_V0, 0, 0}, encoded...),
	}, err
}

// newOwnedTable creates an empty table that only the returned connection can change, and that exists until it is closed.
func newOwnedTable(name string) (*nftables.Conn, *nftables.Table, error) {
	create, err := request(unix.NFT_MSG_NEWTABLE, netlink.Acknowledge|netlink.Create|netlink.Excl,
		netlink.Attribute{Type: unix.NFTA_TABLE_NAME, Data: []byte(name + "\x00")},
		netlink.Attribute{Type: unix.NFTA_TABLE_FLAGS, Data: binary.BigEndian.AppendUint32(nil, tableOwner)})
	if err != nil {
		return nil, nil, err
	}
	var socket *netlink.Conn
	conn, err := nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(opened *netlink.Conn) error {
		socket = opened
		return nil
	}))
	if err != nil {
		return nil, nil, err
	}
	if err := commit(socket, create); err != nil {
		return nil, nil, errors.Join(err, conn.CloseLasting())
	}
	return conn, &nftables.Table{Family: nftables.TableFamilyINet, Name: name}, nil
}

// commit sends a transaction of one message, and waits for its result.
func commit(socket *netlink.Conn, change netlink.Message) error {
	boundary := func(kind netlink.HeaderType) netlink.Message {
		return netlink.Message{
			Header: netlink.Header{Type: kind, Flags: netlink.Request},
			Data:   binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, unix.NFNL_SUBSYS_NFTABLES),
		}
	}
	if err := prepareSocket(socket); err != nil {
		return err
	}
	batch := []netlink.Message{boundary(unix.NFNL_MSG_BATCH_BEGIN), change, boundary(unix.NFNL_MSG_BATCH_END)}
	if _, err := socket.SendMessages(batch); err != nil {
		return err
	}
	_, err := socket.Receive()
	return err
}

// contentOf returns the rules and the flags of a table as the kernel encodes them. It is empty if the table has no rules.
func contentOf(table string) (content []byte, err error) {
	socket, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	if err := prepareSocket(socket); err != nil {
		return nil, err
	}
	for _, query := range []struct {
		kind      netlink.HeaderType
		flags     netlink.HeaderFlags
		attribute uint16
	}{{unix.NFT_MSG_GETRULE, netlink.Dump, unix.NFTA_RULE_TABLE}, {unix.NFT_MSG_GETTABLE, 0, unix.NFTA_TABLE_NAME}} {
		message, err := request(query.kind, query.flags, netlink.Attribute{Type: query.attribute, Data: []byte(table + "\x00")})
		if err != nil {
			return nil, err
		}
		answers, err := socket.Execute(message)
		if errors.Is(err, unix.ENOENT) {
			return nil, nil
		}
		if err != nil || len(answers) == 0 {
			return nil, err
		}
		for _, answer := range answers {
			content = append(content, answer.Data[min(headerBytes, len(answer.Data)):]...) // the header changes with any table
		}
	}
	return content, nil
}
