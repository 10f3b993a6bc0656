package node

import (
	"time"

	"go.uber.org/zap"

	"waggle/api"
	"waggle/broker"
	"waggle/fault"
)

const (
	codeCannotWrite = "WG0110"
	// failedHeartbeatEvery replaces heartbeatEvery after a failure, so that recovery is noticed quickly.
	failedHeartbeatEvery = time.Second
	// outageGrace is how long requests wait for a database that restarts or fails over. A broker that left its load balancer
	// sooner would turn those delays into errors.
	outageGrace = 10 * time.Second
)

// writeFailures tracks consecutive failed heartbeats. The heartbeat goroutine owns it.
type writeFailures struct {
	since time.Time // zero after a success
}

// record takes the result of a heartbeat and returns the readiness that follows from it.
func (w *writeFailures) record(err error, now time.Time) api.Readiness {
	if err == nil {
		w.since = time.Time{}
		return api.Readiness{Ready: true}
	}
	if w.since.IsZero() { // one failure may be one stale connection
		w.since = now
		return api.Readiness{Ready: true}
	}
	cause := broker.CauseOf(err)
	switch cause.Reason {
	case fault.DatabaseReadOnly, fault.DatabaseAuthentication, fault.DatabasePermission, fault.DatabaseDiskFull:
	default:
		if now.Sub(w.since) < outageGrace {
			return api.Readiness{Ready: true}
		}
	}
	return api.Readiness{Code: codeCannotWrite, Reason: cause.Reason}
}

// reportWrite updates readiness after a heartbeat. It never overrides another cause, such as starting or draining.
func (n *Node) reportWrite(failures *writeFailures, err error) {
	current, next := n.readiness.Load(), failures.record(err, time.Now())
	if !current.Ready && current.Code != codeCannotWrite || next.Ready && err != nil {
		return
	}
	if *current == next || !n.readiness.CompareAndSwap(current, &next) {
		return
	}
	if next.Ready {
		n.logger.Info("broker can write to the database again")
		return
	}
	n.logger.Error("broker cannot write to the database", zap.String("code", "WG0110"), zap.String("reason", next.Reason), zap.Error(err))
}
