//go:build !race

package parallel

// cost is how many tests one counts for.
const cost = 1
