// Package dedup caches the transaction IDs of a partition, so that most pushes are deduplicated without a query.
//
// A Window holds the newest IDs in a hash table and older ones in Bloom filters. Find searches the table; Candidates
// returns the offsets that the caller must search in PostgreSQL after a filter match. There are no false negatives: an
// ID in neither was not stored below Window.Head during Window.Kept. Records from Head onwards are compared under the
// partition lock when the broker appends.
//
// The package does no I/O or locking. The broker loads windows through a Loader and decides when to evict them.
package dedup
