// Package host runs a broker's connectors: outboxes on the leader, and sources and destinations on every broker.
//
// # Retries
//
// With key and message delivery, a waiting message holds no lease and no body in memory. A delivery that a broker's
// crash interrupts counts as an attempt. A connector's error stays listed until the failed work recovers. If another
// broker takes a retry over, the error stays until that retry would have timed out.
//
// # Changing the delivery mode
//
//   - The leader's file decides. Every broker delivers in the group's current mode, and reports an error while its file
//     names another.
//   - A change to or from partition waits until no message is leased. To let that happen, brokers whose file differs
//     pause the destination for about 5 s every 30 s.
//   - A change to partition also waits while a message is still being retried and a later one of its partition has been
//     delivered.
//
// # Memory of HTTP sources
//
// The requests to all sources share 256 MiB per broker, and one source may hold at most half of what the others leave.
// Beyond that, its senders get 429. Each request counts as 64 KiB plus its body, both as received and as decoded. Each
// element of a batch counts as 2 KiB plus its stored headers.
//
// A request is authenticated only after its body has arrived. So that stalled senders cannot occupy a source's share, a
// request that lacks memory evicts uploads that have taken 1 s or more and are below 1 MiB/s, the slowest first. Their
// senders get 429. Uploads to a source that holds less memory than the request's own are not evicted.
//
// Two steps take several times the body's size in addition: decoding a form or a batch above 16 KiB, and storing more
// than 4 MiB. A broker therefore runs each of them for at most two requests at a time, from different sources. A
// request that waits 30 s for its turn gets 429.
//
// # OAuth tokens
//
//   - A token is renewed after 80% of its lifetime. If that fails, it stays in use until it expires. Kafka connections
//     authenticate again when the server requires it.
//   - A token that gets a 401, or that Kafka refuses, is replaced for the next attempt. While refusals continue, the
//     time between replacements doubles from a second to a minute. Requests to a failing token endpoint are spaced in
//     the same way. Each broker has its own token.
//
// # Transform workers
//
// Expressions run in child processes of the broker, which ps -f shows as waggle-transform-worker. They start on demand,
// get none of the broker's environment, and end with the broker or after an idle minute.
//
// A worker takes about 35 MiB of its own. An evaluation may use 128 MiB more, plus 48 MiB for each MiB of the payload.
// If it exceeds this or timeoutMs, it fails and its worker is replaced. A payload may be nested 1000 levels deep.
//
// All running evaluations share a budget of 128 MiB times the number of workers. Large payloads therefore take turns,
// and one that may need more than the budget runs alone.
//
// timeoutMs does not count waiting, a worker's start, or parsing the payload, so overload fails no evaluation. If a
// worker is killed, cannot start, or is not free within 30 s, an HTTP source answers 503. Everything else tries again,
// and shows the error in waggle connector list.
//
// Picking fields from a GitHub event of 25 KiB takes one or two milliseconds, and editing all its objects with ** up to
// 40.
package host
