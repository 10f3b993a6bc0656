// Package leasecache caches what this broker has delivered under each partition lease, so that an ack can turn
// transaction IDs into offsets without a query.
//
// A pop calls [Cache.Add], partial acks call [Cache.Advance], and the last ack calls [Cache.End]. A lease that expires,
// or that ends on another broker, stays until newer ones evict it. That is harmless, because the cursor's row decides
// whether a lease is live. After a miss, the ack reads the log.
//
// The cache has one mutex, and acquires no other lock while it holds it.
package leasecache
