package consensus

import "github.com/federator/federator/federation/state"

// RoleOf returns the Raft role of a replica of this region.
func RoleOf(stats state.Stats, raftID string) string {
	if stats.Leader == raftID {
		return "leader"
	}
	for _, server := range stats.Servers {
		if server.ID == raftID && server.Voter {
			return "voter"
		}
	}
	return "standby"
}
