// Package objectapi reads and writes the region's objects in the name of operators.
package objectapi
