package drillrun

import (
	"context"

	"github.com/federator/federator/internal/feature"
)

// Feature returns what a replica runs for drills. guard makes a task wait while the clock is in doubt.
func (r *Runner) Feature(guard func(func(context.Context) error) func(context.Context) error) feature.Feature {
	return feature.Feature{
		Run:  []func(context.Context) error{r.Follow},
		Lead: r.Lead,
		Tasks: []feature.Task{
			{Name: "start scheduled drills", Every: ScheduleEvery, Do: guard(r.KeepSchedules)},
			{Name: "collect the samples of drills", Every: ScheduleEvery, Do: guard(r.CollectSamples)},
			{Name: "delete old drills", Every: RetireEvery, Do: guard(r.RetireDrills)},
		},
	}
}
