package child

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
)

// TestMain also stands in for the program that a starter starts.
func TestMain(m *testing.M) {
	if os.Getenv("CHILD_TEST_PARENT") != "" {
		startAndHang()
		return
	}
	leaks.Main(m)
}

// startAndHang starts a child through a starter, says its pid, and hangs.
func startAndHang() {
	p, err := Launch(NewStarter().Start, os.DevNull, exec.Command("sleep", "1000"))
	if err != nil {
		panic(err)
	}
	_, _ = os.Stdout.WriteString(strconv.Itoa(p.Cmd.Process.Pid) + "\n")
	select {}
}

func TestChildrenDieWithAParentThatIsKilled(t *testing.T) {
	parent := exec.Command(os.Args[0])
	parent.Env = append(os.Environ(), "CHILD_TEST_PARENT=1")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 16)
	n, err := out.Read(line)
	if err != nil {
		t.Fatal(err)
	}
	child, err := strconv.Atoi(strings.TrimSpace(string(line[:n])))
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait()
	await.Until(t, 30*time.Second, "the child to end", func() error {
		state, err := os.ReadFile("/proc/" + strconv.Itoa(child) + "/stat")
		if err != nil || bytes.Contains(state, []byte(") Z ")) {
			return nil
		}
		return fmt.Errorf("child %d outlived its parent: %s", child, state)
	})
}
