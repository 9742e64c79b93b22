package result

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
)

// Origin names the commit and the processor of a measurement that runs now. The commit ends in "-dirty" if files other than pages and
// reports have changed, because nobody could repeat such a measurement.
func Origin() (string, error) {
	commit, err := exec.Command("git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse: %w; measure in a clone of the repository", err)
	}
	changes, err := exec.Command("git", "status", "--porcelain", "--", ":/", ":(top,exclude)*.md", ":(top,exclude)docs/*.svg",
		":(top,exclude)*/report.yaml").Output()
	if err != nil {
		return "", fmt.Errorf("git status: %w", err)
	}
	name := strings.TrimSpace(string(commit))
	if len(changes) > 0 {
		name += "-dirty"
	}
	processor := "an unknown processor"
	info, _ := os.ReadFile("/proc/cpuinfo") // only Linux has it
	if match := regexp.MustCompile(`(?m)^model name\s*:\s*(.*)$`).FindSubmatch(info); match != nil {
		processor = string(match[1])
	}
	return fmt.Sprintf("commit `%s`, %d cores of %s", name, runtime.NumCPU(), processor), nil
}
