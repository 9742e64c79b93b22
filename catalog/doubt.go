package catalog

// A failed probe can mean several things, which call for different actions. Older releases reject a new value of [Health], so a
// health owner publishes them as values that its checks have no other use for:
//
//	the endpoint                                     is published as   and Backend.Health has
//	has refused one connection                       Degraded          Unhealthy
//	accepts no connection of its health check        Unknown           Unhealthy
//	has never passed the default check               Unknown           Unknown

// isServer reports whether endpoint i is listed, or registered by a machine.
func (s *EndpointSet) isServer(i int) bool {
	return (s.Source == SourceFile || s.Source == SourceAPI || s.Endpoints[i].Origin != "") && !s.isPod(i)
}

// IsPaused reports whether endpoint i has refused a connection, and its failure is not confirmed yet. It may only be restarting.
func (b *Backend) IsPaused(i int) bool {
	return b.HealthOf(i) == Unhealthy && b.Reported(i) == Degraded && b.Set.isServer(i)
}

// IsUnproven reports whether no replica reaches endpoint i with the default check. It may be dead, or behind a firewall.
func (b *Backend) IsUnproven(i int) bool {
	return b.HealthOf(i) == Unknown && b.Set.hasDefaultCheckFor(i)
}

// IsUnreached reports whether endpoint i is known to accept no connections, unlike one that answers and fails its check.
func (b *Backend) IsUnreached(i int) bool {
	if b.HealthOf(i) != Unhealthy || !b.Set.isServer(i) {
		return false
	}
	return b.Reported(i) == Unknown || b.Reported(i) == Unhealthy && b.Set.hasDefaultCheckFor(i)
}

func (s *EndpointSet) hasDefaultCheckFor(i int) bool {
	return s.HasDefaultCheck() && s.Endpoints[i].Origin == ""
}
