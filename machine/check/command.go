package check

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/definition"
)

// maxOutput is how much of a command's output a failure quotes, in bytes.
const maxOutput = 512

// runCommand runs the command of a check in a process group of its own, and leaves no process of that group behind.
func (e Environment) runCommand(ctx context.Context, c definition.Check) error {
	ctx, cancel := wait.WithRunningTimeout(ctx, c.Timeout, context.DeadlineExceeded)
	defer cancel()
	var output head
	cmd := exec.CommandContext(ctx, c.Command[0], c.Command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = e.Env, &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: e.User}
	cmd.WaitDelay = 100 * time.Millisecond // a child of the command may keep the output open
	start := (*exec.Cmd).Start
	if e.Bypass != nil {
		start = e.Bypass.StartCheck
	}
	if err := start(cmd); err != nil {
		return err
	}
	_ = cmd.Wait()                                      // ProcessState has the result
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group is usually empty
	switch {
	case slices.Contains(c.ExitCodes, cmd.ProcessState.ExitCode()):
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("it did not finish in %v%s", c.Timeout, output.quoted())
	}
	return fmt.Errorf("%s%s", cmd.ProcessState, output.quoted())
}

// head keeps the first bytes that are written to it.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), maxOutput-len(*h))]...)
	return len(p), nil
}

func (h *head) quoted() string {
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(*h), "?")), " ")
	if text == "" {
		return ""
	}
	return ": " + text
}
