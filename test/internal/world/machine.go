package world

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/installed"
	"github.com/federator/federator/test/support/sandbox"
)

// Machine is a machine of a region. Several values can stand for the same machine, each with its own Setup and limits.
type Machine struct {
	// Setup is a shell script that prepares the mount namespace of each command that is started from now on.
	Setup string

	*hardware
	w       *World
	cgroups []string
}

// hardware is what the values for one machine share.
type hardware struct {
	place
	region, name string
	// host is the place of a machine that is not on loopback.
	host *network.Host
}

// place is a host of the network, or a loopback address.
type place interface {
	fleet.Machine
	Listen(network, address string) (net.Listener, error)
	ListenPacket(network, address string) (net.PacketConn, error)
}

type loopback struct {
	net.Dialer
	fleet   *fleet.Fleet
	address string
}

func (l *loopback) Address() string           { return l.address }
func (l *loopback) Start(cmd *exec.Cmd) error { return l.fleet.Start(cmd) }

func (l *loopback) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

func (l *loopback) ListenPacket(network, address string) (net.PacketConn, error) {
	return net.ListenPacket(network, address)
}

// Machine returns a machine of a region, and creates it if the region has none of that name.
func (w *World) Machine(region, name string) *Machine {
	w.Helper()
	m, err := w.machine(region, name)
	w.Must(err)
	return m
}

// NewMachine creates a machine whose name does not matter.
func (w *World) NewMachine(region string) *Machine {
	w.Helper()
	return w.Machine(region, w.unique("machine"))
}

func (w *World) machine(region, name string) (*Machine, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := &hardware{region: region, name: name}
	if known := w.machines[h.String()]; known != nil {
		return &Machine{hardware: known, w: w}, nil
	}
	if w.Net == nil {
		h.place = &loopback{fleet: w.Fleet, address: w.Address()}
	} else {
		host, err := w.Net.Host(region, name)
		if err != nil {
			return nil, err
		}
		h.place, h.host = host, host
	}
	w.machines[h.String()] = h
	return &Machine{hardware: h, w: w}, nil
}

// String returns "region/name".
func (h *hardware) String() string { return h.region + "/" + h.name }

// Region is the name of the machine's region.
func (h *hardware) Region() string { return h.region }

// IP is the machine's current address.
func (h *hardware) IP() netip.Addr { return netip.MustParseAddr(h.Address()) }

// Host returns the machine's host, which can drop its packets. It ends the test on loopback.
func (m *Machine) Host() *network.Host {
	m.w.Helper()
	if m.host == nil {
		m.w.Fatalf("%v has no network namespace: use world.New instead of world.OnLoopback", m)
	}
	return m.host
}

// Command returns a command for the machine. Its environment has only what a program needs to find others.
func (m *Machine) Command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = m.w.Dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "FEDERATOR_ENVOY=" + installed.Envoy()}
	return cmd
}

// Start starts a command on the machine, with the world's name server, the machine's Setup and its limits.
func (m *Machine) Start(cmd *exec.Cmd) error {
	box := sandbox.Sandbox{Setup: m.Setup, Cgroups: m.cgroups}
	m.w.mu.Lock()
	if m.w.outside != nil {
		box.Files = map[string]string{"/etc/resolv.conf": m.w.outside.resolvConf}
	}
	m.w.mu.Unlock()
	box.Wrap(cmd)
	return m.place.Start(cmd)
}

// Exec runs a command line to its end, or kills it when the world's patience ends. It may be called from any goroutine.
func (m *Machine) Exec(args ...string) fleet.Result {
	var out, errOut strings.Builder
	cmd := m.Command(args...)
	cmd.Stdout, cmd.Stderr = &out, &errOut
	cmd.WaitDelay = time.Second // a child that survives it keeps its output open
	if err := m.Start(cmd); err != nil {
		return fleet.Result{Args: args, Err: err.Error(), Code: -1}
	}
	defer time.AfterFunc(m.w.Patience, func() { _ = cmd.Process.Kill() }).Stop()
	_ = cmd.Wait() // the code says how it ended
	return fleet.Result{Args: args, Out: out.String(), Err: errOut.String(), Code: cmd.ProcessState.ExitCode()}
}

// Connect opens and closes a TCP connection from the machine.
func (m *Machine) Connect(address string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := m.DialContext(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("%v: %w", m, err)
	}
	return conn.Close()
}
