package schema

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
)

// checkJobControl returns a *RefusedError if going down to target would lose a job setting or a cancellation.
func checkJobControl(ctx context.Context, q Querier, current, target int) error {
	if current < migration.JobControl || target >= migration.JobControl {
		return nil
	}

	var group, queue string
	var configured bool
	err := q.QueryRow(ctx, sqlText("job_control_use")).Scan(&group, &queue, &configured)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find groups with job control: %w", err)
	}

	reason := "cancelled jobs that earlier releases would run"
	remedy := "let its workers pass them, or seek or delete the group"
	if configured {
		reason = "settings that earlier releases ignore"
		remedy = "reset maxOpen, fair, maxInFlightPerPartition and historySeconds with `waggle group configure`"
	}
	const format = "consumer group %q of queue %q has %s, so nothing was changed; %s"
	return &RefusedError{Text: fmt.Sprintf(format, group, queue, reason, remedy)}
}

// checkFlows returns a *RefusedError if going down to target would lose the later stages of a flow.
func checkFlows(ctx context.Context, q Querier, current, target int) error {
	if current < migration.Tasks || target >= migration.Tasks {
		return nil
	}

	var id, tenant string
	err := q.QueryRow(ctx, sqlText("flows_use")).Scan(&id, &tenant)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find unfinished flows: %w", err)
	}

	const format = "flow %q of tenant %s is unfinished, and earlier releases have no flows, so nothing was changed; " +
		"let it complete, or run `waggle flow cancel`"
	return &RefusedError{Text: fmt.Sprintf(format, id, tenant)}
}
