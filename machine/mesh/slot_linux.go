package mesh

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/mesh/capture"
)

const (
	// maxSlots limits the sidecars in one network namespace.
	maxSlots = 32
	// Each slot has one port in each of these ranges, so that one rule of a firewall covers all inbound ones.
	firstInboundPort  = 27450
	firstOutboundPort = firstInboundPort + maxSlots
	firstDNSPort      = firstOutboundPort + maxSlots

	// runDirectory has a directory for each slot.
	runDirectory = "/run/federator-mesh"
)

// slot is the right to some ports, an nftables table, a cgroup and a directory.
//
// Its lock is an abstract Unix socket. That belongs to the network namespace, as the ports and the table do, and the kernel
// releases it when the process ends. So whatever a free slot still has was left by a crash.
type slot struct {
	number int
	// name is unique on the machine.
	name string
	lock net.Listener
}

// lockSlot returns nil if another process has the slot.
func lockSlot(number int) (*slot, error) {
	var namespace unix.Stat_t
	if err := unix.Stat("/proc/thread-self/ns/net", &namespace); err != nil {
		return nil, fmt.Errorf("identify the network namespace: %w; --mesh needs /proc", err)
	}
	lock, err := net.Listen("unix", "@federator-mesh-"+strconv.Itoa(number))
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &slot{number: number, name: fmt.Sprintf("%d-%d", namespace.Ino, number), lock: lock}, nil
}

func (s *slot) inboundPort() uint16   { return uint16(firstInboundPort + s.number) }
func (s *slot) outboundPort() uint16  { return uint16(firstOutboundPort + s.number) }
func (s *slot) dnsPort() uint16       { return uint16(firstDNSPort + s.number) }
func (s *slot) cgroup() string        { return cgroupPrefix + s.name }
func (s *slot) programCgroup() string { return s.cgroup() + "/program" }
func (s *slot) envoyCgroup() string   { return s.cgroup() + "/envoy" }
func (s *slot) dir() string           { return filepath.Join(runDirectory, s.name) }

// clear ends the slot's processes, and removes what it has. The rules go last, so that no process outlives its capture.
func (s *slot) clear(parent *ownCgroup) error {
	if err := parent.remove(s.cgroup()); err != nil {
		return err
	}
	return errors.Join(capture.RemoveProgram(s.number), os.RemoveAll(s.dir()))
}

// cleanUpCrashes clears the slots that have rules and no owner.
func cleanUpCrashes(parent *ownCgroup, log *slog.Logger) error {
	numbers, err := capture.ProgramSlots()
	if err != nil {
		return err
	}
	for _, number := range numbers {
		s, err := lockSlot(number)
		if err != nil {
			return err
		}
		if s == nil {
			continue
		}
		err = s.takeOver(parent, log)
		_ = s.lock.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// takeOver clears a slot that was just locked. A crashed owner may have run in another cgroup than this process.
func (s *slot) takeOver(parent *ownCgroup, log *slog.Logger) error {
	numbers, err := capture.ProgramSlots()
	if err == nil && slices.Contains(numbers, s.number) {
		log.Warn("removing the rules and the processes that an earlier \"federator run --mesh\" left behind", "slot", s.number)
		err = killMembers(s.cgroup())
	}
	if err == nil {
		err = s.clear(parent)
	}
	if err != nil {
		return fmt.Errorf("clean up after an earlier \"federator run --mesh\": %w", err)
	}
	return nil
}

// claimSlot returns the first free slot whose ports no other program uses, and that the program does not want.
func claimSlot(parent *ownCgroup, wanted []uint16, log *slog.Logger) (*slot, error) {
	taken := func(port uint16) bool { return slices.Contains(wanted, port) || inUse(netip.Addr{}, port) }
	for number := range maxSlots {
		s, err := lockSlot(number)
		if err != nil {
			return nil, err
		}
		if s == nil {
			continue
		}
		err = s.takeOver(parent, log)
		if err == nil && !slices.ContainsFunc([]uint16{s.inboundPort(), s.outboundPort(), s.dnsPort()}, taken) {
			return s, nil
		}
		_ = s.lock.Close()
		if err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("at most %d programs of a machine can run with --mesh, and each needs three of the ports %d to %d; "+
		"stop one of them, or what else listens on these ports", maxSlots, firstInboundPort, firstDNSPort+maxSlots-1)
}

// inUse reports whether a program listens on a TCP port of an address. The zero address stands for any.
func inUse(address netip.Addr, port uint16) bool {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: address.AsSlice(), Port: int(port)})
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, unix.EADDRINUSE)
}
