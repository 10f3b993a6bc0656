package schema

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"
)

// Queues chooses queues of a tenant; without names all of it, without a tenant those of all.
type Queues struct {
	Tenant *uuid.UUID
	Names  []string
}

// RecordsUp lets the chosen queues write a record format from now on, and shuts builds out that cannot read it. What is
// stored already stays as it is. It returns the queues that were moved. The error is a *BlockedError while a live broker does
// not know the format.
func (m *Migration) RecordsUp(ctx context.Context, queues Queues, format int) ([]QueueFormat, error) {
	return m.moveRecords(ctx, queues, format, true)
}

// RecordsDown lets the chosen queues write an earlier format from now on. A job of the leader then rewrites what is stored,
// and lets older builds in again when nothing of the later format is left.
// The error is a *RefusedError while an open Kafka transaction has records for one of them, or one is tiered.
func (m *Migration) RecordsDown(ctx context.Context, queues Queues, format int) ([]QueueFormat, error) {
	return m.moveRecords(ctx, queues, format, false)
}

func (m *Migration) moveRecords(ctx context.Context, queues Queues, format int, up bool) (moved []QueueFormat, err error) {
	if err := m.checkFormat(ctx, format); err != nil {
		return nil, err
	}
	a, err := m.begin(ctx)
	if err != nil {
		return nil, err
	}
	err = a.underGateLock(ctx, func(tx pgx.Tx) error {
		missing, err := collect(ctx, tx, pgx.RowTo[string], sqlText("records_missing"), queues.Tenant, queues.Names)
		if err != nil {
			return fmt.Errorf("find queues: %w", err)
		}
		if len(missing) > 0 {
			return &TargetError{"there is no queue " + strings.Join(missing, ", ")}
		}
		statement := sqlText("records_down")
		if up {
			statement = sqlText("records_up")
			if err := m.recordsBlocked(ctx, tx, format); err != nil {
				return err
			}
		} else if err := checkTiered(ctx, tx, queues, format); err != nil {
			return err
		} else if err := checkStagedRecords(ctx, tx, queues, format); err != nil {
			return err
		}
		moved, err = collect(ctx, tx, pgx.RowToStructByPos[QueueFormat], statement, queues.Tenant, queues.Names, format)
		if err != nil {
			return fmt.Errorf("migrate queues: %w", err)
		}
		if !up {
			if _, err := tx.Exec(ctx, sqlText("records_hurry")); err != nil {
				return fmt.Errorf("schedule rewrite job: %w", err)
			}
		}
		return setRecordFloor(ctx, tx)
	})
	if err != nil {
		return nil, fmt.Errorf("migrate queues to record format %d: %w", format, err)
	}
	auditFormats(ctx, queues, len(moved), format)
	m.options.Logger.Info("record format of queues changed", zap.Int("format", format), zap.Int("queues", len(moved)))
	return moved, nil
}

// SetRecordFormat chooses the format that queues are made with. The error is a *BlockedError while a live broker does not
// know it. With dryRun nothing is changed.
func (m *Migration) SetRecordFormat(ctx context.Context, format int, dryRun bool) error {
	if err := m.checkFormat(ctx, format); err != nil {
		return err
	}
	if dryRun {
		return m.recordsBlocked(ctx, m.conn, format)
	}
	before, err := m.Status(ctx, ThisBuild(m.options.Build))
	if err != nil {
		return err
	}
	a, err := m.begin(ctx)
	if err != nil {
		return err
	}
	err = a.underGateLock(ctx, func(tx pgx.Tx) error {
		if err := m.recordsBlocked(ctx, tx, format); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, sqlText("record_default_write"), format); err != nil {
			return fmt.Errorf("write setting: %w", err)
		}
		return setRecordFloor(ctx, tx)
	})
	if err != nil {
		return fmt.Errorf("set record format %d for new queues: %w", format, err)
	}
	auditSetting(ctx, "schema.record-format", "recordFormat", before.Database.RecordFormat, format)
	m.options.Logger.Info("record format of new queues chosen", zap.Int("format", format))
	return nil
}

func (m *Migration) checkFormat(ctx context.Context, format int) error {
	at, err := readPlace(ctx, m.conn, m.options.Steps)
	if err != nil {
		return err
	}
	if at.current < BuildNeeds {
		return &RefusedError{fmt.Sprintf("the database is at step %d; run `migrate up` to reach step %d first", at.current, BuildNeeds)}
	}
	if format < RecordNeeds || format > RecordKnows {
		return &TargetError{fmt.Sprintf("this build has no record format %d; choose a format from %d to %d", format, RecordNeeds, RecordKnows)}
	}
	return nil
}

// recordsBlocked is a *BlockedError when a live broker does not know the format.
func (m *Migration) recordsBlocked(ctx context.Context, q rowsQuerier, format int) error {
	members, err := liveMembers(ctx, q)
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(b Member) bool { return b.RecordKnows >= format })
	if len(members) > 0 {
		return &BlockedError{What: fmt.Sprintf("record format %d", format), Blockers: members, Needed: format, Records: true}
	}
	return nil
}

func setRecordFloor(ctx context.Context, tx pgx.Tx) error {
	if _, err := tx.Exec(ctx, sqlText("records_floor")); err != nil {
		return fmt.Errorf("set record floor: %w", err)
	}
	return nil
}
