// Package live serves the streams behind the web page.
//
// One goroutine follows the catalog's watch. It keeps a sorted index of the services with their
// endpoint counts, and the recent health changes. All streams share that index. Each builds its
// view again when the index changes and once a second, and pauses in proportion to the time that
// this took, so that a busy federation cannot make an open page expensive.
//
// The levels of health come from a [health.Monitor]. No stream has the values of headers or query parameters; see
// hide.go.
package live
