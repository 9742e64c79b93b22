package traffic

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestErrorFailoverHasDefaults(t *testing.T) {
	want := ErrorFailoverRule{ErrorPercent: 50, MinRequests: 20, TrialPercent: 10, Window: 30 * time.Second, Pause: 30 * time.Second, MaxPause: 5 * time.Minute}
	if found := new(ErrorFailover).Rule(); found != want {
		t.Errorf("expected %+v, found %+v", want, found)
	}
	if found := (&ErrorFailover{Pause: new(Duration(time.Hour))}).Rule(); found.MaxPause != time.Hour {
		t.Errorf("expected a long pause to raise its limit, found %+v", found)
	}
}

func TestPoliciesValidateErrorFailover(t *testing.T) {
	for section, want := range map[string]string{
		`{}`:                   "<nil>",
		`{"pause":"1h"}`:       "<nil>",
		`{"errorPercent":100}`: "errorFailover.errorPercent: expected 1 to 99, found 100",
		`{"minRequests":0}`:    "errorFailover.minRequests",
		`{"window":"1s"}`:      "errorFailover.window",
		`{"pause":"0s"}`:       "errorFailover.pause",
		`{"maxPause":"10s"}`:   "errorFailover.maxPause: expected the pause (30s) to 1h, found 10s",
		`{"trialPercent":51}`:  "errorFailover.trialPercent",
	} {
		var p Policy
		if err := json.Unmarshal([]byte(`{"targetRefs":[{"kind":"Service","name":"a"}],"errorFailover":`+section+`}`), &p); err != nil {
			t.Fatal(err)
		}
		if errs := p.Validate(); len(errs) > 1 || !strings.Contains(fmt.Sprint(errors.Join(errs...)), want) {
			t.Errorf("%s: expected %s, found %v", section, want, errs)
		}
	}
}
