package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

func validFaultDrill() Drill {
	return Drill{
		ID: "d", Kind: DrillFault, Region: "east", State: DrillRunning,
		Scope: Scope{Region: "west", Service: ServiceName{Namespace: "shop", Name: "checkout"}},
		Shape: Shape{Ramp: Duration(10 * time.Second), Hold: Duration(time.Minute)},
		Fault: &traffic.Fault{Abort: &traffic.FaultAbort{HTTPStatus: 503, Percentage: 40}},
	}
}

// Each change makes a valid fault drill invalid. The key is a part of the expected error.
func TestFaultDrillValidation(t *testing.T) {
	if err := ValidateDrill(validFaultDrill()); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*Drill){
		"expected a fault":   func(d *Drill) { d.Fault = nil },
		"in no other drill":  func(d *Drill) { d.Kind = DrillEvacuate },
		"name a service":     func(d *Drill) { d.Scope.Service = ServiceName{} },
		"no zone or cluster": func(d *Drill) { d.Scope.Zone = "a" },
		"ends with the":      func(d *Drill) { d.Fault.Duration = new(traffic.Duration(time.Hour)) },
		"has no objective":   func(d *Drill) { d.Objective = Duration(time.Second) },
		"from 400 to 599":    func(d *Drill) { d.Fault.Abort.HTTPStatus = 99 },
	} {
		d := validFaultDrill()
		change(&d)
		if err := ValidateDrill(d); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("expected an error with %q, found %v", want, err)
		}
	}
	d := validFaultDrill()
	if err := ValidateSchedule("s", Schedule{Region: "east", At: []string{"10:00"}, Kind: d.Kind, Scope: d.Scope, Shape: d.Shape}); err == nil {
		t.Error("a schedule of kind fault was accepted, although it cannot say what to inject")
	}
}
