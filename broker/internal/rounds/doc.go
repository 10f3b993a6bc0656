// Package rounds connects the engine for key and message delivery (package delivery) to a broker's connections, keys
// and queue options. A round is one transaction with all pending claims and acks of a group.
//
// A round first runs with a short lock timeout, on any free connection. If it meets a held lock, it runs again in one
// of the slots for blocking transactions, so that a locked group cannot stop the others. The engine owns all state and
// locks.
package rounds
