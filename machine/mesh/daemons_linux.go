package mesh

import (
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// The C library can ask a daemon for addresses instead of sending DNS queries. Those of the daemon are not captured, so
// the program would get the addresses of endpoints, to which no route applies. Without these sockets it uses DNS.
const (
	resolvedSocket = "/run/systemd/resolve/io.systemd.Resolve"
	nscdDirectory  = "/var/run/nscd"
	nsswitchFile   = "/etc/nsswitch.conf"
)

type mount struct {
	source, target, kind string
	flags                uintptr
}

// daemonMounts returns the mounts that hide the daemons which the C library would ask.
func daemonMounts() (mounts []mount) {
	nsswitch, _ := os.ReadFile(nsswitchFile) // without it, the library uses DNS
	if exists(resolvedSocket) && slices.Contains(hostSources(string(nsswitch)), "resolve") {
		mounts = append(mounts, mount{source: os.DevNull, target: resolvedSocket, flags: unix.MS_BIND})
	}
	if exists(nscdDirectory + "/socket") {
		mounts = append(mounts, mount{source: "none", target: nscdDirectory, kind: "tmpfs", flags: unix.MS_RDONLY})
	}
	return mounts
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// hideDaemons moves the calling thread, which must be locked, to a mount namespace with these mounts. The namespace still
// receives the machine's later mounts.
func hideDaemons(mounts []mount) error {
	if len(mounts) == 0 {
		return nil
	}
	err := unix.Unshare(unix.CLONE_NEWNS)
	for _, m := range slices.Insert(mounts, 0, mount{target: "/", flags: unix.MS_REC | unix.MS_SLAVE}) {
		if err == nil {
			err = unix.Mount(m.source, m.target, m.kind, m.flags, "")
		}
	}
	if err != nil {
		return fmt.Errorf("hide systemd-resolved and nscd from the program, so that it gets the addresses of services: %w; "+
			"grant the capability SYS_ADMIN", err)
	}
	return nil
}
