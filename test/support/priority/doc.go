// Package priority gives a test's process a higher scheduling priority than the processes that it
// starts, which must be started through [Normal]. It has an effect only as root on Linux.
package priority
