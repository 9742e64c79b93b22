// Package signals has the golden signals of traffic as plain values: request counts by status class,
// latency histograms, and the connections and bytes of TCP.
//
// All values are sums, so those of different clients, periods and regions can be added. Percentiles
// are read from the sum of the histograms, and are never averaged.
package signals
