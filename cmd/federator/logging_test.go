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
	for range 40 {
		log.Info(strings.Repeat("x", 64<<10))
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(a.DroppedLogLines())
	if metrics, err := registry.Gather(); err != nil || metrics[0].GetMetric()[0].GetCounter().GetValue() < 20 {
		t.Errorf("got %v, %v, want at least 20 dropped lines", metrics, err)
	}
	for lines := bufio.NewReader(reader); ; {
		if line, _ := lines.ReadString('\n'); strings.Contains(line, `"msg":"log lines were dropped`) {
			return
		}
	}
}
