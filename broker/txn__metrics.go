package broker

import (
	"errors"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

type txnMetrics struct {
	transactions process.Counters
}

func newTxnMetrics(factory process.Metrics) *txnMetrics {
	return &txnMetrics{
		transactions: factory.Counters("transactions_total",
			"Transactions by outcome.", "result", "committed", "rolled_back", "failed"),
	}
}

// transacted counts a transaction by how it ended.
func (m *txnMetrics) transacted(err error) {
	var rollback *contract.Rollback
	switch {
	case err == nil:
		m.transactions["committed"].Inc()
	case errors.As(err, &rollback) && rollback.Reason != contract.ReasonDatabase:
		m.transactions["rolled_back"].Inc()
	default:
		m.transactions["failed"].Inc()
	}
}
