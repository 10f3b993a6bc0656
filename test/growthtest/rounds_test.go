package growthtest_test

import (
	_ "embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

//go:embed testdata/rounds.sql
var roundsSQL string

// roundRows is the work of a measured round, and sweptRows what is deleted under a snapshot before one.
const roundRows, sweptRows = 20, 30_000

// startLeader returns a site with one broker, whose jobs run only in runJob.
func startLeader(t *testing.T, scale int) *site {
	s := newSite(t, scale)
	s.exec(t, roundsSQL)
	s.start(t, 1, "WAGGLE_OBJECT_STORE="+t.TempDir(), "WAGGLE_ALERT_QUEUE=alerts", "WAGGLE_ALERT_AFTER=1ms")
	testkit.AwaitSQL(t, s.conn, "(select last_success is not null from waggle.job where name = 'tier')")
	return s
}

// runJob runs a job once, and returns the number of rows that it reports.
func (s *site) runJob(t *testing.T, name string) (rows int) {
	const enable = `update waggle.job set enabled = true, last_success = null, last_error = null, next_due = now()
		where name = $1`
	s.exec(t, enable, name)
	_ = s.clients[0].Admin().RunJob(t.Context(), name) // fails if the leader was faster

	began := time.Now()
	var failure string
	testkit.EventuallyEvery(t, 5*time.Millisecond, name+" has run", func() (ended bool) {
		const read = `select last_success is not null or last_error is not null, coalesce(last_error, ''), last_rows
			from waggle.job where name = $1`
		require.NoError(t, s.conn.QueryRow(t.Context(), read, name).Scan(&ended, &failure, &rows))
		return ended
	})
	require.Empty(t, failure)

	if name == "alerts" { // a check rests for ten times its duration
		testkit.Pace(10 * time.Since(began))
	}
	return rows
}

// warmJob makes the first runs of a term, in which a job may examine everything.
func (s *site) warmJob(t *testing.T, name string) {
	s.runJob(t, "statistics")
	switch name {
	case "retention", "forget_ids": // a run ends after a time, but not before it has examined 2,000 partitions
		for range 3*s.scale + 1 {
			s.runJob(t, name)
		}
	case "alerts": // an alert fires after two scans of the dead letters, and a run reads 100,000
		for range 2 * (1 + s.scale/largeScale) {
			s.runJob(t, name)
		}
	default:
		s.runJob(t, name)
	}
}

// jobCost makes work for a job, and returns the cost of the most expensive run until it is done.
func (s *site) jobCost(t *testing.T, name string, rows int) cost {
	c := jobCases[name]
	series := fmt.Sprintf("generate_series(1, %d) n", rows)
	s.exec(t, strings.NewReplacer(":rows", series, ":old", "clock_timestamp() - interval '1 year'").Replace(c.work))
	switch name {
	case "retention", "forget_ids", "partitions":
		s.runJob(t, "statistics")
	case "roll_up":
		s.exec(t, "vacuum waggle.queue_metric")
	}

	var most cost
	done := 0
	for run := 0; ; run++ {
		measured := s.measure(t, func() { done += s.runJob(t, name) })
		maps.DeleteFunc(measured, func(statement string, _ usage) bool { return isNoise(statement) })
		if measured.pages() > most.pages() {
			most = measured
		}

		sawFullPage := !c.paged || run > 0
		if sawFullPage && (done > 0 || c.work == "") {
			return most
		}
		require.True(t, c.paged && run <= 11*s.scale, "the job has not found its work")
	}
}

// isNoise reports whether a statement belongs to a loop, a heartbeat or the scheduling of jobs.
func isNoise(statement string) bool {
	others := []string{
		"job_claim", "job_wait", "job_hurry", "job_finish", "registry_heartbeat", "last_walked", "walk_is_wasteful",
		"few_are_due", "age_by_short_walk", "age_by_time", "writers", "access", "sequences",
	}
	return slices.Contains(slices.AppendSeq(others, maps.Values(loopStatements)), statement)
}

// perCall returns the cost of one call of each statement, which does not depend on how often loops have run.
func perCall(c cost) cost {
	single := cost{}
	for name, used := range c {
		single[name] = usage{calls: 1, pages: used.pages / max(used.calls, 1)}
	}
	return single
}

// loopNames returns the names of the leader's loops in the source.
func loopNames(t *testing.T) (names []string) {
	declaration := regexp.MustCompile(`feature\.NewLoop\("([^"]+)"`)
	search := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}

		text, err := os.ReadFile(path)
		for _, match := range declaration.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
		return err
	}
	for _, folder := range []string{"api", "feature", "internal"} {
		require.NoError(t, filepath.WalkDir(testkit.Path(t, folder), search))
	}
	require.NoError(t, filepath.WalkDir(testkit.Path(t, "node"), search))
	return names
}

func TestBackgroundRoundsAtSize(t *testing.T) {
	t.Parallel()
	usual, large := startLeader(t, usualScale), startLeader(t, largeScale)

	var jobs []string
	const list = "select array_agg(name order by name) from waggle.job"
	require.NoError(t, usual.conn.QueryRow(t.Context(), list).Scan(&jobs))
	require.ElementsMatch(t, jobs, slices.Collect(maps.Keys(jobCases)), "every job needs a case")

	for _, name := range jobs {
		t.Run(name, func(t *testing.T) {
			requireFlat(t, usual, large, func(s *site) cost {
				if name != "roll_up" {
					s.warmJob(t, name)
				}
				return s.jobCost(t, name, roundRows)
			})
		})
	}

	t.Run("loops", func(t *testing.T) {
		covered := slices.AppendSeq(slices.Clone(otherLoops), maps.Keys(loopStatements))
		require.ElementsMatch(t, loopNames(t), covered, "every loop needs a case")

		var ofLarge cost
		ofUsual := usual.measure(t, func() {
			ofLarge = large.measure(t, func() { testkit.Pace(6 * time.Second) })
		})
		for loop, statement := range loopStatements {
			require.Positive(t, ofLarge[statement].calls, loop)
			requireWithin(t, 2, perCall(cost{loop: ofUsual[statement]}), perCall(cost{loop: ofLarge[statement]}))
		}
		requireWithin(t, 2, perCall(ofUsual), perCall(ofLarge))
	})

	t.Run("timers", func(t *testing.T) {
		requireFlat(t, usual, large, func(s *site) cost { return s.timerCost(t) })
	})

	t.Run("a backlog of timers", func(t *testing.T) {
		requireFlat(t, usual, large, func(s *site) cost {
			return s.measure(t, func() { s.fireTimers(t, 3000) })
		})
	})

	t.Run("idle queues with size limits", func(t *testing.T) {
		requireFlat(t, usual, large, func(s *site) cost {
			s.exec(t, `update waggle.queue set options = options || '{"maxBytes": 1000000000}' where name like 'q_'`)
			s.exec(t, "vacuum analyze waggle.queue")
			defer s.exec(t, `update waggle.queue set options = options - 'maxBytes'`)

			steps := s.measure(t, func() { testkit.Pace(4 * time.Second) })
			calls := steps["outdated"].calls
			require.Positive(t, calls)
			return perCall(cost{"steps": {calls: calls, pages: steps["outdated"].pages + steps["due"].pages}})
		})
	})

	t.Run("idle compacted queues", func(t *testing.T) {
		requireFlat(t, usual, large, func(s *site) cost {
			s.exec(t, `update waggle.queue set options = '{"compaction": true}' where name = 'q1' or name = 'q2';
				update waggle.compaction_state set discovered_until = now();
				insert into waggle.compaction_index (queue_id, salt, key_id, listed, sweep_at)
				select id, '', '', true, now() + interval '1 hour' from waggle.queue where options ? 'compaction'`)
			s.runJob(t, "compaction")
			return s.measure(t, func() { s.runJob(t, "compaction") })
		})
	})
}

func TestBackgroundSweepsUnderASnapshot(t *testing.T) {
	t.Parallel()
	s := startLeader(t, usualScale)

	// Without the rows of other queues, a run costs little besides its own work.
	s.exec(t, "truncate waggle.dead_letter, waggle.log_start, waggle.message_history")

	for _, name := range slices.Sorted(maps.Keys(jobCases)) {
		if !jobCases[name].sweeps {
			continue
		}
		t.Run(name, func(t *testing.T) {
			s.warmJob(t, name)
			before := s.jobCost(t, name, roundRows)
			backlog := s.jobCost(t, name, sweptRows)

			s.holdSnapshot(t)
			requireWithin(t, 2, backlog, s.jobCost(t, name, sweptRows))
			s.jobCost(t, name, roundRows) // may read the last batch again
			requireWithin(t, 3, before, s.jobCost(t, name, roundRows))
		})
	}
}
