package changefeed_test

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/changefeed"
)

const noticeName = "format('change:%20s:%s', pg_current_xact_id(), "

func TestMain(m *testing.M) { testkit.Main(m) }

func notice(queue int) string {
	return fmt.Sprintf("insert into waggle.setting (name, value) values (%s%d), 'null')", noticeName, queue)
}

func TestEachNoticeIsReadOnceHoweverLateItCommits(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn, late := testkit.ConnectTo(t, plane.URL), testkit.ConnectTo(t, plane.URL)
	var feed changefeed.Feed
	_, err := feed.Read(t.Context(), plane.Env.DB)
	require.NoError(t, err)
	expect := func(queues ...int64) {
		t.Helper()
		changes, err := feed.Read(t.Context(), plane.Env.DB)
		require.NoError(t, err)
		require.False(t, changes.All)
		require.Equal(t, queues, slices.Sorted(maps.Keys(changes.Queues)))
	}

	testkit.RunSQL(t, late, "begin; savepoint s; "+notice(1))
	expect()
	testkit.RunSQL(t, conn, notice(2))
	expect(2)
	expect()
	testkit.RunSQL(t, late, "commit")
	expect(1)
	expect()
}

func TestAFeedReportsAllQueuesWhenNoticesMayBeMissing(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	var feed changefeed.Feed
	expect := func(reason string, all ...bool) {
		for _, want := range all {
			changes, err := feed.ReadWithAppends(t.Context(), plane.Env.DB, time.Time{}, 2)
			require.NoError(t, err)
			require.Equal(t, want, changes.All, reason)
		}
	}

	expect("the first read", true, false)
	feed.Pause()
	expect("a pause", true, false)
	feed.LeaveHistory()
	expect("a restore", true, false)

	changes, err := feed.ReadWithAppends(t.Context(), plane.Env.DB, time.Now().Add(time.Hour), 2)
	require.NoError(t, err)
	require.True(t, changes.All, "the clock is behind the safe point")

	testkit.RunSQL(t, conn, `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids)
		select 1, generate_series(0, 1), now(), 1, 1, ''`)
	expect("too many appends", true)
}

func TestOnlyNoticesThatEveryFeedHasSeenAreDeleted(t *testing.T) {
	plane := featuretest.New(t)
	conn, late := testkit.ConnectTo(t, plane.URL), testkit.ConnectTo(t, plane.URL)
	fenced, _ := plane.Lead(t)
	var cleaner changefeed.Cleaner
	clean := func() []int {
		_, _, err := cleaner.Clean(t.Context(), plane.Env.DB, fenced)
		require.NoError(t, err)
		left, err := pg.ReadValue[[]int](t.Context(), plane.Env.DB,
			"select array(select split_part(name, ':', 3)::int from waggle.setting where name like 'change:%')")
		require.NoError(t, err)
		return left
	}

	testkit.RunSQL(t, conn, "insert into waggle.setting values ('change:99999999999999999999:9', 'null')")
	testkit.RunSQL(t, conn, notice(1))
	testkit.RunSQL(t, late, "begin; "+notice(2))
	testkit.RunSQL(t, conn, notice(3))
	require.ElementsMatch(t, []int{1, 3}, clean())
	require.ElementsMatch(t, []int{1, 3}, clean())

	testkit.RunSQL(t, late, "commit")
	cleaner.Wait()
	require.Contains(t, clean(), 2)

	// Transactions in other databases of the server can delay this.
	require.Eventually(t, func() bool {
		cleaner.Wait()
		return len(clean()) == 0
	}, time.Minute, 10*time.Millisecond)
}

func TestEveryStatementThatNeedsANoticeWritesOne(t *testing.T) {
	t.Parallel()
	needsNotice := regexp.MustCompile(`(?s)update waggle\.queue\b.*\bversion = (\w+\.)?version \+` +
		`|update\b.*\bgeneration = (\w+\.)?generation \+` +
		`|delete from waggle\.(queue|partition|consumer_group)\b` +
		`|insert into waggle\.(queue|replay|log_start)\b|update waggle\.log_start\b`)

	root, found := os.DirFS("../.."), 0
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".sql") || strings.HasPrefix(path, "pg/schema/steps/") {
			return err
		}
		if strings.HasSuffix(path, "delete_queue_partitions.sql") {
			return nil // delete_queue_rest.sql follows in the same transaction
		}
		text, err := fs.ReadFile(root, path)
		if needsNotice.Match(text) {
			found++
			require.Contains(t, string(text), noticeName, path)
		}
		return err
	}
	for _, folder := range []string{"broker", "feature", "api", "pg"} {
		require.NoError(t, fs.WalkDir(root, folder, check))
	}
	require.Greater(t, found, 20)
}
