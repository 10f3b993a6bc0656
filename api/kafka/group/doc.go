// Package group coordinates Kafka consumer groups. Its state is in PostgreSQL, so any broker answers any request.
//
// # Membership
//
// Package state holds the rules. A transition locks the group's row, applies the deadlines that have passed by the
// database's clock, applies the request and stores the difference. No timer runs: the row says when the next deadline
// can pass, and the first request that finds that time past makes a transition.
//
// Heartbeats make none. Those that arrive together share one statement, which renews their sessions and reads their
// groups. A join or sync that has to wait holds no database connection. One statement per broker polls the groups that
// have waiters, at once after a local transition and otherwise every 100 ms. A waiter sends heartbeats for its member.
//
// After a broker has seen the database fail, it counts sessions from the end of that outage. All brokers
// count them from a restart of the database.
//
// A seek, a purge and the deletion of a consumer group evict the members in their own transactions
// (pg/kafka_groups.go). So does a failover (pg/internal/kafkaepoch).
//
// # The consumer protocol
//
// It uses the same rows and transitions, and no request waits. A broker caches each group after a transition, and
// answers the heartbeats of settled members from that view. Once a second, one statement renews their sessions and
// another finds the views that are outdated. An outdated view only delays news: it assigns nothing, and
// allows no commit.
//
// # Offsets
//
// An offset is the cursor of the consumer group with the same name. A commit share-locks the group's row, checks its
// sender and writes the cursors in one transaction, so it precedes a rebalance or a seek, or is refused. It only
// updates cursors. The leader's sync creates them, and so does a commit that finds one missing, before it tries again.
// An ordinary commit takes two round trips.
//
// # Grants
//
// A request whose context comes from Restrict reaches only the groups and topics of its Permit.
//
// # Errors
//
// Refusals are errors of the kerr package. Any other error means that the database did not answer.
package group
