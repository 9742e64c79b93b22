package catalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Statuses are the ranges of HTTP statuses that a health check accepts, both ends included.
type Statuses [][2]int

// ParseStatuses parses HTTP statuses and ranges, such as "200-299,401". An empty string means 200 to 399.
func ParseStatuses(s string) (Statuses, error) {
	if s == "" {
		return Statuses{{200, 399}}, nil
	}
	var out Statuses
	for part := range strings.SplitSeq(s, ",") {
		first, last, isRange := strings.Cut(strings.Trim(part, " "), "-")
		if !isRange {
			last = first
		}
		low, err := strconv.Atoi(first)
		high, err2 := strconv.Atoi(last)
		if err != nil || err2 != nil || low < 100 || high > 599 || low > high {
			return nil, fmt.Errorf("expected HTTP statuses from 100 to 599, such as 200 or 200-299,401, found %q", part)
		}
		out = append(out, [2]int{low, high})
	}
	return out, nil
}

// Has reports whether a status is in one of the ranges.
func (s Statuses) Has(status int) bool {
	return slices.ContainsFunc(s, func(r [2]int) bool { return r[0] <= status && status <= r[1] })
}

// String formats the ranges for a message.
func (s Statuses) String() string {
	parts := make([]string, len(s))
	for i, r := range s {
		parts[i] = strconv.Itoa(r[0])
		if r[0] != r[1] {
			parts[i] += " to " + strconv.Itoa(r[1])
		}
	}
	return strings.Join(parts, " or ")
}
