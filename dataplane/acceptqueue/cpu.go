package acceptqueue

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// CPU is the CPU limit of an Envoy in millicores.
type CPU uint32

const (
	// DefaultCPU is that of an Envoy without a limit. Sidecars and gateways have two worker threads by default.
	DefaultCPU CPU = 2000
	maxCPU     CPU = 64_000
)

// OfContainer reads a number of millicores as the downward API of Kubernetes writes it, and returns zero for any other text. The
// result is at most [DefaultCPU], because a container without a limit is given the CPU of its whole node.
func OfContainer(millicores string) CPU {
	n, _ := strconv.ParseUint(millicores, 10, 32)
	return min(CPU(n), DefaultCPU)
}

// Set reads the value of a flag, such as 0.5 or 500m.
func (c *CPU) Set(text string) error {
	number, inMillicores := strings.CutSuffix(text, "m")
	n, err := strconv.ParseFloat(number, 64)
	if !inMillicores {
		n *= 1000
	}
	if inRange := n >= 10 && n <= float64(maxCPU); err != nil || !inRange {
		return errors.New("expected 0.01 to 64 cores, such as 1, 0.5 or 500m")
	}
	*c = CPU(math.Round(n))
	return nil
}

// String returns the number of cores.
func (c CPU) String() string { return strconv.FormatFloat(float64(c)/1000, 'f', -1, 64) }

// Type names the value of a flag in its help.
func (CPU) Type() string { return "cores" }

// FlagUsage is the help of a flag with a [CPU].
const FlagUsage = "the CPU that Envoy can use, such as 500m; below 2, check reports a smaller overload (default 2)"
