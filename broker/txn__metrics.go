package broker

import "errors"

type txnMetrics struct {
	transactions counters
}

func newTxnMetrics(factory metricFactory) *txnMetrics {
	return &txnMetrics{
		transactions: factory.Counters("transactions_total",
			"Transactions by outcome.", "result", "committed", "rolled_back", "failed"),
	}
}

// transacted counts a transaction by how it ended.
func (m *txnMetrics) transacted(err error) {
	var rollback *Rollback
	switch {
	case err == nil:
		m.transactions["committed"].Inc()
	case errors.As(err, &rollback) && rollback.Reason != ReasonDatabase:
		m.transactions["rolled_back"].Inc()
	default:
		m.transactions["failed"].Inc()
	}
}
