// Package test is the folder of the suites that run real processes, one in each subfolder. README.md says how to write one.
//
// The folder support has the helpers that any test of the module may import, and internal those of the suites.
package test
