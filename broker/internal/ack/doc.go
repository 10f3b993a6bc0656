// Package ack applies consumers' acks and extends their leases. Package ackrule has the rules for partition delivery,
// and package delivery those for key and message delivery.
//
//	results := service.Ack(ctx, tenant, group, items)
//
// # Paths
//
// The items are grouped into sets by partition and lease, and checked against the tenant and its grants. A set with key
// or message delivery joins its group's next round. Any other takes the first path that can serve it:
//
//  1. Completions under a live lease share a flush. Their offsets come from the lease cache or from an unlocked read,
//     and the flush checks the lease.
//  2. Other acks within live leases are decided first, and share a transaction that locks up to 64 cursors. A cursor
//     that has changed meanwhile is left out.
//  3. The rest lock one cursor each. They search the log for their offsets before they take the lock, and under it only
//     after three conflicts.
//
// A [Tx] applies the same rules within a caller's transaction. A retry delay is an empty lease with the nil UUID, which
// every release respects.
//
// # Locks
//
// The package has no mutex. While it holds a row lock, it neither takes a second connection nor waits for the object
// store. If a dead letter needs a tiered body, the transaction rolls back, the body is downloaded, and the ack starts
// again.
//
// # Failures
//
// Sets fail independently, and a client that disconnects does not cancel them. A refusal, as for an expired lease, has
// only a text; a failure also has a cause, and can be retried. If the response to a flush is lost, the cursor is read
// to find out whether the ack was applied.
package ack
