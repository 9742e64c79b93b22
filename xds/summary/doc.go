// Package summary describes xDS resources in one line each, for "federator xds config --summary".
package summary
