package network

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/await"
)

// ofHost puts a command into a process group of its own and has it killed when
// the thread that started it, which is its host's, is gone.
func ofHost(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pdeathsig = true, syscall.SIGKILL
}

// killProcesses kills the other processes that are in the namespace, and waits until they have left it.
func (n *namespace) killProcesses() error {
	return await.Poll(context.Background(), 30*time.Second, func() error {
		var killed []int
		// While the namespace's thread runs this, no other namespace can have its ID.
		err := n.do(func() error {
			entries, err := os.ReadDir("/proc")
			for _, entry := range entries {
				pid, err := strconv.Atoi(entry.Name())
				if err == nil && pid != os.Getpid() && n.contains(pid) {
					_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
					killed = append(killed, pid)
				}
			}
			return err
		})
		if errors.Is(err, errClosed) {
			return nil
		}
		if len(killed) > 0 {
			return fmt.Errorf("the processes %v have not ended", killed)
		}
		return err
	})
}

func (n *namespace) contains(pid int) bool {
	link, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid)) // a process that has ended is in none
	return link == fmt.Sprintf("net:[%d]", n.id)
}
