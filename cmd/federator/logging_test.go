package main

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

func TestDroppedLogLinesAreCountedAndReportedInTheLogsFormat(t *testing.T) {
	reader, writer := io.Pipe()
	a := newApp(emptyEnv, cli.Stdio{Err: writer})
	log := a.Logger(cli.Log{Level: "info", Format: "json"})
	// Nothing reads the pipe yet. The queue holds 1 MiB, which is at most 16 of these 40 lines, and one more line can be blocked in
	// the pipe. So more than 20 are dropped.
	for range 40 {
		log.Info(strings.Repeat("x", 64<<10))
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(a.DroppedLogLines())
	if metrics, err := registry.Gather(); err != nil || metrics[0].GetMetric()[0].GetCounter().GetValue() < 20 {
		t.Errorf("got %v, %v, want at least 20 dropped lines", metrics, err)
	}
	// Once the pipe is read, the logger reports the loss in JSON. Otherwise this loop blocks until the test times out.
	for lines := bufio.NewReader(reader); ; {
		if line, _ := lines.ReadString('\n'); strings.Contains(line, `"msg":"log lines were dropped`) {
			return
		}
	}
}
