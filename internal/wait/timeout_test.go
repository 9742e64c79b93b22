package wait

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The tests of source/probe pause a real process.
func TestARunningTimeoutEndsOnTimeWithoutPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, cause := time.Now(), errors.New("no answer")
		ctx, cancel := WithRunningTimeout(t.Context(), 3*time.Second, cause)
		defer cancel()
		<-ctx.Done()
		if took := time.Since(began); took != 3*time.Second || !errors.Is(context.Cause(ctx), cause) {
			t.Errorf("it ended after %v with %v, want 3s and %v", took, context.Cause(ctx), cause)
		}
	})
}
