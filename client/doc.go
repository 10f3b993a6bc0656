// Package client is the Go client for a waggle cluster. Send with a Stream, and consume with package worker:
//
//	c, err := client.New(client.Config{URLs: urls})
//	orders := client.NewStream[Order](c, "orders")
//	err = orders.Send(ctx, order, client.WithKey(order.Customer))
//
// A Client needs the URL of one broker, and learns the others. Any broker can serve any request, so the client fails
// over when one is unreachable, silent or returns a server error, and leaves that alone until it has answered a probe.
// Requests for the same queue prefer the same broker, to keep its caches warm. See docs/reference/failover.md.
//
// Retry behavior:
//   - Push is retried. Items without a transaction ID are assigned one first, so a retry is detected as a duplicate
//     rather than stored twice, provided the queue's deduplication window is enabled.
//   - Pop is retried. Without AutoAck, the messages of a lost response are redelivered when their lease expires. With
//     AutoAck, a lost response means lost messages, so the pop is retried only if it cannot have taken effect;
//     otherwise the caller gets a *LostAnswerError. A server error counts as a lost response, unless it reports that
//     the broker has no database connection.
//   - AckAndPop is retried like Pop.
//   - KV and Transact are repeated once a broker has confirmed that the lost attempt was not applied.
//   - Ack, AckBatch, AckEach, Extend, ExtendJobs, CancelJob, Configure (without IfVersion), ConfigureGroup,
//     DeleteQueue and all reads are retried.
//
// No call keeps or reads a caller's buffer, map or slice after it has returned, even after a timeout.
//
// A request rejected by a broker returns an *Error. If no broker is reachable, it returns an *UnreachableError.
// Both work with errors.Is; see ErrUnavailable. Outside a Stream, payloads are raw JSON.
package client
