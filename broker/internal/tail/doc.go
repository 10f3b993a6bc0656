// Package tail is a size-bounded LRU cache of decoded segments. It saves pops from reading and decompressing segments
// that this broker recently wrote or read.
//
// Callers add a segment only after its commit is confirmed. Get matches the creation time as well as the partition and
// base offset, because a different segment can occupy the same offset after a PostgreSQL failover.
//
// The package does no I/O, and the cache may be cleared at any time.
package tail
