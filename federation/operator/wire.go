package operator

// most returns the first n names, followed by "and more" if there are others.
func most(names []string, n int) []string {
	if len(names) <= n {
		return names
	}
	return append(append([]string(nil), names[:n]...), "and more")
}
