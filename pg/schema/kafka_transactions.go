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
	staged, err := collect(ctx, tx, pgx.RowTo[string], sqlText("records_staged"), queues.Tenant, queues.Names, format)
	if err != nil {
		return fmt.Errorf("find open Kafka transactions: %w", err)
	}
	if len(staged) == 0 {
		return nil
	}

	const text = "queue %q has records in an open Kafka transaction, %s"
	return &RefusedError{Text: fmt.Sprintf(text, staged[0], endTransactions)}
}
