// Package pop serves a pop from its arrival to its response.
//
//	answer, err := service.Pop(ctx, request)
//	if answer != nil {
//		defer answer.Release()
//	}
//
// # Steps
//
//  1. Find the queues. A group's first pop registers it, which creates a cursor in every partition. Concurrent pops
//     share one registration, and it continues if they leave.
//  2. Lease a replayed dead letter, if one is due. Otherwise wait in the dispatcher for a claim.
//  3. Read the claimed segments from the cache, the database or the object store.
//  4. Narrow the lease to the records that the group's filter accepts and that still exist.
//  5. Enforce deliveryLimit and the rate limit. First deliveries without a rate limit need no statement for this.
//  6. Cache the lease, or complete it for autoAck, and reserve memory for the response.
//
// With key or message delivery, the group's round does steps 3 to 5.
//
// # Failures
//
// The pop starts again if its queue or group changes, or if the steps leave nothing to deliver. retry.go has the
// policy. A failure after the claim gives the lease back. Without a lease the messages are consumed, so the pop reports
// an unknown outcome instead. A tiered body that takes longer than Timing.LeasedRead stalls only its partition.
//
// # Locks
//
// The package has no mutex. After the claim, the lease keeps other pops away, and each further change of the cursor
// checks that lease.
package pop
