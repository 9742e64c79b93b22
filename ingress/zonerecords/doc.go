// Package zonerecords has the records of the public zone that are not addresses. The DNS server reads them from a [Table].
//
//	DNSRecord objects, which admins apply ─┐
//	                                       ├─> catalog ─> Table ─> dns
//	challenges, which package acme writes ─┘
//
// Each update key has one object with its challenges, which only the region of the key writes. So no writer can replace the
// values of another, and an answer is the union of all of them.
package zonerecords
