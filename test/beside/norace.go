//go:build !race

package beside

// cost is how many tests one counts for.
const cost = 1
