// Package taskmetrics counts the attempts of each task for Prometheus.
//
// Senders choose the names of tasks, so the number of series is capped. Tasks get their own series in the order in
// which this broker first sees them, and keep them until it stops.
package taskmetrics
