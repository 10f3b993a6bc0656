// Package peer decides which brokers belong to this broker's cluster, and keeps forwarded requests inside it.
//
// An address does not identify a broker, because containers and clouds reuse addresses. Nor do the cluster ID and the
// mesh keys identify a cluster: a physical copy of the database has the same ones, and also the original's registry.
//
// # Trust
//
// The [Directory] trusts a broker once it has seen a heartbeat that was written on this database server:
//
//   - When a row is first read, its heartbeat must be later than the server's start and than the last commit that the
//     server replayed as a standby. This is the usual case, so a joining broker waits for nothing.
//   - Otherwise the row is pending until its heartbeat advances. After a failover or a restart of PostgreSQL that takes
//     one heartbeat. On a copy it never happens.
//
// Trust outlasts outages and failovers. It ends when the registry has not listed the broker for 30 s, during which
// this broker could read and write it.
//
// # Requests
//
// [Directory.Transport] sends requests only to trusted brokers, and names the cluster, the sender and the receiver in
// headers. [Directory.Guard] responds with 421 unless all three are right. A broker of another cluster that runs
// 0.5.0 or earlier ignores those headers, so requests also have a path prefix that it does not serve. Its own requests
// name nothing, and are refused.
//
// Clients name only the receiver, on the routes that they have learned. [GuardReceiver] checks that.
//
// The names prevent accidents and are not credentials. The receiver still authenticates the client's token.
package peer
