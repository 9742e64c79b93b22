// Package lrs is the load reporting service. It validates the request counts of clients, and decides how often
// each client reports them. It also follows their open requests, and decides when a server hangs (waits.go).
package lrs
