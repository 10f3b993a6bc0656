package schema

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/objectref"
)

// maxTieredQueues is how many queues a refusal names.
const maxTieredQueues = 10

// checkTiered returns a *RefusedError if one of the queues would go on writing references, which the format lacks.
func checkTiered(ctx context.Context, q rowsQuerier, queues Queues, format int) error {
	if format >= int(objectref.Format) {
		return nil
	}

	names, err := collect(ctx, q, pgx.RowTo[string], sqlText("records_tiered"),
		queues.Tenant, queues.Names, maxTieredQueues)
	if err != nil {
		return fmt.Errorf("find tiered queues: %w", err)
	}
	if len(names) == 0 {
		return nil
	}

	const text = "the queues %q have storage=tiered or storage=direct, which need record format 5, " +
		"so nothing was changed; run `waggle queue configure QUEUE storage=database` first"
	return &RefusedError{Text: fmt.Sprintf(text, names)}
}
