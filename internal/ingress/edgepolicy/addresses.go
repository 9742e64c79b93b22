package edgepolicy

// maxShortList is the most networks that a gateway repeats for each match.
const maxShortList = 256

// IsLong reports whether the lists are outside the routes, however many matches the policy covers. a may be nil.
func (a *ClientAddresses) IsLong() bool {
	return a != nil && max(len(a.Allow), len(a.Deny)) > maxShortList
}
