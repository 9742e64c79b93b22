package catalog

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The limits that the validation of drills and their schedules enforces.
const (
	// MinDrill and MaxDrill bound how long a drill takes, with all its extensions.
	MinDrill = time.Second
	MaxDrill = 24 * time.Hour
	// MinIsolate and MaxIsolate limit the duration of drills of kind [DrillIsolate].
	MinIsolate = 5 * time.Second
	MaxIsolate = 10 * time.Minute
	// VoteWindow is how long the regions may take to agree on a drill.
	VoteWindow = 15 * time.Second
	// MaxAlarms bounds the alarms of one drill.
	MaxAlarms = 16
	// MaxSampleBuckets bounds the buckets of [DrillSamples].
	MaxSampleBuckets = 240

	maxDrillText = 1024 // bytes of a reason, or of an alarm's query or URL
	maxTimes     = 48
	maxWindows   = 64
	// maxScheduleName leaves room for "-20060102T1504" in the ids of its drills.
	maxScheduleName = 63 - len("-20060102T1504")
)

// Longest is how long a drill of the kind may take, with all its extensions.
func (k DrillKind) Longest() time.Duration {
	if k == DrillIsolate {
		return MaxIsolate
	}
	return MaxDrill
}

// ValidateDrillID reports whether id may name a drill: 1 to 63 letters, digits
// and hyphens, beginning and ending with a letter or digit.
func ValidateDrillID(id string) error {
	if isLabel(strings.ToLower(id)) {
		return nil
	}
	return fmt.Errorf("drill id %q: expected 1 to 63 letters, digits and '-', beginning and ending with a letter or digit", id)
}

// ValidateDrill reports all errors in a requested drill. It ignores the fields that regions set later.
func ValidateDrill(d Drill) error {
	errs := []error{ValidateDrillID(d.ID), ValidateLabel("coordinating region", d.Region)}
	if len(d.Reason) > maxDrillText {
		errs = append(errs, fmt.Errorf("reason: expected at most %d bytes, found %d", maxDrillText, len(d.Reason)))
	}
	if d.Schedule != "" {
		errs = append(errs, ValidateScheduleName(d.Schedule))
	}
	errs = append(errs, d.faultErrors()...)
	errs = append(errs, d.Calls.validate())
	errs = append(errs, ValidateCloseAllAfter(d.CloseAllAfter, d.Shape))
	if (d.CloseConnections || d.CloseAllAfter > 0) && d.Kind != DrillEvacuate {
		errs = append(errs, errors.New("closeConnections: only a drill of the kind evacuate moves connections"))
	}
	if after := time.Duration(d.WatchAfter); after < 0 || after > MaxWatchAfter {
		errs = append(errs, fmt.Errorf("watchAfter: expected at most %s, found %s", MaxWatchAfter, after))
	}
	return errors.Join(append(errs, validateDrillFields(d.Kind, d.Scope, d.Shape, d.Objective, d.Alarms)...)...)
}

// ValidateCloseAllAfter refuses a deadline for connections that would not come before the traffic returns.
func ValidateCloseAllAfter(after Duration, shape Shape) error {
	if after < 0 || after > 0 && after >= shape.Hold {
		return fmt.Errorf("closeAllAfter: expected less than the %s between the ramp and the return, found %s", shape.Hold, after)
	}
	return nil
}

// validateDrillFields checks what drills and schedules have in common.
func validateDrillFields(kind DrillKind, scope Scope, shape Shape, objective Duration, alarms []Alarm) []error {
	errs := append(scope.fieldErrors(), inField(shape.validate(kind), "shape"))
	switch kind {
	case DrillEvacuate, DrillFault:
	case DrillIsolate:
		if scope != (Scope{Region: scope.Region}) {
			errs = append(errs, inField(fmt.Errorf("scope %s: only a whole region can be isolated", scope), "scope"))
		}
	default:
		errs = append(errs, inField(fmt.Errorf("kind %q: expected %s or %s", kind, DrillEvacuate, DrillIsolate), "kind"))
	}
	if objective < 0 || time.Duration(objective) > MaxDrill {
		errs = append(errs, inField(fmt.Errorf("objective %s: expected 0 to %s", time.Duration(objective), MaxDrill), "objective"))
	}
	if len(alarms) > MaxAlarms {
		errs = append(errs, inField(fmt.Errorf("alarms: expected at most %d, found %d", MaxAlarms, len(alarms)), "alarms"))
	}
	for i, a := range alarms {
		errs = append(errs, inField(ValidateAlarm(a), "alarms", strconv.Itoa(i)))
	}
	return errs
}

// fieldError is an error in a field. File parsers use the path to find the line.
type fieldError struct {
	error
	path []string
}

func (e *fieldError) Unwrap() error { return e.error }

// FieldPath returns the path of the field, such as ["alarms", "2"].
func (e *fieldError) FieldPath() []string { return e.path }

func inField(err error, path ...string) error {
	if err == nil {
		return nil
	}
	return &fieldError{err, path}
}

// Validate checks the syntax of the scope's region, and of its optional zone, cluster and
// service. It does not check that they exist.
func (s Scope) Validate() error { return errors.Join(s.fieldErrors()...) }

func (s Scope) fieldErrors() []error {
	errs := []error{inField(ValidateLabel("region", s.Region), "scope", "region")}
	if s.Zone != "" {
		errs = append(errs, inField(ValidateLabel("zone", s.Zone), "scope", "zone"))
	}
	if s.Cluster != "" {
		errs = append(errs, inField(ValidateCluster(s.Cluster), "scope", "cluster"))
	}
	if s.Zone != "" && s.Cluster != "" {
		errs = append(errs, inField(fmt.Errorf("scope %s: expected a zone or a cluster, found both", s), "scope"))
	}
	if s.Service != (ServiceName{}) {
		errs = append(errs, inField(s.Service.Validate(), "scope", "service"))
	}
	return errs
}

func (s Shape) validate(kind DrillKind) error {
	parts := []Duration{s.Ramp, s.Hold, s.Return}
	if slices.ContainsFunc(parts, func(d Duration) bool { return d < 0 || time.Duration(d) > MaxDrill }) {
		return fmt.Errorf("ramp %s, hold %s and return %s: expected each from 0 to %s", time.Duration(s.Ramp), time.Duration(s.Hold), time.Duration(s.Return), MaxDrill)
	}
	shortest := MinDrill
	if kind == DrillIsolate {
		shortest = MinIsolate
		if s.Ramp != 0 || s.Return != 0 {
			return errors.New("an isolation starts and ends at once: expected neither ramp nor return")
		}
	}
	if n := s.Length(); n < shortest || n > kind.Longest() {
		return fmt.Errorf("a drill of kind %q must last %s to %s in total, found %s", kind, shortest, kind.Longest(), n)
	}
	return nil
}

// ValidateAlarm reports everything that is wrong with an alarm.
func ValidateAlarm(a Alarm) error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("alarm %q: "+format, append([]any{a.Name}, args...)...)
	}
	if err := ValidateLabel("alarm", a.Name); err != nil {
		return err
	}
	switch {
	case (a.URL != "") == (a.Query != ""):
		return bad("expected either a url or a query")
	case a.URL != "" && (a.Prometheus != "" || a.Min != nil || a.Max != nil):
		return bad("prometheus, min and max belong to a query, not to a url")
	case a.URL != "":
		return validateURL(bad, "url", a.URL)
	case len(a.Query) > maxDrillText:
		return bad("expected a query of at most %d bytes, found %d", maxDrillText, len(a.Query))
	case a.Min == nil && a.Max == nil:
		return bad("expected min, max or both for the query")
	case a.Min != nil && a.Max != nil && *a.Min > *a.Max:
		return bad("expected min to be at most max, found %g and %g", *a.Min, *a.Max)
	}
	return validateURL(bad, "prometheus", a.Prometheus)
}

func validateURL(bad func(string, ...any) error, field, s string) error {
	u, err := url.Parse(s)
	isHTTP := err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || len(s) > maxDrillText || u.User != nil {
		if strings.Contains(s, "@") { // do not repeat a password
			return bad("%s: expected an http or https URL without credentials; put them into the file of the replicas' setting alarmCredentials", field)
		}
		s, _, _ = strings.Cut(s, "?")
		return bad("%s: expected an http or https URL of at most %d bytes without credentials, found %.100q", field, maxDrillText, s)
	}
	return nil
}

// ValidateScheduleName reports whether the name may be that of a schedule: a DNS
// label that leaves room for the time in the ids of its drills.
func ValidateScheduleName(name string) error {
	if isLabel(name) && len(name) <= maxScheduleName {
		return nil
	}
	return fmt.Errorf("schedule %q: expected a DNS label of at most %d bytes", name, maxScheduleName)
}

// ValidateSchedule reports everything that is wrong with a schedule. Each of the joined errors has a method FieldPath() []string,
// which identifies the field.
func ValidateSchedule(name string, s Schedule) error {
	errs := []error{inField(ValidateScheduleName(name), "name"), inField(ValidateLabel("coordinating region", s.Region), "region")}
	for i, day := range s.Days {
		errs = append(errs, inField(validateDays([]string{day}), "days", strconv.Itoa(i)))
	}
	if len(s.At) == 0 || len(s.At) > maxTimes {
		errs = append(errs, inField(fmt.Errorf("at: expected 1 to %d times of day, found %d", maxTimes, len(s.At)), "at"))
	}
	for i, at := range s.At {
		if _, err := ParseTimeOfDay(at); err != nil {
			errs = append(errs, inField(fmt.Errorf("at: %w", err), "at", strconv.Itoa(i)))
		}
	}
	if len(s.Blocked) > maxWindows {
		errs = append(errs, inField(fmt.Errorf("blocked: expected at most %d windows, found %d", maxWindows, len(s.Blocked)), "blocked"))
	}
	for i, w := range s.Blocked {
		errs = append(errs, inField(w.Validate(), "blocked", strconv.Itoa(i)))
	}
	errs = append(errs, inField(s.Calls.validate(), "calls"))
	if s.Kind == DrillFault {
		errs = append(errs, inField(fmt.Errorf("kind %q: a fault cannot be scheduled; expected %s or %s", s.Kind, DrillEvacuate, DrillIsolate), "kind"))
	}
	return errors.Join(append(errs, validateDrillFields(s.Kind, s.Scope, s.Shape, s.Objective, s.Alarms)...)...)
}

// Canonical returns the schedule with days and times in the form that all releases read: "Tue"
// and "Tuesday" become tue, and 9:30 becomes 09:30. Invalid values are left for
// [ValidateSchedule] to reject.
func (s Schedule) Canonical() Schedule {
	s.Days, s.At = mapped(s.Days, canonicalDay), mapped(s.At, canonicalTime)
	s.Blocked = mapped(s.Blocked, func(w Window) Window {
		return Window{From: canonicalTime(w.From), To: canonicalTime(w.To), Days: mapped(w.Days, canonicalDay)}
	})
	return s
}

func mapped[T any](list []T, f func(T) T) []T {
	out := slices.Clone(list)
	for i := range out {
		out[i] = f(out[i])
	}
	return out
}

func canonicalDay(day string) string {
	lower := strings.ToLower(day)
	for i, short := range weekdays() {
		if lower == short || lower == strings.ToLower(time.Weekday(i).String()) {
			return short
		}
	}
	return day
}

func canonicalTime(at string) string {
	if _, err := time.Parse("15:04", at); err == nil && len(at) == len("9:30") {
		return "0" + at
	}
	return at
}

// ValidateGate reports everything that is wrong with a gate.
func ValidateGate(name string, g Gate) error {
	errs := []error{ValidateLabel("gate", name)}
	if len(g.Operators) == 0 || len(g.Operators) > 100 {
		errs = append(errs, fmt.Errorf("gate %q: expected 1 to 100 operators who may open it, found %d", name, len(g.Operators)))
	}
	for _, o := range g.Operators {
		errs = append(errs, ValidateLabel("operator", o))
	}
	return errors.Join(errs...)
}

// weekdays are the days as schedules write them, by [time.Weekday].
func weekdays() []string { return []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"} }

func validateDays(days []string) error {
	for _, d := range days {
		if !slices.Contains(weekdays(), d) {
			return fmt.Errorf("day %q: expected one of %s", d, strings.Join(weekdays(), ", "))
		}
	}
	return nil
}

// OnDay reports whether the weekday of t in UTC is among days, such as "tue". An empty list means every day.
func OnDay(days []string, t time.Time) bool {
	return len(days) == 0 || slices.Contains(days, weekdays()[t.UTC().Weekday()])
}

// ParseTimeOfDay reads "15:04" as the time since midnight.
func ParseTimeOfDay(s string) (time.Duration, error) {
	t, err := time.Parse("15:04", s)
	if err != nil || len(s) != len("15:04") {
		return 0, fmt.Errorf("time of day %q: expected HH:MM in UTC, for example 14:30", s)
	}
	return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, nil
}

// Validate reports everything that is wrong with the window.
func (w Window) Validate() error {
	if err := validateDays(w.Days); err != nil {
		return fmt.Errorf("window: %w", err)
	}
	from, fromErr := time.Parse(time.RFC3339, w.From)
	to, toErr := time.Parse(time.RFC3339, w.To)
	hasDates := fromErr == nil && toErr == nil
	switch {
	case hasDates && len(w.Days) > 0:
		return fmt.Errorf("window from %s to %s: days can be combined with times of day, but not with dates", w.From, w.To)
	case hasDates && !from.Before(to):
		return fmt.Errorf("window from %s to %s: expected it to end after it begins", w.From, w.To)
	case hasDates:
		return nil
	}
	_, fromErr = ParseTimeOfDay(w.From)
	_, toErr = ParseTimeOfDay(w.To)
	if fromErr != nil || toErr != nil {
		return fmt.Errorf("window from %.40q to %.40q: expected two dates with a time (RFC 3339), or two times of day (HH:MM, UTC)", w.From, w.To)
	}
	return nil
}

// Contains reports whether t is in the window. A window that spans midnight belongs to the day
// on which it begins. An invalid window contains every time, so that it blocks drills rather
// than permits them.
func (w Window) Contains(t time.Time) bool {
	if w.Validate() != nil {
		return true
	}
	t = t.UTC()
	if from, err := time.Parse(time.RFC3339, w.From); err == nil {
		to, _ := time.Parse(time.RFC3339, w.To) // the window was validated above
		return !t.Before(from) && t.Before(to)
	}
	from, _ := ParseTimeOfDay(w.From) // the window was validated above
	to, _ := ParseTimeOfDay(w.To)
	at := t.Sub(t.Truncate(24 * time.Hour))
	if from < to {
		return OnDay(w.Days, t) && at >= from && at < to
	}
	beganToday := OnDay(w.Days, t) && at >= from
	beganYesterday := OnDay(w.Days, t.AddDate(0, 0, -1)) && at < to
	return beganToday || beganYesterday
}
