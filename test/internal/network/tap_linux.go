package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// tapBuffer is how many bytes wait in the kernel for the reader of a tap.
const tapBuffer = 128 << 20

// tap is a packet socket that receives from all links of a namespace.
type tap struct {
	file *os.File
	conn syscall.RawConn
	// wanted selects packets by the index of their link, and by whether the namespace sends them.
	wanted func(link int, outgoing bool) bool
	buffer []byte
}

// networkOrder returns a protocol number as packet sockets have it.
func networkOrder(protocol uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, protocol))
}

func (n *namespace) openTap(wanted func(link int, outgoing bool) bool) (*tap, error) {
	var fd int
	err := n.do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(networkOrder(unix.ETH_P_ALL)))
		return err
	})
	if err != nil {
		return nil, err
	}
	t := &tap{file: os.NewFile(uintptr(fd), "packet socket"), wanted: wanted, buffer: make([]byte, 1<<17)}
	t.conn, err = t.file.SyscallConn()
	if err == nil {
		err = t.setBuffer(tapBuffer)
	}
	if err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

func (t *tap) control(do func(fd int) error) (err error) {
	if closed := t.conn.Control(func(fd uintptr) { err = do(int(fd)) }); closed != nil {
		return closed
	}
	return err
}

func (t *tap) setBuffer(bytes int) error {
	return t.control(func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, bytes) })
}

// whenReadable calls drain whenever packets have arrived, until the tap is closed.
func (t *tap) whenReadable(drain func()) {
	_ = t.conn.Read(func(uintptr) bool {
		drain()
		return false
	})
}

// next returns the next wanted packet, which is valid until the next call, or nil if none waits.
func (t *tap) next() (packet []byte, err error) {
	err = t.control(func(fd int) error {
		for {
			size, from, err := unix.Recvfrom(fd, t.buffer, unix.MSG_TRUNC)
			if errors.Is(err, unix.EAGAIN) {
				return nil
			}
			if err != nil {
				return err
			}
			link := from.(*unix.SockaddrLinklayer)
			if link.Protocol == networkOrder(unix.ETH_P_ARP) || !t.wanted(link.Ifindex, link.Pkttype == unix.PACKET_OUTGOING) {
				continue
			}
			if size > len(t.buffer) {
				return fmt.Errorf("the capture has missed the end of a packet of %d bytes", size)
			}
			packet = t.buffer[:size]
			return nil
		}
	})
	return packet, err
}

// checkDrops fails if the kernel has had no room for packets since the last call.
func (t *tap) checkDrops() error {
	return t.control(func(fd int) error {
		stats, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
		if err == nil && stats.Drops > 0 {
			err = fmt.Errorf("the capture has missed %d packets; send less, or capture fewer hosts", stats.Drops)
		}
		return err
	})
}

func (t *tap) close() error { return t.file.Close() }
