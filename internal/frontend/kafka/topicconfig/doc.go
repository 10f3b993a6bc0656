// Package topicconfig translates between Kafka's topic settings and queue options. It does no I/O.
//
// A setting is of one of three kinds:
//
//   - A mapped setting is stored in queue options. Times are rounded up to seconds, so nothing is deleted early.
//   - A fixed setting describes behavior that cannot change. Only values that describe it truly are accepted.
//   - A tuning setting concerns Kafka's replicas or log files. It is checked, has no effect and is not stored.
//
// Every other setting is refused.
//
// Kafka applies retention.ms only if cleanup.policy includes delete. A topic whose policy is compact alone therefore
// keeps its retentionSeconds, with retentionEnabled off.
package topicconfig
