package schema

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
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

// checkDirect returns a *RefusedError if going down to target would admit builds that do not know a queue's storage.
func checkDirect(ctx context.Context, q rowsQuerier, current, target int) error {
	if current < migration.DirectWrites || target >= migration.DirectWrites {
		return nil
	}

	names, err := collect(ctx, q, pgx.RowTo[string], sqlText("direct_queues"), maxTieredQueues)
	if err != nil {
		return fmt.Errorf("find direct queues: %w", err)
	}
	if len(names) == 0 {
		return nil
	}

	const text = "the queues %q have storage=direct, which earlier releases do not know, so nothing was changed; " +
		"run `waggle queue configure QUEUE storage=tiered` first"
	return &RefusedError{Text: fmt.Sprintf(text, names)}
}

// checkReferences returns a *RefusedError if going down to target would strand queues that may hold references.
func checkReferences(ctx context.Context, q rowsQuerier, current, target int) error {
	if current < migration.Objects || target >= migration.Objects {
		return nil
	}

	names, err := collect(ctx, q, pgx.RowTo[string], sqlText("reference_holders"), maxTieredQueues)
	if err != nil {
		return fmt.Errorf("find references: %w", err)
	}
	if len(names) == 0 {
		return nil
	}

	const text = "the queues %q are in record format 5, which earlier releases cannot read, so nothing was changed; " +
		"if their messages are in the object store, set storage=database; then run " +
		"`waggle migrate queue down QUEUE --target-version 4`, and wait for `waggle migrate queue status`"
	return &RefusedError{Text: fmt.Sprintf(text, names)}
}
