// Package broker is the data plane: it pushes, pops and acknowledges messages, and configures queues, on one PostgreSQL
// database. Applications usually use package client, or package engine to run a broker in their own process.
//
//	b := broker.New(broker.Config{DB: db, IDs: ids, Logger: log})
//	defer b.Close()
//
//	item := broker.PushItem{Queue: "orders", Partition: "alice", Payload: []byte(`{"total":12}`)}
//	results := b.Push(ctx, broker.DefaultTenant, "", []broker.PushItem{item})
//
//	answer, err := b.Pop(ctx, broker.PopRequest{Tenant: broker.DefaultTenant, Queue: "orders", Batch: 10})
//
// # Guarantees
//
// An acknowledged push is durable and will be delivered. Offset, commit and timestamp order agree within a partition. A
// pop sees every push that any broker acknowledged before the pop was sent, even without peer notifications. If the
// response to a commit is lost, the broker queries its outcome instead of repeating it, and releases any leases that
// did not reach a client.
//
// # Components
//
// Broker is a facade over the packages in its internal folder, and most types here are aliases of theirs. Each
// component imports only those below it:
//
//	sqs         SQS sends, receives and redrives
//	topic       Kafka topics, and reads by offset
//	manage      configuration, seeks, purges and replays
//	txn         atomic pushes and acks
//	pop         pop requests and responses
//	ack         acks and lease extensions
//	dispatch    ready partitions, waiting pops, wakes and polls
//	produce     Kafka producers
//	commit      pushes, deduplication and group commit
//	rounds      the set-up of key and message delivery
//	leasecache  the leases that this broker has granted
//	codec       decoding and decryption
//	catalog     cached queues and partitions
//	process     goroutines, connection slots, the clock and counters
//	contract    shared types and errors
//
// Their caches only save queries. Any entry can be evicted at any time, because the database checks each change under a
// row lock. Rows are locked in this order: queue, partition (by ID), group (by ID), cursor (by partition and group),
// dependent rows.
package broker
