// Package corefile edits a CoreDNS Corefile as text. It adds a forwarding block between two
// marker lines, and can remove it again to restore the file byte for byte. All functions are
// pure.
//
// It refuses to edit a file that it cannot parse, whose markers are damaged, or in which
// another block or plugin serves the zone. It never changes a line that it did not write.
package corefile
