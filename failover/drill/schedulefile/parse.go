// Package schedulefile parses drill schedules from YAML. It reports every error with its line
// number, and returns no schedule from a file that has errors.
//
// A file holds one or more documents:
//
//	kind: DrillSchedule
//	name: tuesdays
//	spec:
//	  region: eu-central        # coordinates the drills
//	  days: [tue]               # none: every day; also Tue or Tuesday
//	  at: ["10:00"]             # UTC; also 9:30
//	  blocked:
//	    - {from: 2026-12-20T00:00:00Z, to: 2027-01-04T00:00:00Z}
//	    - {from: "22:00", to: "06:00"}
//	  kind: evacuate            # or isolate
//	  scope: {region: us-west}  # and zone or cluster, and service: shop/checkout
//	  shape: {ramp: 2m, hold: 10m, return: 2m}
//	  objective: 5s
//	  alarms:
//	    - {name: front-door, url: "https://shop.example/healthz"}
//
// The fields of spec are those of [catalog.Schedule]. The package does no I/O.
package schedulefile

import (
	"cmp"
	"errors"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// Named is one document of a schedules file.
type Named = yamlfile.Named[catalog.Schedule]

// Parse returns the schedules of a file in order. There is at least one, and their names are unique. They pass
// [catalog.ValidateSchedule], except that the coordinating region may be empty. The error lists every problem, one per line.
func Parse(data []byte) ([]Named, error) {
	found, err := yamlfile.Documents(data, yamlfile.Form[catalog.Schedule]{
		Kind: "DrillSchedule", One: "schedule", Many: "schedules", Validate: validate,
	})
	for i := range found {
		found[i].Spec = found[i].Spec.Canonical()
	}
	return found, err
}

func validate(name string, s catalog.Schedule) []error {
	s = s.Canonical()
	s.Region = cmp.Or(s.Region, "here") // a placeholder, because the agent fills in its own region
	var all interface{ Unwrap() []error }
	if errors.As(catalog.ValidateSchedule(name, s), &all) {
		return all.Unwrap()
	}
	return nil
}
