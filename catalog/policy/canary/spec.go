package canary

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// The limits of a spec.
const (
	MaxSteps    = 20
	MaxRegions  = 100
	MaxGates    = 16
	MaxAlarms   = 16
	MinInterval = time.Second
	MaxInterval = 24 * time.Hour
	// MaxText limits a reason or a query, in bytes.
	MaxText = 1024
)

// Spec is a rollout as an operator writes it.
type Spec struct {
	Strategy `json:",inline"`
	// Alarms roll the rollout back when they fail.
	Alarms []Alarm `json:"alarms,omitempty"`
	// Latency replaces the latency in load reports with a Prometheus query.
	Latency *LatencyQuery `json:"latency,omitempty"`
}

// Strategy is the part of a spec that users of a Kubernetes namespace may set. It contains no URL.
type Strategy struct {
	// Service is the name that clients call, in the rollout's namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Service string `json:"service"`
	// To is the exported service that runs the new version, in the same namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	To string `json:"to"`
	// Steps are the new version's shares of the traffic in percent, ascending and ending with 100.
	// The default is 5, 10, 25, 50, 100. A single step is a blue-green switch.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=20
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=100
	Steps []int32 `json:"steps,omitempty"`
	// Interval is the shortest duration of a step. The default is 2m.
	// +optional
	// +kubebuilder:validation:Type=string
	Interval traffic.Duration `json:"interval,omitempty"`
	// StepTimeout rolls the rollout back if a step has not passed after this long. By default a
	// step waits for evidence indefinitely.
	// +optional
	// +kubebuilder:validation:Type=string
	StepTimeout traffic.Duration `json:"stepTimeout,omitempty"`
	// RegionByRegion takes one region through all steps before the next one begins.
	// +optional
	RegionByRegion bool `json:"regionByRegion,omitempty"`
	// Regions are those whose clients go through the steps, in order. The clients of other regions
	// switch when the rollout finishes. The default is all regions, in alphabetical order.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:items:MaxLength=63
	Regions []string `json:"regions,omitempty"`
	// Analysis sets the bounds within which a step passes.
	// +optional
	Analysis Analysis `json:"analysis,omitzero"`
	// Gates are drill gates. The rollout advances only while all of them are open.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=63
	Gates []string `json:"gates,omitempty"`
}

// Analysis holds the bounds of a step. A field that is zero has its default.
type Analysis struct {
	// MinRequests is how many requests the new version must answer in each region and step. The
	// default is 100.
	// +optional
	// +kubebuilder:validation:Minimum=1
	MinRequests int32 `json:"minRequests,omitempty"`
	// MinHealthyPercent is the share of the new version's endpoints that must be healthy. The
	// default is 50.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MinHealthyPercent int32 `json:"minHealthyPercent,omitempty"`
	// MaxErrorPercent limits the new version's error rate. The default is 50, because gRPC clients
	// count every status but OK as an error.
	// +optional
	MaxErrorPercent Percent `json:"maxErrorPercent,omitempty"`
	// MaxErrorIncreasePercent is by how many percentage points the new version's error rate may
	// exceed the stable version's. The default is 2.
	// +optional
	MaxErrorIncreasePercent Percent `json:"maxErrorIncreasePercent,omitempty"`
	// MaxLatency limits the new version's latency. By default there is no limit.
	// +optional
	// +kubebuilder:validation:Type=string
	MaxLatency traffic.Duration `json:"maxLatency,omitempty"`
	// MaxLatencyIncreasePercent is by how much the new version may be slower than the stable
	// version. The default is 100, and applies only where latency is measured.
	// +optional
	// +kubebuilder:validation:Minimum=1
	MaxLatencyIncreasePercent int32 `json:"maxLatencyIncreasePercent,omitempty"`
}

// Percent is a percentage in hundredths. It is written as a number such as 0.5.
// +kubebuilder:validation:Type=number
type Percent int32

// ParsePercent converts a number from 0.01 to 100.
func ParsePercent(value float64) (Percent, error) {
	if !(value >= 0.01 && value <= 100) {
		return 0, fmt.Errorf("expected a percentage from 0.01 to 100, found %g", value)
	}
	return Percent(math.Round(value * 100)), nil
}

// Fraction returns the percentage as a number from 0 to 1.
func (p Percent) Fraction() float64 { return float64(p) / 10000 }

// MarshalJSON writes the percentage as a number.
func (p Percent) MarshalJSON() ([]byte, error) { return json.Marshal(float64(p) / 100) }

// UnmarshalJSON reads a number from 0.01 to 100.
func (p *Percent) UnmarshalJSON(data []byte) (err error) {
	var value float64
	if json.Unmarshal(data, &value) != nil {
		return fmt.Errorf("expected a percentage such as 0.5, found %.100s", data)
	}
	*p, err = ParsePercent(value)
	return err
}

// ParseScalar reads a percentage from a user's file.
func (p *Percent) ParseScalar(text string) bool { return p.UnmarshalJSON([]byte(text)) == nil }

// Expected describes the valid values to the author of a file.
func (*Percent) Expected() string { return "a percentage from 0.01 to 100" }

// Alarm is an external check that must pass while a drill or a rollout runs. Package catalog validates it.
type Alarm struct {
	// Name identifies the alarm in reports.
	Name string `json:"name"`
	// URL must answer a GET with a status from 200 to 299.
	URL string `json:"url,omitempty"`
	// Prometheus is the URL of the server for the query.
	Prometheus string `json:"prometheus,omitempty"`
	// Query is a PromQL expression with one value. It requires min, max or both.
	Query string `json:"query,omitempty"`
	// Min is the lowest value that passes.
	Min *float64 `json:"min,omitempty"`
	// Max is the highest value that passes.
	Max *float64 `json:"max,omitempty"`
}

// LatencyQuery is a Prometheus query that returns the latency of one version in seconds.
type LatencyQuery struct {
	// Prometheus is the URL of the server for the query.
	Prometheus string `json:"prometheus"`
	// Query must contain $version. It may contain $namespace and $region.
	Query string `json:"query"`
}

// For returns the query for a version in a region. All three values are DNS labels.
func (q *LatencyQuery) For(version traffic.Name, region string) string {
	return strings.NewReplacer("$version", version.Name, "$namespace", version.Namespace, "$region", region).Replace(q.Query)
}

// WithDefaults fills in the defaults, except for the regions and the latency bounds.
func (s Spec) WithDefaults() Spec {
	if len(s.Steps) == 0 {
		s.Steps = []int32{5, 10, 25, 50, 100}
	}
	s.Interval = cmp.Or(s.Interval, traffic.Duration(2*time.Minute))
	a := &s.Analysis
	a.MinRequests, a.MinHealthyPercent = cmp.Or(a.MinRequests, 100), cmp.Or(a.MinHealthyPercent, 50)
	a.MaxErrorPercent, a.MaxErrorIncreasePercent = cmp.Or(a.MaxErrorPercent, 5000), cmp.Or(a.MaxErrorIncreasePercent, 200)
	return s
}

// fieldError is an error in a field. File parsers use the path to find the line.
type fieldError struct {
	error
	path []string
}

func (e *fieldError) FieldPath() []string { return e.path }

// problems collects the errors of a spec.
type problems []error

func (p *problems) require(ok bool, field, format string, args ...any) {
	if !ok {
		*p = append(*p, &fieldError{errors.New(field + ": " + fmt.Sprintf(format, args...)), strings.Split(field, ".")})
	}
}

func (p *problems) labels(field string, names []string, most int) {
	p.require(len(names) <= most, field, "expected at most %d names, found %d", most, len(names))
	for i, name := range names[:min(len(names), most)] {
		p.require(isLabel(name), field, "expected a DNS label, found %.100q", name)
		p.require(!slices.Contains(names[:i], name), field, "%.100q is listed twice", name)
	}
}

// Validate returns everything that is wrong with a spec, except with its URLs and alarms, which
// catalog.ValidateRolloutSpec adds.
func (s Spec) Validate() []error {
	s = s.WithDefaults()
	var p problems
	p.require(isLabel(s.Service), "service", "expected the name of a service without its namespace, found %.100q", s.Service)
	p.require(isLabel(s.To), "to", "expected the name of a service without its namespace, found %.100q", s.To)
	ascending := len(s.Steps) <= MaxSteps && s.Steps[0] > 0 && s.Steps[len(s.Steps)-1] == 100
	for i := 1; i < len(s.Steps); i++ {
		ascending = ascending && s.Steps[i-1] < s.Steps[i]
	}
	p.require(ascending, "steps", "expected up to %d ascending percentages that end with 100, such as 5,25,100, found %.100s", MaxSteps, FormatSteps(s.Steps))
	interval := time.Duration(s.Interval)
	p.require(interval >= MinInterval && interval <= MaxInterval, "interval", "expected %s to %s, found %s", MinInterval, MaxInterval, interval)
	p.require(s.StepTimeout == 0 || s.StepTimeout > s.Interval, "stepTimeout", "expected more than the interval of %s, found %s", interval, s.StepTimeout)
	p.labels("regions", s.Regions, MaxRegions)
	p.labels("gates", s.Gates, MaxGates)
	a := s.Analysis
	p.require(a.MinRequests > 0, "analysis.minRequests", "expected at least 1, found %d", a.MinRequests)
	p.require(a.MinHealthyPercent > 0 && a.MinHealthyPercent <= 100, "analysis.minHealthyPercent", "expected 1 to 100, found %d", a.MinHealthyPercent)
	p.require(a.MaxErrorPercent > 0 && a.MaxErrorPercent <= 10000, "analysis.maxErrorPercent", "expected 0.01 to 100")
	p.require(a.MaxErrorIncreasePercent > 0 && a.MaxErrorIncreasePercent <= 10000, "analysis.maxErrorIncreasePercent", "expected 0.01 to 100")
	p.require(a.MaxLatency >= 0, "analysis.maxLatency", "expected a positive duration, found %s", a.MaxLatency)
	p.require(a.MaxLatencyIncreasePercent >= 0, "analysis.maxLatencyIncreasePercent", "expected at least 1, found %d", a.MaxLatencyIncreasePercent)
	p.require(len(s.Alarms) <= MaxAlarms, "alarms", "expected at most %d, found %d", MaxAlarms, len(s.Alarms))
	if q := s.Latency; q != nil {
		p.require(strings.Contains(q.Query, "$version"), "latency.query", "the query must contain $version, so that it can be run for both versions")
	}
	return p
}

// FormatSteps returns steps as the command line takes them, such as "5,25,100".
func FormatSteps(steps []int32) string {
	out := lists.Map(steps, func(step int32) string { return strconv.Itoa(int(step)) })
	return strings.Join(out, ",")
}

func isLabel(s string) bool {
	invalid := func(r rune) bool { return r != '-' && (r < 'a' || r > 'z') && (r < '0' || r > '9') }
	return s != "" && len(s) <= 63 && s[0] != '-' && s[len(s)-1] != '-' && !strings.ContainsFunc(s, invalid)
}
