package cron

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestTheLastManualRunIsThatOfTheScheduleItself(t *testing.T) {
	t.Parallel()
	f, own, other := newFixture(t), uuid.New(), uuid.New()
	f.put(own, rare("s"))
	conn := testkit.ConnectTo(t, f.database.URL)

	for _, step := range []struct {
		tenant                  uuid.UUID
		action, target, outcome string
		year, want              int
	}{
		{other, "schedule.run", "s", "done", 2001, 0},
		{own, "schedule.run", "t", "done", 2002, 0},
		{own, "schedule.run", "s", "done", 2004, 2004},
		{own, "schedule.run", "s", "done", 2003, 2004},
		{own, "schedule.run", "s", "done", 2005, 2005},
		{own, "schedule.configure", "s", "done", 2006, 2005},
		{own, "schedule.run", "s", "unknown", 2007, 2005},
		{own, "schedule.delete", "s", "done", 2008, 0},
	} {
		testkit.RunSQL(t, conn, `
			insert into waggle.audit_entry (id, recorded_at, tenant, subject, address, forwarded_for, via, action,
				queue, target, outcome)
			values (gen_random_uuid(), make_date($1, 6, 1), $2, '', '', '', 'api', $3, 'q', $4, $5)`,
			step.year, step.tenant, step.action, step.target, step.outcome)

		schedule, _, err := f.Get(t.Context(), own, "s")
		require.NoError(t, err)
		year := 0
		if schedule.LastManualAt != nil {
			year = schedule.LastManualAt.Year()
		}
		require.Equal(t, step.want, year, "%+v", step)
	}
}
