//go:build race

package parallel

// cost is how many tests one counts for. Under the race detector replicas compute so much
// that a dozen federations starve each other on a slow machine, and elect no leaders.
const cost = 3
