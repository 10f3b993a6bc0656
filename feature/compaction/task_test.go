package compaction_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
)

// onRewrite runs a PL/pgSQL statement after each update of segments. The table "changed" holds the new rows.
func (f *fixture) onRewrite(statement string) {
	f.exec(`create function waggle.on_rewrite() returns trigger language plpgsql
		as $$ begin ` + statement + ` return null; end $$`)
	f.exec(`create trigger on_rewrite after update on waggle.segment referencing new table as changed
		for each statement execute function waggle.on_rewrite()`)
}

func TestAStepThatTimesOutShrinksWhileOthersSucceed(t *testing.T) {
	f := newFixture(t, nil, map[string]any{"compactionDelaySeconds": 3600})
	var items []broker.PushItem
	for i := range 300 {
		items = append(items, item(strconv.Itoa(i), "a=1"), item(strconv.Itoa(i), "a=2"))
	}
	for _, result := range f.plane.Env.Broker.Push(t.Context(), f.tenant, "", items) {
		require.EqualValues(t, "queued", result.Status, result.Cause)
	}
	f.settle()

	f.onRewrite(`if (select count(*) from changed) > 256 then perform pg_sleep(5); end if;`)
	f.configure(map[string]any{"compactionDelaySeconds": 0})

	// Each round also has a quick step, which indexes one new key.
	pushed := 0
	testkit.Eventually(t, "a smaller step has removed the records", func() bool {
		pushed++
		f.push("p", fmt.Sprintf("new-%d=1", pushed))
		_, err := f.job.Round(t.Context())
		require.True(t, err == nil || timedOut(err), err)
		return f.number(`select count(*) from waggle.compaction_removal`) == 0
	})
	require.Equal(t, []string{"1:a=2"}, f.stored("0"))
}

func TestAFailedRemovalDoesNotStopIndexing(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.onRewrite(`raise 'broken segment';`)
	f.push("p", "a=1", "a=2")
	testkit.Eventually(t, "the removal fails", func() bool {
		_, err := f.job.Round(t.Context())
		return err != nil && !timedOut(err)
	})

	f.push("p", "b=1")
	var err error
	testkit.Eventually(t, "the same run indexes the new key", func() bool {
		_, err = f.job.NextRound(t.Context())
		if timedOut(err) { // the step is skipped until the next run
			_, err = f.job.Round(t.Context())
		}
		return f.number(`select count(*) from waggle.compaction_key`) == 2
	})
	require.ErrorContains(t, err, `compact queue "prices"`)
}
