package sockets

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// ListServed returns the listeners and the established connections whose local port is one of some. It needs no privileges.
func (n Namespace) ListServed(ports []uint16) ([]TCP, error) {
	return n.listPorts(1<<Established|1<<Listen, ports)
}

func (n Namespace) listPorts(states uint32, ports []uint16) ([]TCP, error) {
	// The kernel applies this program of struct inet_diag_bc_op. It rejects a socket by jumping 4 bytes past the end.
	const atLeast, atMost = 2, 3
	operation := func(code, yes uint8, no uint16) []byte { return native.AppendUint16([]byte{code, yes}, no) }
	program := slices.Concat(
		operation(atLeast, 8, 20), operation(0, 0, slices.Min(ports)),
		operation(atMost, 8, 12), operation(0, 0, slices.Max(ports)))
	filter, err := netlink.MarshalAttributes([]netlink.Attribute{{Type: filterAttribute, Data: program}})
	if err != nil {
		return nil, err
	}
	all, err := n.list(states, filter)
	return slices.DeleteFunc(all, func(s TCP) bool { return !slices.Contains(ports, s.Local.Port()) }), err
}

// Get returns the current state of a socket. It fails if the socket has ended.
func (n Namespace) Get(id ID) (TCP, error) {
	messages, err := n.request(unix.SOCK_DIAG_BY_FAMILY, 0, id, listedStates, nil)
	if err != nil {
		return TCP{}, err
	}
	if len(messages) != 1 {
		return TCP{}, fmt.Errorf("expected one socket from the kernel, found %d", len(messages))
	}
	return parse(messages[0].Data)
}

// EndsHere reports whether connections to a local address reach a socket of this network namespace. They do not if a rule forwards
// them to a container. It leaves the handshake unfinished, so that the server's program does not notice.
func EndsHere(ctx context.Context, to netip.AddrPort) bool {
	halfOpen := func(_, _ string, socket syscall.RawConn) error {
		return socket.Control(func(fd uintptr) { // without these options, the program sees a connection that sends nothing
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
			_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		})
	}
	conn, err := (&net.Dialer{Timeout: time.Second, KeepAlive: -1, Control: halfOpen}).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return false
	}
	defer conn.Close()
	found, _ := Namespace{}.listPorts(1<<SynReceived|1<<Established, []uint16{to.Port()}) // after an error there is none
	return slices.ContainsFunc(found, func(s TCP) bool { return s.Remote.String() == conn.LocalAddr().String() })
}

// Endings has the last state of each connection that ends, however short it was. TIME_WAIT shows only those that the server has
// closed first.
type Endings struct {
	conn *netlink.Conn
	// isLosing is true from an overflow until the queue is empty. The kernel drops all endings in that time, and says so only once.
	isLosing bool
}

// WatchEndings subscribes to the connections whose local port is one of some, as "ss --events" does. If the local address is valid,
// it leaves out those to most other addresses. It needs no privileges.
func (n Namespace) WatchEndings(local netip.Addr, ports []uint16) (*Endings, error) {
	const tcp4Group, tcp6Group = 1, 3
	const localPortOffset, localAddressOffset = unix.NLMSG_HDRLEN + 4, unix.NLMSG_HDRLEN + 8
	const queueBytes = 1 << 20 // about 1,500 endings, unless net.core.rmem_max allows less
	var program []bpf.Instruction
	if local.IsValid() { // its last four bytes are at the start of the field for a socket of IPv4, and at the end for one of IPv6
		address := local.As16()
		last := binary.BigEndian.Uint32(address[12:])
		program = []bpf.Instruction{
			bpf.LoadAbsolute{Off: localAddressOffset, Size: 4}, bpf.JumpIf{Val: last, SkipTrue: 3},
			bpf.LoadAbsolute{Off: localAddressOffset + 12, Size: 4}, bpf.JumpIf{Val: last, SkipTrue: 1},
			bpf.RetConstant{},
		}
	}
	program = append(program, bpf.LoadAbsolute{Off: localPortOffset, Size: 2})
	for _, port := range ports {
		program = append(program, bpf.JumpIf{Val: uint32(port), SkipFalse: 1}, bpf.RetConstant{Val: 1 << 16})
	}
	filter, err := bpf.Assemble(append(program, bpf.RetConstant{}))
	if err != nil {
		return nil, err
	}
	conn, err := n.dialDiag()
	if err != nil {
		return nil, err
	}
	err = errors.Join(conn.SetBPF(filter), conn.SetReadBuffer(queueBytes), conn.JoinGroup(tcp4Group), conn.JoinGroup(tcp6Group))
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &Endings{conn: conn}, nil
}

// Next waits for a connection to end, or for [Endings.Close]. It returns up to limit of them, and whether the kernel has dropped any
// since the last call. It reads the socket itself, because the library allocates a page and makes two system calls for each message.
func (e *Endings) Next(limit int) (ended []TCP, lost bool, err error) {
	socket, err := e.conn.SyscallConn()
	if err != nil {
		return nil, false, err
	}
	lost = e.isLosing
	var buffer [2048]byte
	closedErr := socket.Read(func(fd uintptr) bool {
		for len(ended) < limit && err == nil {
			switch n, readErr := unix.Read(int(fd), buffer[:]); readErr {
			case nil:
				var s TCP
				s, err = parse(buffer[min(n, unix.NLMSG_HDRLEN):n])
				ended = append(ended, s)
			case unix.ENOBUFS:
				e.isLosing = true
				lost = true
			case unix.EAGAIN:
				e.isLosing = false
				return lost || len(ended) > 0
			default:
				err = readErr
			}
		}
		return true
	})
	return ended, lost, errors.Join(err, closedErr)
}

// Close ends the subscription.
func (e *Endings) Close() error { return e.conn.Close() }

// FindFiles returns a file of each socket whose process is in the namespace, and may be inspected, by the socket's inode.
func (n Namespace) FindFiles() map[uint32]File {
	found := map[uint32]File{}
	processes, _ := os.ReadDir("/proc") // without it, no file is found
	for _, process := range processes {
		if pid, err := strconv.Atoi(process.Name()); err == nil && n.Has(pid) {
			maps.Copy(found, FilesOf(pid))
		}
	}
	return found
}

// Listens reports whether a process has a listener on one of some ports.
func Listens(pid int, ports []uint16) bool {
	listeners, _ := Namespace{}.listPorts(1<<Listen, ports) // after an error there is none
	files := FilesOf(pid)
	return slices.ContainsFunc(listeners, func(s TCP) bool { return files[s.Inode] != File{} })
}

// FilesOf returns the sockets of one process, by inode.
func FilesOf(pid int) map[uint32]File {
	found := map[uint32]File{}
	paths, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/fd/*") // the pattern is valid
	for _, path := range paths {
		var inode uint32
		target, _ := os.Readlink(path) // it may have been closed
		if _, err := fmt.Sscanf(target, "socket:[%d]", &inode); err == nil {
			f := File{process: pid}
			f.number, _ = strconv.Atoi(filepath.Base(path))
			found[inode] = f
		}
	}
	return found
}

// Shutdown ends a connection of another process in the orderly way, so that both its program and its peer read an end of file.
// It needs the permission to trace that process. It does nothing if the file is no longer that of the connection.
func Shutdown(s TCP, f File) error {
	return borrow(s, f, func(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RDWR) }) // it fails only if the connection has ended
}

// Abort is like [Shutdown], but its program gets ECONNRESET. Unlike [Namespace.Reset], it needs no option of the kernel.
func Abort(s TCP, f File) error {
	return borrow(s, f, func(fd int) {
		nowhere := unix.RawSockaddr{Family: unix.AF_UNSPEC} // connect(2) dissolves the association
		_, _, _ = unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere))
	})
}

// borrow calls use with a copy of another process's socket.
func borrow(s TCP, f File, use func(fd int)) error {
	if f.process == 0 {
		return errors.New("its process belongs to another user, or to another container")
	}
	process, err := unix.PidfdOpen(f.process, 0)
	if err != nil {
		return fmt.Errorf("pidfd_open: %w", err)
	}
	defer unix.Close(process)
	fd, err := unix.PidfdGetfd(process, f.number, 0)
	if errors.Is(err, unix.EBADF) {
		return nil
	} else if err != nil {
		return fmt.Errorf("pidfd_getfd: %w", err)
	}
	defer unix.Close(fd)
	if cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE); err == nil && cookie == s.ID.Cookie() {
		use(fd)
	}
	return nil
}
