// Package logwatch tells readers without a cursor when the logs that they wait for may have changed.
//
// A reader subscribes to its partitions before it reads them. It is signalled by a hint, which is a local append or a
// mesh wake, and whenever a read of the database finds another state than the last one. One poll serves all
// subscribers, so lost hints cost a bounded delay and idle readers cost one statement per interval together.
//
// The last state of a log is kept for a short time after its last subscription. It lets the next request of an idle
// reader start waiting without a statement. A state carries the time at which its statement began, and is no proof of
// anything after that time.
package logwatch
