package world

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/network"
)

// PowerOff kills all processes of the machine, and no FIN or RST leaves it. Its files remain.
func (m *Machine) PowerOff() {
	m.w.Helper()
	h := m.Host()
	// The socket keeps the namespace, so that no other machine gets its ID before the leftovers are removed.
	holder, err := h.ListenPacket("udp", "127.0.0.1:0")
	m.w.Must(err)
	defer holder.Close()
	m.w.Must(h.PowerOff())
	m.w.Must(removeSidecarLeftovers(h))
	for _, r := range m.w.Replicas(m.region) {
		if r.Name == m.name && r.Running() {
			r.Kill() // it has been killed, and this waits until that shows
		}
	}
}

// PowerOn boots the machine with its address, and starts no process. Call [Process.Restart] or the Start of its replica.
func (m *Machine) PowerOn() {
	m.w.Helper()
	m.w.Must(m.Host().PowerOn())
}

// ChangeAddress gives the machine a new address while its processes keep running, and returns the old one.
// [Machine.Address] then returns the new one, which is the next free address of its region.
func (m *Machine) ChangeAddress() (old netip.Addr) {
	m.w.Helper()
	old = m.IP()
	m.w.Must(m.Host().ChangeAddress())
	return old
}

// TakeAddress gives the machine an address that another machine of its region has given up.
func (m *Machine) TakeAddress(ip netip.Addr) {
	m.w.Helper()
	m.w.Must(m.Host().TakeAddress(ip))
}

// endMachines also ends the processes that have outlived their parents.
func (w *World) endMachines() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		holder, err := m.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			continue // it is off
		}
		if err := errors.Join(m.host.KillProcesses(), removeSidecarLeftovers(m.host), holder.Close()); err != nil {
			w.Errorf("clean up after %v: %v", m, err)
		}
	}
}

// removeSidecarLeftovers removes the directories and the cgroups of a killed "federator run --mesh", as a reboot would.
// Their names contain the ID of the host's namespace.
func removeSidecarLeftovers(h *network.Host) error {
	slots := fmt.Sprint(h.NamespaceID(), "-*")
	var errs []error
	dirs, _ := filepath.Glob("/run/federator-mesh/" + slots) // the patterns are valid
	for _, dir := range dirs {
		errs = append(errs, os.RemoveAll(dir))
	}
	memberships, err := os.ReadFile("/proc/self/cgroup")
	_, own, _ := strings.Cut("\n"+string(memberships), "\n0::")
	own, _, _ = strings.Cut(own, "\n")
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		dirs, _ := filepath.Glob(filepath.Join(root, own, "federator-mesh-"+slots))
		for _, dir := range dirs {
			errs = append(errs, cgroup.RemoveTree(dir))
		}
	}
	return errors.Join(append(errs, err)...)
}
