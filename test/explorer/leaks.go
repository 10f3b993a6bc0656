package explorer

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"waggle/client"
	"waggle/internal/testkit"
)

// keptRows are the tables whose rows outlast their queue on purpose, until they expire.
var keptRows = []string{
	"flow_job", "deferred_job", "dropped_range", "object", "tier_partition", "kafka_transaction_partition",
	"sqs_digest", "queue_metric", "group_metric", "group_worker", "idle_period",
}

// referencingTables lists the tables that name a queue, a partition or a group by its ID.
const referencingTables = `select distinct table_name::text from information_schema.columns
	where table_schema = current_schema() and column_name in ('queue_id', 'partition_id', 'group_id')`

// largeStepForward holds the clean-up for an hour, unless the same leader has seen the step back that it undid.
var largeStepForward = regexp.MustCompile(`clock stepped forward by \d+h`)

// checkLeaks deletes all queues, runs the clean-up, and requires their rows and objects to go.
func (r *round) checkLeaks() {
	r.eventually(failedCommand, r.deleteQueues)

	report, _ := r.operate("doctor", "--json") // it fails if it has findings
	if largeStepForward.MatchString(report) {
		return
	}

	r.eventually(leaked, func() error {
		r.runLeaderJobs()
		testkit.Pace(tickLength)
		return errors.Join(r.leftRows(), r.leftObjects())
	})
}

func (r *round) deleteQueues() error {
	for source, target := range copyTenants {
		for _, tenant := range []string{source, target} {
			c := testkit.NewClientOf(r.t, client.Config{URLs: r.urls, Token: r.token(tenant)})
			queues, err := c.Queues(r.t.Context())
			if err != nil {
				return err
			}
			for _, queue := range queues {
				if _, err := c.DeleteQueue(r.t.Context(), queue.Name); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (r *round) leftRows() error {
	tables, err := r.query(referencingTables)
	if err != nil {
		return err
	}

	var selects []string
	for _, table := range filter(tables, func(name string) bool { return !slices.Contains(keptRows, name) }) {
		selects = append(selects, fmt.Sprintf("(select '%s ' || t::text from %[1]q t limit 1)", table))
	}
	left, err := r.query(strings.Join(selects, " union all "))
	if len(left) > 0 {
		return fmt.Errorf("rows such as %.200q", left)
	}
	return err
}

// leftObjects accepts objects that only wait for the end of the delete delay.
func (r *round) leftObjects() error {
	output, err := r.operate("objects", "status", "--json")
	if err != nil {
		return err
	}
	var status struct{ Objects *struct{ Count int } }
	if err := json.Unmarshal([]byte(output), &status); err != nil {
		return err
	}
	if status.Objects == nil || status.Objects.Count > 0 {
		return fmt.Errorf("objects are still in use: %s", output)
	}
	return nil
}
