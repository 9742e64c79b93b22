package traffic

import (
	"cmp"
	"fmt"
	"time"
)

// ErrorFailover moves traffic away from a locality whose error rate stands out from the others.
// It is a circuit breaker for the whole locality, and acts on the load reports of xDS clients.
// An empty section enables it with the defaults.
type ErrorFailover struct {
	// ErrorPercent is the error rate above which a locality can lose its traffic. The default is 50.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=99
	// +optional
	ErrorPercent *uint32 `json:"errorPercent,omitempty"`
	// MinRequests is the number of requests that a decision needs. The default is 20.
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=100000
	// +optional
	MinRequests *uint32 `json:"minRequests,omitempty"`
	// Window is the longest period over which those requests are counted, from 5s to 10m. The default is 30s.
	// +optional
	Window *Duration `json:"window,omitempty"`
	// Pause is how long the breaker stays open before it lets requests through again, from 1s to 1h.
	// It doubles with each failure in a row. The default is 30s.
	// +optional
	Pause *Duration `json:"pause,omitempty"`
	// MaxPause limits the doubling, up to 1h. The default is 5m, or the pause if that is longer.
	// +optional
	MaxPause *Duration `json:"maxPause,omitempty"`
	// TrialPercent is the share of the traffic that tests a locality. The default is 10.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=50
	// +optional
	TrialPercent *uint32 `json:"trialPercent,omitempty"`
}

// ErrorFailoverRule is an [ErrorFailover] with its defaults filled in.
// +kubebuilder:object:generate=false
type ErrorFailoverRule struct {
	ErrorPercent, MinRequests, TrialPercent uint32
	Window, Pause, MaxPause                 time.Duration
}

// Rule returns the settings that are in effect.
func (e *ErrorFailover) Rule() ErrorFailoverRule {
	pause := *cmp.Or(e.Pause, new(Duration(30*time.Second)))
	return ErrorFailoverRule{
		ErrorPercent: *cmp.Or(e.ErrorPercent, new(uint32(50))),
		MinRequests:  *cmp.Or(e.MinRequests, new(uint32(20))),
		TrialPercent: *cmp.Or(e.TrialPercent, new(uint32(10))),
		Window:       time.Duration(*cmp.Or(e.Window, new(Duration(30*time.Second)))),
		Pause:        time.Duration(pause),
		MaxPause:     time.Duration(*cmp.Or(e.MaxPause, new(max(pause, Duration(5*time.Minute))))),
	}
}

// Validate returns everything that is wrong with the section, which may be nil. Each error starts
// with the path of its field, such as "errorFailover.pause".
func (e *ErrorFailover) Validate() (errs []error) {
	if e == nil {
		return nil
	}
	r := e.Rule()
	check := func(field string, valid bool, expected string, found any) {
		if !valid {
			errs = append(errs, fmt.Errorf("errorFailover.%s: expected %s, found %v", field, expected, found))
		}
	}
	check("errorPercent", 1 <= r.ErrorPercent && r.ErrorPercent <= 99, "1 to 99", r.ErrorPercent)
	check("minRequests", 5 <= r.MinRequests && r.MinRequests <= 100_000, "5 to 100000", r.MinRequests)
	check("window", 5*time.Second <= r.Window && r.Window <= 10*time.Minute, "5s to 10m", r.Window)
	check("pause", time.Second <= r.Pause && r.Pause <= time.Hour, "1s to 1h", r.Pause)
	check("maxPause", e.MaxPause == nil || r.Pause <= r.MaxPause && r.MaxPause <= time.Hour, fmt.Sprintf("the pause (%s) to 1h", r.Pause), r.MaxPause)
	check("trialPercent", 1 <= r.TrialPercent && r.TrialPercent <= 50, "1 to 50", r.TrialPercent)
	return errs
}
