// Package lineage notices that the data behind an open connection has been replaced.
//
// A failover or a restore can take back rows, and their IDs and offsets are then given to others. Most such events end
// all connections. Two do not: a dump can be restored under open connections, and a pooler keeps its clients'
// connections while its server changes.
//
// So a new connection reads a [Mark], and each of its transactions starts with [Mark.Fence], a statement that fails
// if the mark has changed. The fence also locks the table that holds the mark. A restore that drops or truncates that
// table therefore cannot commit between the fence and the end of the transaction.
//
// The mark rests on the first row of waggle.schema_step, which every release has and none updates. Any restore of the
// table writes that row in another transaction. Vacuum, CLUSTER and physical replication keep its transaction ID.
package lineage
