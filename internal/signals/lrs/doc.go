// Package lrs is the load reporting service. It validates the request counts of clients, and decides how often
// each client reports them.
package lrs
