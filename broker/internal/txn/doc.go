// Package txn commits bundles: pushes, acks and further writes that are applied together or not at all. Transaction
// requests, stream cycles, spooled pushes, timers, replays and SQS redrives are all bundles.
//
//	pushes := commits.ItemPushes(tenant, "", items, results, commit.TxOptions{})
//	err := service.Run(ctx, txn.Bundle{Pushes: pushes, Also: write})
//
// # Attempts
//
// A bundle has a transaction of its own, because it waits for locks and a shared flush must not. Each attempt has three
// steps:
//
//  1. Without locks, find the queues, the duplicates and the offsets of the acks.
//  2. In one round trip, append and lock: partitions, then groups, then cursors, each in the order of their IDs.
//  3. Check that nothing has changed, apply the acks and the further writes, and commit.
//
// Caches and consumers learn of a bundle only after its commit. The package has no mutex.
//
// # Failures
//
// An attempt rolls back and is repeated if a cache was outdated, a lock timed out, or a tiered body must be downloaded
// first. Conflicts end the bundle after twelve attempts. Attempts have a short lock timeout until one expires, in this
// bundle or recently in one of its queues. After that, the bundle waits in one of the slots for blocking transactions.
// A commit with an unknown outcome is never repeated.
package txn
