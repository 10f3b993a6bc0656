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
)

// writeFailures tracks consecutive failed heartbeats. The heartbeat goroutine owns it.
type writeFailures struct {
	count int
}

// record takes the result of a heartbeat and returns the readiness that follows from it.
func (w *writeFailures) record(err error) api.Readiness {
	if err == nil {
		w.count = 0
		return api.Readiness{Ready: true}
	}
	if w.count++; w.count == 1 { // one failure may be one stale connection
		return api.Readiness{Ready: true}
	}
	cause := broker.CauseOf(err)
	switch cause.Reason {
	case fault.DatabaseReadOnly, fault.DatabaseAuthentication, fault.DatabasePermission, fault.DatabaseDiskFull:
		return api.Readiness{Code: codeCannotWrite, Reason: cause.Reason}
	}
	// An outage affects all brokers. They stay in the load balancer, so that clients get the reason and not the proxy's error.
	return api.Readiness{Ready: true}
}

// reportWrite updates readiness after a heartbeat. It never overrides another cause, such as starting or draining.
func (n *Node) reportWrite(failures *writeFailures, err error) {
	current, next := n.readiness.Load(), failures.record(err)
	n.heartbeatsFail.Store(failures.count > 1)
	// These causes affect all brokers. Leaving the load balancer would keep pushes from reaching the spool.
	if n.spool != nil && (next.Reason == fault.DatabaseReadOnly || next.Reason == fault.DatabaseDiskFull) {
		return
	}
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
