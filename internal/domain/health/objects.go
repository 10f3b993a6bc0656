package health

import (
	"strings"
	"time"

	"waggle/internal/domain/queuesize"
	"waggle/internal/lib/readable"
)

// MaxTieringLag is how long a body may stay in PostgreSQL after it was due to move.
const MaxTieringLag = 15 * time.Minute

// Remedies for the findings about object storage.
const (
	StoreMissingRemedy = "Restart them with the same --object-store as the others, also while messages move back."
	TieringRemedy      = "See `waggle objects status` and `waggle leader status`, and test the store with " +
		"`waggle doctor --object-store FILE`. No message is lost meanwhile."
	FallbackRemedy = "Test the store from those brokers with `waggle doctor --object-store FILE`. " +
		"Uploads resume by themselves; until then, watch PostgreSQL's disk and WAL."
	DeletionRemedy = "If a copy of this database runs, stop it or run `waggle migrate new-identity` on it. " +
		"After a restore, deletion resumes by itself within the delete delay."
	InheritedRemedy = "Run `waggle objects adopt` if the original database is gone for good, " +
		"or `waggle objects adopt --copy` if it still runs."
)

// Objects is the state of object storage.
type Objects struct {
	// BrokersWithoutStore names the live brokers that need the store and lack it.
	BrokersWithoutStore []string
	// Fallbacks describes each live broker that writes direct queues to PostgreSQL, with its reason.
	Fallbacks []string
	// Lag is how long the oldest body that should have moved has been due.
	Lag time.Duration
	// LastError is why bodies do not move, and DeletionStopped why objects are not deleted. Both may be empty.
	LastError, DeletionStopped string
	// Inherited counts the objects of other cluster IDs, and InheritedBytes is their size.
	Inherited, InheritedBytes int64
}

// Check returns at most one finding of each name.
func (o Objects) Check() (findings []*Finding) {
	add := func(name, remedy, format string, args ...any) {
		findings = append(findings, finding(name, remedy, format, args...))
	}

	if len(o.BrokersWithoutStore) > 0 {
		add("object-store-missing", StoreMissingRemedy,
			"these brokers lack the object store, and cannot read or move tiered messages: %s",
			strings.Join(o.BrokersWithoutStore, ", "))
	}
	if o.LastError != "" {
		add("tiering-behind", TieringRemedy, "messages cannot be moved: %s", o.LastError)
	} else if o.Lag > MaxTieringLag {
		add("tiering-behind", TieringRemedy,
			"messages that were due to move %s ago are still in PostgreSQL", readable.Seconds(o.Lag))
	}
	if len(o.Fallbacks) > 0 {
		add("direct-fallback", FallbackRemedy, "direct queues are written to PostgreSQL on %s; %s",
			Counted(int64(len(o.Fallbacks)), "broker"), o.Fallbacks[0])
	}
	if o.DeletionStopped != "" {
		add("object-deletion-stopped", DeletionRemedy, "unused objects are not being deleted: %s", o.DeletionStopped)
	}
	if o.Inherited > 0 {
		add("objects-inherited", InheritedRemedy,
			"another cluster ID owns %s (%s): this database never deletes them, and the original one may",
			Counted(o.Inherited, "object"), queuesize.Format(o.InheritedBytes))
	}
	return findings
}
