// Package sidecarcheck is the part of "federator check --context" that is about the sidecars of workloads, and the
// warnings of the commands that would stop serving them.
//
// Each LookAt function reads one topic from the cluster with the user's permissions, and returns an
// [installed.Snapshot]. Package link collects the snapshots, whose Examine methods word the problems without I/O.
// A new problem needs a field that the LookAt function fills, and its finding.
package sidecarcheck
