package diagnose

import "syscall"

var _ = registerCases(problemCase{
	name:     "health checks have no file descriptors",
	setup:    func(v *View) { v.ProbeFault = syscall.EMFILE },
	want:     []finding{{Severity: "warning", Code: "health-checks-blocked", Subject: "replica us-west-0"}},
	wantText: "too many open files",
})
