package mesh

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/mesh/capture"
)

// Preflight reports what the machine lacks for a sidecar. It changes nothing, and contacts no replica.
func Preflight(o Options) error {
	if err := o.validate(); err != nil {
		return err
	}
	if err := checkPrivileges(); err != nil {
		return err
	}
	if _, err := findEnvoy(o.Envoy); err != nil {
		return err
	}
	if _, err := capture.ProgramSlots(); err != nil {
		return err
	}
	parent, err := openOwnCgroup()
	if err != nil {
		return err
	}
	return parent.dir.Close()
}

func (o *Options) validate() error {
	switch ports := o.tcpPorts(); {
	case len(ports) > sidecar.MaxMachinePorts:
		return fmt.Errorf("expected at most %d TCP ports with --mesh, found %d", sidecar.MaxMachinePorts, len(ports))
	case len(ports) > 0 && sidecar.VirtualNetwork().Contains(o.Address):
		return fmt.Errorf("the address %s is in %s, which --mesh uses for the addresses of services; pass another --ip",
			o.Address, sidecar.VirtualNetwork())
	}
	return nil
}

func checkPrivileges() error {
	const needs = "--mesh needs root with the capabilities NET_ADMIN, SETUID, SETGID, CHOWN, DAC_OVERRIDE and KILL: " +
		"it writes nftables rules, creates a cgroup for the program, and starts Envoy as another user"
	if uid := os.Geteuid(); uid != 0 {
		return fmt.Errorf("%s. This is user %d; start the command with sudo, and pass --user to keep the program unprivileged", needs, uid)
	}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read the capabilities of this process: %w", err)
	}
	var missing []string
	for _, c := range []struct {
		name string
		bit  uint
	}{
		{"NET_ADMIN", unix.CAP_NET_ADMIN}, {"SETUID", unix.CAP_SETUID}, {"SETGID", unix.CAP_SETGID},
		{"CHOWN", unix.CAP_CHOWN}, {"DAC_OVERRIDE", unix.CAP_DAC_OVERRIDE}, {"KILL", unix.CAP_KILL},
	} {
		if sets[0].Effective&(1<<c.bit) == 0 {
			missing = append(missing, c.name)
		}
	}
	if missing != nil {
		return fmt.Errorf("%s. This process lacks %s; grant that in its unit or its container", needs, strings.Join(missing, ", "))
	}
	return nil
}

func findEnvoy(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("--mesh needs Envoy, and cannot run %.200q: %w; install Envoy 1.40 as docs/mesh/machines.md describes, "+
			"or pass its path with --envoy",
			name, errors.Unwrap(err))
	}
	return path, nil
}
