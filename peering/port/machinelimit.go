package port

import "syscall"

// maxMachines limits the connections of [Lease], which machines keep open. One address can use half of them.
const maxMachines = 40_000

// machineLimit lowers maxMachines if the process may open too few files. It reserves otherConnections descriptors, but at most half
// of all.
func machineLimit(otherConnections int) int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return maxMachines
	}
	descriptors := int(min(files.Cur, 1<<30)) // "unlimited" would overflow an int
	return min(maxMachines, max(descriptors-otherConnections, descriptors/2))
}
