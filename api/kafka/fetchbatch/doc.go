// Package fetchbatch encodes stored segments as the record batches of a Fetch response. It does no I/O.
//
// Each partition gets one uncompressed batch of magic 2, without a producer. Removed records are gaps
// between offsets. The batch's last offset also covers the removed records that follow its last record, as in a batch
// that Kafka has compacted. Clients from before Kafka 0.11 get uncompressed messages of magic 0 or 1 instead. Those
// cannot express a gap, so such a consumer keeps its position until a later record arrives.
//
// # Removed records at the end of a log
//
// A consumer whose position is followed only by removed records needs a batch that moves it to the end. Kafka sends an
// empty batch, but that crashes kafka-python 2.0, rewinds kafka-go to offset 1 and leaves kafkajs where it was. Two
// other shapes that Kafka also sends are used instead:
//
//   - From Fetch version 11 on, a transaction marker at the last removed offset. These clients hide it and move past.
//   - Older clients may show markers to the application. They get a batch that begins one offset before their position
//     and spans the gap. Its only record is below the requested offset, so they drop it. At position 0, the batch
//     begins there and its record has the offset delta -1, which Kafka never sends.
package fetchbatch
