package schema

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

const endTransactions = "so nothing was changed; stop transactional producers, and keep a broker running until their " +
	"transactions have ended or timed out"

// checkStagedRecords returns a *RefusedError if a commit could add records in a format that their queue has left. The
// job that rewrites a queue does not see staged records.
func checkStagedRecords(ctx context.Context, tx pgx.Tx, queues Queues, format int) error {
	staged, err := queryKafkaTransactions(ctx, tx, sqlText("records_staged"), queues.Tenant, queues.Names, format)
	if err != nil || len(staged) == 0 {
		return err
	}

	const text = "queue %q has records in an open Kafka transaction, %s"
	return &RefusedError{Text: fmt.Sprintf(text, staged[0], endTransactions)}
}

// queryKafkaTransactions returns the names that a query selects, or none if the schema has no Kafka transactions.
func queryKafkaTransactions(ctx context.Context, tx pgx.Tx, query string, args ...any) ([]string, error) {
	var exist bool
	if err := tx.QueryRow(ctx, sqlText("has_kafka_transactions")).Scan(&exist); err != nil {
		return nil, fmt.Errorf("find the tables of Kafka transactions: %w", err)
	}
	if !exist {
		return nil, nil
	}

	names, err := collect(ctx, tx, pgx.RowTo[string], query, args...)
	if err != nil {
		return nil, fmt.Errorf("find open Kafka transactions: %w", err)
	}
	return names, nil
}
