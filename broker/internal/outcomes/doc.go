// Package outcomes counts what becomes of messages besides their completion, such as dead letters and cancellations.
// All delivery modes share its metrics. The package has no lock.
package outcomes
