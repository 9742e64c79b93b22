package probe

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// The test starts itself again as the process that probes. The endpoint stops that process for longer than the timeout.
func TestAPauseOfTheCheckerDoesNotCountTowardsTheTimeout(t *testing.T) {
	const (
		addressVariable = "FEDERATOR_TEST_PROBE"
		timeout         = 4 * time.Second
		answerTime      = 100 * time.Millisecond
	)
	if address := os.Getenv(addressVariable); address != "" {
		check := catalog.Check{Kind: catalog.CheckHTTP, Path: "/", Timeout: timeout}
		must.OK(t, NewChecker().Once(t.Context(), Target{Address: address, Check: check}))
		return
	}
	t.Parallel()
	checker := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	signal := func(s os.Signal) {
		if err := checker.Process.Signal(s); err != nil {
			t.Error(err)
		}
	}
	endpoint := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		signal(syscall.SIGSTOP)
		time.Sleep(timeout)
		signal(syscall.SIGCONT)
		time.Sleep(answerTime)
	}))
	defer endpoint.Close()
	var output strings.Builder
	checker.Stdout, checker.Stderr = &output, &output
	checker.Env = append(os.Environ(), addressVariable+"="+endpoint.Listener.Addr().String())
	must.OK(t, checker.Start())
	endpoint.Start()
	if err := checker.Wait(); err != nil {
		t.Errorf("the check failed: %v\n%s", err, &output)
	}
}
