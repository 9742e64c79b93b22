package signals

import (
	"log"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The test binary also plays a launcher such as nohup, and the test binary that this starts.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 3 && os.Args[1] == "launch":
		log.Fatal(launch(os.Args[2]))
	case len(os.Args) == 3 && os.Args[1] == "report":
		if err := report(os.Args[2] == "reset"); err != nil {
			log.Fatal(err)
		}
	default:
		m.Run()
	}
}

func launch(mode string) error {
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGPIPE, syscall.SIGTSTP, syscall.SIGTTOU)
	const ignore = 1 // SIG_IGN
	if err := setAction(libcCancel, ignore); err != nil {
		return err
	}
	runtime.LockOSThread()
	var blocked unix.Sigset_t
	blocked.Val[0] = 1<<(syscall.SIGUSR1-1) | 1<<(syscall.SIGTERM-1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, nil); err != nil {
		return err
	}
	return syscall.Exec(os.Args[0], []string{os.Args[0], "report", mode}, os.Environ())
}

// report survives a SIGHUP, and prints the status of a child.
func report(reset bool) error {
	if reset {
		if err := Reset(); err != nil {
			return err
		}
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		return err
	}
	child := exec.Command("cat", "/proc/self/status")
	child.Stdout = os.Stdout
	return child.Run()
}

func TestAChildInheritsNoIgnoredOrBlockedSignal(t *testing.T) {
	for mode, wantEmpty := range map[string]bool{"reset": true, "unchanged": false} {
		status, err := exec.Command(os.Args[0], "launch", mode).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", mode, err, status)
		}
		for _, set := range []string{"SigIgn", "SigBlk"} {
			_, rest, _ := strings.Cut(string(status), set+":\t")
			found, _, _ := strings.Cut(rest, "\n")
			if empty := strings.Trim(found, "0") == ""; found == "" || empty != wantEmpty {
				t.Errorf("%s: the child has the %s %q", mode, set, found)
			}
		}
	}
}
