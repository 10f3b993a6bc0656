// Package sqs maps the actions of Amazon SQS to the broker's other components. It has no state or mutex of its own, so
// any broker serves any request.
//
// # Queue versions
//
// The front end decides from one [SQSQueue], which is a cached version of a queue. Sends and receives take effect only
// if that version is still current. Otherwise they return contract.ErrQueueChanged, and the front end refreshes it and
// decides again. They never create a queue.
//
// # Actions
//
//   - A send shares a flush. With queue-wide deduplication it has its own transaction, which appends and then records
//     digests. If one is taken, it rolls back and retries without that message.
//   - A receive is a pop of the group "sqs". A receipt handle has the message's position, its lease and a MAC; nothing
//     is stored for it.
//   - A deletion or a change of visibility joins the group's next round, which compares the handle's lease with the
//     message's last one.
//   - A purge seeks the group to the end. In a FIFO queue, later sends then ignore older originals.
//   - A redrive appends an overdue message to the target and acks it, in one transaction. If that fails, its short
//     lease expires and the next receive tries again.
package sqs
