package schema

import (
	"context"
	"fmt"
	"strings"

	"go.uber.org/zap"

	leftovers "waggle/internal/storage/leftover/store"
)

// emptyLeftovers precedes a step. It empties the step's tables if the restore of an older dump has left them behind.
func (a *applier) emptyLeftovers(ctx context.Context, step Step) error {
	tables, err := leftovers.FindNewer(ctx, a.conn, step.Version)
	if err != nil {
		return fmt.Errorf("find leftover tables of step %s: %w", step.File, err)
	}
	if len(tables) == 0 {
		return nil
	}

	if err := a.executeGroup(ctx, step.File, []Statement{{Text: emptyingStatement(step, tables)}}); err != nil {
		return err
	}
	a.logger.Info("emptied tables that a restore or rollback has left behind",
		zap.Int("version", step.Version), zap.Strings("tables", tables))
	return nil
}

// emptyingStatement does nothing once the step is recorded, because a printed script may be run again.
func emptyingStatement(step Step, tables []string) string {
	const format = `do $$
begin
  if not exists (select from waggle.schema_step where scope = 'system' and version = %d) then
    truncate waggle.%s;
  end if;
end $$`
	return fmt.Sprintf(format, step.Version, strings.Join(tables, ", waggle."))
}
