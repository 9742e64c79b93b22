package port

import "syscall"

// maxMachines limits the connections to the [Lease] protocol, which machines outside Kubernetes keep open.
const maxMachines = 40_000

// machineLimit returns how many such connections the process's limit of open files allows, up to maxMachines. It keeps
// otherConnections descriptors free for the other protocols, but always leaves at least half of the descriptors to machines.
func machineLimit(otherConnections int) int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return maxMachines
	}
	descriptors := int(min(files.Cur, 1<<30)) // "unlimited" would overflow an int
	return min(maxMachines, max(descriptors-otherConnections, descriptors/2))
}
