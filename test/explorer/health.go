package explorer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/testkit"
)

// eventually reports a condition that a healthy cluster does not reach.
func (r *round) eventually(broken rule, check func() error) {
	var err error
	for range testkit.Polls(stallTimeout, tickLength) {
		if err = check(); err == nil {
			return
		}
	}
	r.report(broken, "%v", err)
}

// query runs the explorer's own SQL, with the installation's tables in the search path.
func (r *round) query(statement string) ([]string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.Timeout)
	defer cancel()
	config, err := pgx.ParseConfig(r.database.URL)
	if err != nil {
		return nil, err
	}
	config.RuntimeParams["search_path"] = "waggle"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(context.Background()) }()

	rows, _ := conn.Query(ctx, statement) // CollectRows returns its error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// awaitRelays waits until the spools and the outbox have passed everything on to the queues.
func (r *round) awaitRelays() {
	r.eventually(stuck, func() error {
		for _, url := range r.urls {
			broker := r.sequences[0].access.connect(r.token("*"), testkit.HTTPClient, url)
			spool, err := broker.Admin().Spool(r.t.Context())
			if err == nil && slices.ContainsFunc(spool.Kept, wasRefusedByFormat) {
				_, err = broker.Admin().ReplaySpool(r.t.Context(), "")
			}
			if err != nil || spool.PendingMessages > 0 || spool.KeptFiles > 0 {
				return errors.Join(err, fmt.Errorf("the spool of %s has %+v", url, spool))
			}
		}

		waiting, err := r.query("select topic from outbox")
		if len(waiting) > 0 {
			return fmt.Errorf("the outbox has rows for %v", waiting)
		}
		return err
	})
}

// wasRefusedByFormat reports whether a file waits for the operator because a step had lowered a queue's record format.
func wasRefusedByFormat(file client.KeptSpoolFile) bool {
	return strings.Contains(file.Reason, "record format")
}

// trueFindings are those of doctor that any round can have, because of the machine or the explorer's settings.
var trueFindings = []string{
	"not-durable", "slow-commits", "far-database", "old-snapshot", "retention-held-back", "open-message-limit",
	"kafka-hidden-partitions",
}

// findingsOfFaults are those that are true for a while after a fault.
var findingsOfFaults = map[string][]string{
	"clock":            {"clock-step", "flow-outlived-log", "group-behind"},
	"kill":             {"broker-lost"},
	"mesh-lossy":       {"split-mesh"},
	"restore":          findingsOfRewinds,
	"undo-upgrade":     findingsOfRewinds,
	"lagging-failover": findingsOfRewinds,
}

// findingsOfRewinds follow from a database that has missed a broker's shutdown, or a beacon in the object store.
var findingsOfRewinds = []string{"broker-lost", "spool-orphaned", "object-deletion-stopped"}

// checkDoctor requires every warning and problem to pass, or to have a cause in the round.
func (r *round) checkDoctor() {
	explained := slices.Clone(trueFindings)
	for name := range r.used {
		explained = append(explained, findingsOfFaults[name]...)
	}
	if len(r.outages) > 0 {
		explained = append(explained, "connector-stuck") // a former leader shows its last error for a minute
	}

	r.eventually(unhealthy, func() error {
		output, failure := r.operate("doctor", "--json")
		var report struct {
			Findings []struct{ Name, Severity, Text string }
		}
		if err := json.Unmarshal([]byte(output), &report); err != nil {
			return errors.Join(failure, err)
		}

		var unexplained error
		for _, found := range report.Findings {
			if found.Severity != "remark" && !slices.Contains(explained, found.Name) {
				unexplained = errors.Join(unexplained, fmt.Errorf("%s: %s", found.Name, found.Text))
			}
		}
		if unexplained != nil {
			r.runLeaderJobs() // a job counts as failing until it has run again
		}
		return unexplained
	})
}

// outage is a time in which a fault kept brokers from serving.
type outage struct {
	span
	// isRewind says that tables have been replaced, which statements can notice in any way.
	isRewind bool
}

// recoveryTime is how long after an outage requests may still fail.
const recoveryTime = 15 * time.Second

// errorResponse is one with the status 500.
type errorResponse struct {
	span
	sequence int
	request  string
	body     []byte
}

func (s *site) noteServerError(response errorResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.errors = append(s.errors, response)
}

func (e errorResponse) reason() string {
	var body struct{ Reason string }
	_ = json.Unmarshal(e.body, &body) // then it has no reason
	return body.Reason
}

// isExplained reports whether an outage or a busy machine accounts for the response. Neither does for an error that
// the broker could not classify.
func (e errorResponse) isExplained(outages []outage) bool {
	isClassified := !slices.Contains([]string{"", "internal", "database_error", "encryption"}, e.reason())

	for _, o := range outages {
		if e.end > o.begin && e.begin < o.end+recoveryTime && (isClassified || o.isRewind) {
			return true
		}
	}
	return isClassified && e.end-e.begin > time.Second
}

func (r *round) checkServerErrors() {
	for _, e := range r.errors {
		hasText := func(text string) bool { return bytes.Contains(e.body, []byte(text)) }
		isKnown := r.setup.needsPrevious && slices.ContainsFunc(knownErrors[r.builds.previousVersion], hasText)
		if !isKnown && !e.isExplained(r.outages) {
			r.sequences[e.sequence].report(serverError, "at %.3f, %s: %s", e.end.Seconds(), e.request, e.body)
		}
	}
}

// checkDeadlocks is needed because brokers retry after one. A restore locks tables in its own order.
func (r *round) checkDeadlocks() {
	if r.backup != nil {
		return
	}
	counts, err := r.query("select deadlocks::text from pg_stat_database where datname = current_database()")
	if err != nil || counts[0] != "0" {
		r.report(deadlock, "the count is %v, with the error %v; see postgres.log", counts, err)
	}
}
