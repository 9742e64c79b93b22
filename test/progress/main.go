// Command progress compiles packages and their dependencies into Go's cache, and says how long that will take. It prints
// nothing if there is little to compile. The Makefile calls it before go build and go test, which compile in silence.
//
//	go run ./test/progress [-test] [FLAG=VALUE...] PACKAGE...
//
// With -test it also compiles what the tests import. The other flags are those of go build.
package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	if err := run(os.Args[1:], os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	costs, err := listStale(args, out)
	if err != nil || len(costs) < manyPackages {
		return err
	}
	// go list compiles for -export, but links nothing. It names each package when the compiler begins.
	compile := []string{"list", "-export", "-v"}
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") && arg != "-test" {
			compile = append(compile, arg)
		}
	}
	for path := range costs {
		compile = append(compile, path)
	}
	cmd := exec.Command("go", compile...)
	lines, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	m := newMeter(costs, time.Now(), out)
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		m.read(scanner.Text(), time.Now())
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("compile: %w", err)
	}
	m.finish(time.Now())
	return nil
}

// listStale returns the cost of each package that is not in the cache. It leaves out the test files, which go test compiles
// between its results.
func listStale(args []string, out io.Writer) (map[string]int64, error) {
	const format = `{{if and .Stale .GoFiles (not .ForTest) (ne .Name "main")}}` +
		`{{.ImportPath}}{{"\t"}}{{with .Module}}{{.Main}}{{end}}{{"\t"}}{{len .Deps}}{{"\t"}}{{.Dir}}{{"\t"}}{{join .GoFiles "\t"}}{{end}}`
	cmd := exec.Command("go", slices.Concat([]string{"list", "-deps", "-f", format}, args)...)
	cmd.Stderr = out // shows the downloads of modules
	list, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages: %w", err)
	}
	costs := map[string]int64{}
	for line := range strings.Lines(string(list)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) < 5 || strings.HasPrefix(fields[0], "vendor/") { // a command cannot name these parts of the standard library
			continue
		}
		path, own, dir := fields[0], fields[1] == "true", fields[3]
		dependencies, _ := strconv.ParseInt(fields[2], 10, 64) // it is a number
		var size int64
		for _, name := range fields[4:] {
			if info, err := os.Stat(filepath.Join(dir, name)); err == nil {
				size += info.Size()
			}
		}
		costs[path] = costOf(size, dependencies, own)
	}
	return costs, nil
}
