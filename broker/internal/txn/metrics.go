package txn

import (
	"errors"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

type metrics struct {
	transactions process.Counters
}

func newMetrics(factory process.Metrics) *metrics {
	return &metrics{
		transactions: factory.Counters("transactions_total",
			"Transactions by outcome.", "result", "committed", "rolled_back", "failed"),
	}
}

// transacted counts a transaction by how it ended.
func (m *metrics) transacted(err error) {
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
