package state

// MachineProtocol is the protocol that came with machines that register themselves, with sets that
// several sources contribute to, and with host names, external services and maintenance.
const MachineProtocol = 14
