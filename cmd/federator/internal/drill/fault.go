package drill

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog/policy/traffic"
)

const defaultFaultPercent = 10

// faultFlags describe the fault that a drill injects.
type faultFlags struct {
	delay   time.Duration
	abort   string
	percent float64
}

func (f *faultFlags) add(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.delay, "delay", 0, "with --fault: the delay to add to requests")
	cmd.Flags().StringVar(&f.abort, "abort", "", "with --fault: the HTTP or gRPC `STATUS` with which requests fail, such as 503 or UNAVAILABLE")
	cmd.Flags().Float64Var(&f.percent, "percent", defaultFaultPercent, "with --fault: the percentage of requests to delay, and to abort")
}

// anySet reports whether any of the flags differs from its default.
func (f *faultFlags) anySet() bool { return *f != faultFlags{percent: defaultFaultPercent} }

func (f *faultFlags) parse() (*traffic.Fault, error) {
	if f.delay == 0 && f.abort == "" {
		return nil, errors.New("--fault requires --delay DURATION, --abort STATUS or both")
	}
	var fault traffic.Fault
	if f.delay != 0 {
		fault.Delay = &traffic.FaultDelay{FixedDelay: traffic.Duration(f.delay), Percentage: f.percent}
	}
	if status, err := strconv.ParseUint(f.abort, 10, 32); err == nil {
		fault.Abort = &traffic.FaultAbort{HTTPStatus: uint32(status), Percentage: f.percent}
	} else if f.abort != "" {
		fault.Abort = &traffic.FaultAbort{GRPCStatus: strings.ToUpper(f.abort), Percentage: f.percent}
	}
	return &fault, errors.Join(fault.ValidateEffects()...)
}
