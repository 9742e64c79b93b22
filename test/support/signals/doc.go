// Package signals makes the processes that a test starts independent of how the test binary was started.
//
// A process inherits the signals that its parent ignores or blocks. nohup ignores SIGHUP, and a shell ignores SIGINT and
// SIGQUIT in a background job. A child that inherits this does not end on such a signal, and a script cannot even trap it.
package signals
