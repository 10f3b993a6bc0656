package dashboard_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

func TestASchedulesLastRunAndNextRunAreShown(t *testing.T) {
	t.Parallel()
	o, _ := startOperator(t, 1)
	var stored client.Schedule
	for n := range 30 { // the last one is on the second page
		var err error
		stored, err = o.client.PutSchedule(t.Context(), client.Schedule{
			Name: fmt.Sprintf("report-%02d", n), Cron: "0 6 29 2 *", Timezone: "Asia/Tokyo", Queue: "reports",
		})
		require.NoError(t, err)
	}
	next := fmt.Sprintf("%d-02-29 06:00:00 Asia/Tokyo", stored.NextAt.Year())
	const list, page = "schedules?offset=25", "schedule?name=report-29"
	assert.Contains(t, o.read(page), "Next run "+next+" Last run – ")

	o.submit(200, "run-schedule&name=report-29")
	const run = `\d{4}-[-\d :]+ Asia/Tokyo \(manual\)`
	assert.Regexp(t, "Next run "+next+" Last run "+run, o.read(page))
	assert.Regexp(t, "report-28 [^–]* reports – "+next+" .* report-29 [^–]* reports "+run+" "+next, o.read(list))
	assert.Regexp(t, `report-29 .* \d{4}-\S+Z \(manual\) +\d{4}-02-28T21:00:00Z`, o.command("schedule", "list"))

	// The schedule can be sent back, and a later tick is then its last run.
	o.submit(200, "pause-schedule&name=report-29")
	assert.Regexp(t, "Last run "+run, o.read(page))
	testkit.RunSQL(t, testkit.ConnectTo(t, o.database), "update waggle.schedule set last_at = $1",
		time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC))
	assert.Contains(t, o.read(page), "Last run 2999-01-01 09:00:00 Asia/Tokyo Expression")
}
