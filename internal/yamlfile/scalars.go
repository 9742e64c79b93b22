package yamlfile

import (
	"math"
	"strconv"
	"strings"
)

// WholeNumber parses an integer in the spellings that kubectl accepts, such as 1000000, 1_000_000,
// 0xf4240 and 1e+06, which is how Helm prints it. A leading zero does not mean octal.
func WholeNumber(text string) (n int64, ok bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	if strings.HasPrefix(text, "0x") || strings.HasPrefix(text, "0o") {
		n, err := strconv.ParseInt(text, 0, 64)
		return n, err == nil
	}
	const exact = 1 << 53
	f, err := strconv.ParseFloat(text, 64)
	// A fraction of three digits may be a group of thousands: 1.000.
	_, fraction, _ := strings.Cut(text, ".")
	if err != nil || f != math.Trunc(f) || math.Abs(f) > exact || fraction == "000" {
		return 0, false
	}
	return int64(f), true
}

// Bool parses true and false, and the spellings of YAML 1.1 that kubectl accepts.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "yes", "y", "on":
		return true, true
	case "false", "no", "n", "off":
		return false, true
	}
	return false, false
}
