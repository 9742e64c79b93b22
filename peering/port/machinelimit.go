package port

import "syscall"

// maxMachines limits the connections of [Lease]. One address can use half of them.
const maxMachines = 40_000

// machineLimit lowers maxMachines if the process may open too few files. It leaves descriptors for the port's other
// connections, or half of all if there are few.
func machineLimit(otherConnections int) int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return maxMachines
	}
	open := int(min(files.Cur, 1<<30))
	return min(maxMachines, max(open-otherConnections, open/2))
}
