// Package usage validates flags and arguments, and reports errors in a command line.
package usage
