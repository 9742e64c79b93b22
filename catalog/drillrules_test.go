package catalog

import (
	"testing"
	"time"
)

// Each case changes a valid evacuation drill. A drill lasts from one second to MaxDrill, including its ramp. An isolation applies to
// a whole region, has no ramp, and lasts from 5 s to 10 minutes.
func TestValidateDrill(t *testing.T) {
	second := Duration(time.Second)
	for name, change := range map[string]func(*Drill){
		"valid":                  func(*Drill) {},
		"no id":                  func(d *Drill) { d.ID = "" },
		"id with a slash":        func(d *Drill) { d.ID = "a/b" },
		"no region":              func(d *Drill) { d.Region = "" },
		"no scope":               func(d *Drill) { d.Scope = Scope{} },
		"zone and cluster":       func(d *Drill) { d.Scope.Zone, d.Scope.Cluster = "a", "c" },
		"half a service":         func(d *Drill) { d.Scope.Service.Name = "x" },
		"negative ramp":          func(d *Drill) { d.Shape.Ramp = -1 },
		"too short":              func(d *Drill) { d.Shape = Shape{Hold: second - 1} },
		"too long":               func(d *Drill) { d.Shape = Shape{Hold: Duration(MaxDrill), Ramp: 1} },
		"overflowing":            func(d *Drill) { d.Shape = Shape{Hold: 1 << 62, Ramp: 1 << 62} },
		"unknown kind":           func(d *Drill) { d.Kind = "smash" },
		"isolate with a ramp":    func(d *Drill) { d.Kind, d.Shape = DrillIsolate, Shape{Ramp: second, Hold: 9 * second} },
		"isolate too short":      func(d *Drill) { d.Kind, d.Shape = DrillIsolate, Shape{Hold: 4 * second} },
		"isolate too long":       func(d *Drill) { d.Kind, d.Shape = DrillIsolate, Shape{Hold: Duration(11 * time.Minute)} },
		"isolate a zone":         func(d *Drill) { d.Kind, d.Scope.Zone, d.Shape = DrillIsolate, "a", Shape{Hold: 9 * second} },
		"too many alarms":        func(d *Drill) { d.Alarms = make([]Alarm, MaxAlarms+1) },
		"negative objective":     func(d *Drill) { d.Objective = -1 },
		"schedule of a bad name": func(d *Drill) { d.Schedule = "A B" },
	} {
		d := oneMinuteDrill()
		change(&d)
		if err := ValidateDrill(d); (err == nil) != (name == "valid") {
			t.Errorf("%q: got error %v, want one in every case except the valid one", name, err)
		}
	}
}

func TestValidateAlarm(t *testing.T) {
	one, two := 1.0, 2.0
	for name, tt := range map[string]struct {
		a  Alarm
		ok bool
	}{
		"url":                   {Alarm{Name: "a", URL: "http://x/healthz"}, true},
		"query with a minimum":  {Alarm{Name: "a", Prometheus: "https://p:9090", Query: "up", Min: &one}, true},
		"query with both":       {Alarm{Name: "a", Prometheus: "https://p", Query: "up", Min: &one, Max: &two}, true},
		"no name":               {Alarm{URL: "http://x"}, false},
		"neither":               {Alarm{Name: "a"}, false},
		"both":                  {Alarm{Name: "a", URL: "http://x", Prometheus: "http://p", Query: "up", Min: &one}, false},
		"no bound":              {Alarm{Name: "a", Prometheus: "http://p", Query: "up"}, false},
		"minimum above maximum": {Alarm{Name: "a", Prometheus: "http://p", Query: "up", Min: &two, Max: &one}, false},
		"no server":             {Alarm{Name: "a", Query: "up", Min: &one}, false},
		"url with a bound":      {Alarm{Name: "a", URL: "http://x", Max: &one}, false},
		"another scheme":        {Alarm{Name: "a", URL: "file:///etc/passwd"}, false},
		"with credentials":      {Alarm{Name: "a", URL: "http://me:secret@x/"}, false},
	} {
		if err := ValidateAlarm(tt.a); (err == nil) != tt.ok {
			t.Errorf("%s: got error %v, want valid = %t", name, err, tt.ok)
		}
	}
}

func TestValidateSchedule(t *testing.T) {
	good := func() Schedule {
		d := oneMinuteDrill()
		return Schedule{Region: "eu", At: []string{"02:30"}, Days: []string{"mon"}, Kind: d.Kind, Scope: d.Scope, Shape: d.Shape,
			Blocked: []Window{{From: "22:00", To: "06:00"}, {From: "2026-12-20T00:00:00Z", To: "2027-01-02T00:00:00Z"}}}
	}
	for name, change := range map[string]func(*Schedule){
		"valid":                             func(*Schedule) {},
		"no region":                         func(s *Schedule) { s.Region = "" },
		"never":                             func(s *Schedule) { s.At = nil },
		"time without a leading zero":       func(s *Schedule) { s.At = []string{"2:30"} },
		"unknown day":                       func(s *Schedule) { s.Days = []string{"someday"} },
		"mixed window":                      func(s *Schedule) { s.Blocked[0].To = "2027-01-02T00:00:00Z" },
		"window that ends before it begins": func(s *Schedule) { s.Blocked[1].To = "2025-01-02T00:00:00Z" },
		"dates on weekdays":                 func(s *Schedule) { s.Blocked[1].Days = []string{"mon"} },
		"an invalid drill":                  func(s *Schedule) { s.Shape = Shape{} },
		"alarm without a name":              func(s *Schedule) { s.Alarms = []Alarm{{URL: "http://x"}} },
	} {
		s := good()
		change(&s)
		if err := ValidateSchedule("nightly", s); (err == nil) != (name == "valid") {
			t.Errorf("%q: got error %v, want one in every case except the valid one", name, err)
		}
	}
	// A scheduled drill's ID is the schedule's name plus a timestamp, and must fit into 63 bytes.
	if ValidateSchedule("a-name-that-leaves-no-room-for-the-time-of-day-at-all", good()) == nil {
		t.Error("a name longer than maxScheduleName was accepted")
	}
	if ValidateGate("g", Gate{}) == nil || ValidateGate("g", Gate{Operators: []string{"ann"}}) != nil {
		t.Error("want a gate without operators to be invalid, and one with an operator to be valid")
	}
}

func TestWindowContains(t *testing.T) {
	const monday, tuesday, friday, saturday = 2, 3, 6, 7 // days of March 2026
	at := func(day int, clock string) time.Time {
		d, err := ParseTimeOfDay(clock)
		if err != nil {
			t.Fatal(err)
		}
		return time.Date(2026, 3, day, 0, 0, 0, 0, time.UTC).Add(d)
	}
	night := Window{From: "22:00", To: "06:00", Days: []string{"fri"}}
	for _, tt := range []struct {
		w    Window
		t    time.Time
		want bool
	}{
		{w: night, t: at(friday, "21:59"), want: false},
		{w: night, t: at(friday, "22:00"), want: true},
		{w: night, t: at(saturday, "05:59"), want: true}, // still in Friday's window
		{w: night, t: at(saturday, "06:00"), want: false},
		{w: night, t: at(saturday, "23:00"), want: false},
		{w: night, t: at(friday, "05:00"), want: false}, // would belong to a window of Thursday
		{w: Window{From: "09:00", To: "17:00"}, t: at(tuesday, "09:00"), want: true},
		{w: Window{From: "09:00", To: "17:00"}, t: at(tuesday, "17:00"), want: false},
		{w: Window{From: "00:00", To: "00:00"}, t: at(tuesday, "12:00"), want: true}, // the whole day
		{w: Window{From: "2026-03-02T10:00:00+02:00", To: "2026-03-02T12:00:00+02:00"}, t: at(monday, "08:00"), want: true},
		{w: Window{From: "2026-03-02T10:00:00+02:00", To: "2026-03-02T12:00:00+02:00"}, t: at(monday, "10:00"), want: false},
		{w: Window{From: "whenever", To: "10:00"}, t: at(monday, "10:00"), want: true}, // an invalid window blocks drills
	} {
		if got := tt.w.Contains(tt.t); got != tt.want {
			t.Errorf("%+v at %s: expected %v, found %v", tt.w, tt.t.Format("Mon 15:04"), tt.want, got)
		}
	}
}

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// oneMinuteDrill returns a drill that started at noon, ramps for 10 s and lasts one minute.
func oneMinuteDrill() Drill {
	return Drill{
		ID: "d", Kind: DrillEvacuate, Scope: Scope{Region: "us-west"}, Region: "us-west", Created: noon, State: DrillRunning, Begun: noon,
		Shape: Shape{Ramp: Duration(10 * time.Second), Hold: Duration(50 * time.Second)},
	}
}
