package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"waggle/internal/domain/health"
	"waggle/pg"
)

// shortLock is how long a step of the schema, or the end of a vacuum, may lock a table.
const shortLock = 2 * time.Second

// locks finds who keeps brokers from writing.
func locks(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}
	var out []Finding
	for _, l := range f.Database.Locks {
		age := time.Duration(l.Seconds * float64(time.Second))
		if age <= shortLock && age != 0 {
			continue
		}
		holds := "holds"
		if l.Waits {
			holds = "is queued behind another session for" // and everybody else behind it
		}
		out = append(out, found("table-locked", "session %d (user %s, application %q, %s) %s %s on %s, in a transaction open for %v: brokers are blocked",
			l.PID, l.Role, l.Application, l.State, holds, l.Mode, l.Table, age.Round(time.Second)).with("Terminate the session: select pg_terminate_backend(%d);", l.PID))
	}
	return out
}

// oldTransactions is how many transactions a holder of unknown age may be behind.
const oldTransactions = 100_000

// holders finds what keeps dead rows from being cleaned up.
func holders(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}
	var dead int64
	for _, t := range f.Database.Tables {
		dead += t.Dead
	}
	cost := fmt.Sprintf("vacuum cannot remove rows replaced since then (currently %d dead rows)", dead)
	var out []Finding
	for _, h := range f.Database.Holders {
		age := time.Duration(h.Seconds * float64(time.Second))
		if age < f.Snapshot && (age != 0 || h.Transactions < oldTransactions) {
			continue
		}
		ageless := age == 0
		age = age.Round(time.Second)
		switch {
		case h.Kind == "prepared":
			out = append(out, found("forgotten-prepared-transaction", "transaction %q of user %s was prepared %v ago and never resolved: %s", h.Name, h.Role, age, cost).
				with("Check with its owner, then run: rollback prepared '%s';", strings.ReplaceAll(h.Name, "'", "''")))
		case h.Kind == "slot":
			f := found("slot-holds-rows", "replication slot %s (%s) is %d transactions behind: %s", h.Name, h.State, h.Transactions, cost)
			if h.State == "active" {
				// Its reader keeps up, and asks for these rows.
				f = f.with("End the old query on the standby that uses the slot, or disable hot_standby_feedback there.")
			} else {
				f = f.with("Start the slot's consumer, or drop the slot if it is unused: select pg_drop_replication_slot('%s');", h.Name)
			}
			out = append(out, f)
		case ageless:
			out = append(out, found("slot-holds-rows", "standby %s reports a query that is %d transactions old: %s", h.Name, h.Transactions, cost).
				with("End that query on the standby, or disable hot_standby_feedback there."))
		default:
			out = append(out, found("old-snapshot", "session %d (user %s, application %q, %s) has held a snapshot for %v: %s", h.PID, h.Role, h.Name, h.State, age, cost).
				with("%s", endSession(h)))
		}
	}
	return out
}

// slots finds what fills the disk of the server.
func slots(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}
	var out []Finding
	for _, s := range f.Database.Slots {
		state := "inactive"
		if s.Active {
			state = "active"
		}
		out = append(out, found("slot-holds-wal", "replication slot %s (%s) retains %s of WAL: pushes will fail if the disk fills up",
			s.Name, state, bytes(s.Bytes)).with("Let the slot's consumer catch up, or drop the slot if it is unused: select pg_drop_replication_slot('%s');", s.Name))
	}
	return out
}

// endSession says what to do about a session that works for too long. A backup, or an index that a broker builds, is worth the wait.
func endSession(h pg.Holder) string {
	if h.Name == "pg_dump" || h.Name == "pg_basebackup" || strings.HasPrefix(h.Name, "waggle") {
		return "Let it finish if it is making progress. Prefer taking backups from a standby."
	}
	return fmt.Sprintf("Check with its owner, then terminate the session: select pg_terminate_backend(%d);", h.PID)
}

const (
	// manyDead rows, and more of them than live ones, mean that vacuum does not keep up.
	manyDead = 50_000
	// enoughUpdates of a table to judge a share by.
	enoughUpdates = 10_000
)

// leastHOT is the least share of updates that should write no index, for the tables that are updated all the time and leave room in
// each page for that. Those of the statistics leave less, and all their rows may be updated at once.
var leastHOT = map[string]float64{"cursor": 0.5, "partition_stat": 0.2, "queue_stat": 0.2}

// tables judges what the statistics say of waggle's tables.
func tables(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}
	var out []Finding
	for _, t := range f.Database.Tables {
		if t.Unvacuumed {
			out = append(out, found("autovacuum-off", "autovacuum is off for %s: dead rows accumulate and performance degrades", t.Name).
				with("alter table %s reset (autovacuum_enabled);", f.schema.Table(t.Name)))
		}
		if t.Dead >= manyDead && t.Dead > t.Live {
			out = append(out, found("dead-rows", "%s has %d dead rows and %d live rows", t.Name, t.Dead, t.Live).
				with("End the transaction or slot that holds back vacuum (see old-snapshot, if listed), "+
					"then run: vacuum %s;", f.schema.Table(t.Name)))
		}
		if t.Updates >= enoughUpdates && float64(t.HOT) < leastHOT[t.Name]*float64(t.Updates) {
			out = append(out, found("costly-updates", "%d%% of %d updates of %s were not HOT and wrote to every index", 100-100*t.HOT/t.Updates, t.Updates, t.Name).
				with("The usual cause is an old snapshot. Once it is released, run: vacuum %s;",
					f.schema.Table(t.Name)))
		}
	}
	return out
}

// queues finds messages that nobody comes for.
func queues(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}
	var out []Finding
	for _, q := range f.Database.Unread {
		out = append(out, found("queue-without-consumer", "queue %s%s grew by %d messages recently and none was popped; %d pending",
			q.Name, tenant(q.Tenant), q.Pushed, q.Pending))
	}
	lags := f.Database.dueLags()
	slices.SortFunc(lags, func(a, b pg.GroupLag) int { return cmp.Compare(b.Seconds, a.Seconds) })
	for _, l := range lags[:min(shown, len(lags))] {
		group := health.Group{Tenant: l.Tenant.String(), Queue: l.Queue, Name: l.Group}
		finding := health.Lag{Group: group, Messages: l.Records, Seconds: l.Seconds}.Check(f.Lag)
		unread := slices.ContainsFunc(f.Database.Unread, func(q pg.UnreadQueue) bool { return q.Name == l.Queue && q.Tenant == l.Tenant.String() })
		if finding != nil && !unread {
			out = append(out, shared(finding))
		}
	}
	return out
}

func tenant(id string) string { return health.OfTenant(id) }

// missed says what no rule could judge.
func missed(f *Facts) []Finding {
	var out []Finding
	for _, text := range f.Missed {
		out = append(out, found("not-looked-at", "%s", text))
	}
	if f.Database != nil && f.Database.Hidden > 0 {
		out = append(out, found("not-looked-at", "could not check %s of other users for old snapshots",
			health.Counted(f.Database.Hidden, "session")).
			with("As a superuser, grant pg_read_all_stats to the database role, or run this command with a superuser's URL."))
	}
	return out
}
