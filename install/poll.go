package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

const pollInterval = time.Second

// pollAgain is what the callback of poll returns to be called again without a progress message.
const pollAgain = "the next step"

// poll calls look until it returns "" or an error, or ctx ends. look returns a phrase that
// completes "waiting for", and progress receives it whenever it changes.
func poll(ctx context.Context, look func(context.Context) (waiting string, err error), progress func(string)) error {
	last := ""
	t := time.NewTicker(pollInterval)
	defer t.Stop()
	for {
		waiting, err := look(ctx)
		switch {
		case errors.Is(ctx.Err(), context.Canceled):
			return fmt.Errorf("interrupted while waiting for %s; run the same command again to continue", cmp.Or(waiting, last, "the cluster's state"))
		case ctx.Err() != nil && last != "":
			return fmt.Errorf("timed out waiting for %s; run the same command again to continue", last)
		case err != nil:
			return err
		case waiting == "":
			return nil
		case waiting != last && waiting != pollAgain:
			progress("waiting for " + waiting)
			last = waiting
		}
		select {
		case <-ctx.Done():
		case <-t.C:
		}
	}
}
