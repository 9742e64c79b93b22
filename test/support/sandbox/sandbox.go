// Package sandbox gives a command its own view of files such as /etc/resolv.conf, and puts it into cgroups, before its
// program runs. It requires root on Linux, and util-linux.
package sandbox

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Sandbox describes the surroundings of a command. The zero value changes nothing.
type Sandbox struct {
	// Files maps a path, such as /etc/hosts, to the file that the command sees there. A file may be changed in place later.
	Files map[string]string
	// Setup is a shell script that runs as root in the command's own mount namespace, after the files are mounted.
	Setup string
	// Cgroups are the directories of the cgroups that the command starts in.
	Cgroups []string
}

// Wrap changes a command that has not been started, so that it runs in the sandbox. The program keeps the command's process ID.
func (s Sandbox) Wrap(cmd *exec.Cmd) {
	var script []string
	for _, dir := range s.Cgroups {
		script = append(script, "echo $$ >"+quote(filepath.Join(dir, "cgroup.procs")))
	}
	for _, path := range slices.Sorted(maps.Keys(s.Files)) {
		script = append(script, "mount --bind "+quote(s.Files[path])+" "+quote(path))
	}
	if s.Setup != "" {
		script = append(script, s.Setup)
	}
	if len(script) == 0 || cmd.Err != nil {
		return
	}
	args := []string{"sh", "-ec", strings.Join(append(script, `exec "$@"`), "\n"), "sh"}
	if len(s.Files) > 0 || s.Setup != "" {
		args = append([]string{"unshare", "--mount"}, args...)
	}
	// The script needs root, so the user changes after it. That would clear the parent-death signal.
	if attributes := cmd.SysProcAttr; attributes != nil && attributes.Credential != nil {
		user := fmt.Sprint(attributes.Credential.Uid)
		group := fmt.Sprint(attributes.Credential.Gid)
		args = append(args, "setpriv", "--reuid", user, "--regid", group, "--clear-groups", "--pdeathsig", "keep")
		attributes.Credential = nil
	}
	cmd.Args = slices.Concat(args, []string{cmd.Path}, cmd.Args[1:])
	cmd.Path, cmd.Err = exec.LookPath(args[0])
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
