//go:build e2e

package performance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/requests"
)

const baselineEndpoints = 100

func largeEndpoints() int { return result.Size(200_000, 1000) }

// interleave measures the subject and its baseline in turns, so that both see the same machine.
// It returns their medians in seconds.
func interleave[T any](rounds int, subject, baseline T, measure func(on T, round int) time.Duration) (float64, float64) {
	var subjects, baselines []time.Duration
	for round := range rounds {
		baselines = append(baselines, measure(baseline, round))
		subjects = append(subjects, measure(subject, round))
	}
	return result.Median(subjects).Seconds(), result.Median(baselines).Seconds()
}

// editFile edits service i in the services file, and returns the time from the rename of the
// file until DNS answers with the new addresses.
func (a *Agent) editFile(i int) time.Duration {
	a.Services.Edit(i)
	staged := filepath.Join(a.Fleet.Dir, region, "staged.yaml") // outside the watched directory
	a.must(writeSynced(staged, []byte(a.Services.File()), 0o600))
	began := time.Now()
	a.must(os.Rename(staged, filepath.Join(a.Fleet.Dir, region+".yaml")))
	return a.AwaitService(i).Sub(began)
}

// writeSynced writes a file to the disk, so that the agent's next fsync does not pay for it.
func writeSynced(path string, content []byte, mode os.FileMode) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Sync(), file.Close())
}

func (a *Agent) applyServices(document string) { a.must(a.Apply(requests.Services(document))) }

// applyPolicy gives service i a policy.
func (a *Agent) applyPolicy(i int) {
	a.must(a.Apply(requests.Policy(a.Services.Name(i), fmt.Sprintf(`{"overprovisioningPercent":%d}`, 101+i%100))))
}

func (a *Agent) must(err error) {
	a.Fleet.Helper()
	if err != nil {
		a.Fleet.Fatal(err)
	}
}
