// Package topicconfig translates between Kafka's topic settings and queue options. It does no I/O.
//
// A setting is of one of five kinds:
//
//   - A mapped setting sets queue options. Times are rounded up to seconds, so nothing is deleted early.
//   - A mirrored setting reports a queue option. Clients can write that value back, or switch a default off.
//   - A limit is checked for each batch of a Kafka producer.
//   - A fixed setting describes behavior that cannot change. Only values that describe it truly are accepted.
//   - A tuning setting concerns what does not exist here, such as replicas or log files, and has no effect.
//
// A value of up to 4 KiB is also stored as it was declared, because tools compare what they read with their
// declaration. Options can change over HTTP, so a declared mapped value is reported only while the options match it.
//
// Kafka applies retention.ms only if cleanup.policy includes delete. A topic whose policy is compact alone therefore
// keeps its retentionSeconds, with retentionEnabled off.
package topicconfig
