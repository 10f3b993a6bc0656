// Package fault defines the stable, machine-readable reasons for which a request fails. Brokers report them in the "reason" field
// of server errors, failed push and ack items, and health checks. Later releases may add reasons.
package fault

// Failure reasons. A push, ack or transaction that fails for any reason other than OutcomeUnknown was not applied.
const (
	DatabaseUnreachable     = "database_unreachable"
	DatabaseReadOnly        = "database_read_only"
	DatabaseConnectionLimit = "database_connection_limit"
	DatabaseAuthentication  = "database_authentication"
	DatabasePermission      = "database_permission"
	DatabaseDiskFull        = "database_disk_full"
	DatabaseTimeout         = "database_timeout"
	DatabaseError           = "database_error"
	Contention              = "contention"
	Overloaded              = "overloaded"
	OutcomeUnknown          = "outcome_unknown"
	Starting                = "starting"
	Draining                = "draining"
	BrokerOutdated          = "broker_outdated"
	TenantLimit             = "tenant_limit"
	QueueFull               = "queue_full"
	InvalidName             = "invalid_name"
	Encryption              = "encryption"
	MigrationRequired       = "migration_required"
	SpoolFull               = "spool_full"
	SpoolError              = "spool_error"
	SpoolPending            = "spool_pending"
	ObjectStoreUnavailable  = "object_store_unavailable"
	ObjectDamaged           = "object_damaged"
	Internal                = "internal"
)

var reasons = map[string]struct {
	text      string
	retryable bool
}{
	DatabaseUnreachable:     {"database unreachable", true},
	DatabaseReadOnly:        {"database is read-only", true},
	DatabaseConnectionLimit: {"database connection limit reached", true},
	DatabaseAuthentication:  {"database authentication failed", true},
	DatabasePermission:      {"database permission denied", true},
	DatabaseDiskFull:        {"database disk is full", true},
	DatabaseTimeout:         {"database timed out", true},
	DatabaseError:           {"database error", true},
	Contention:              {"conflict with concurrent requests", true},
	Overloaded:              {"overloaded", true},
	OutcomeUnknown:          {"commit outcome unknown", true},
	Starting:                {"broker is starting", true},
	Draining:                {"broker is draining", true},
	BrokerOutdated:          {"broker is too old for the database schema", true},
	TenantLimit:             {"tenant limit reached", false},
	QueueFull:               {"queue is full", false},
	InvalidName:             {"invalid name", false},
	Encryption:              {"encryption key missing or wrong", false},
	MigrationRequired:       {"database migration required", false},
	SpoolFull:               {"spool is full", true},
	SpoolError:              {"spool write failed", true},
	SpoolPending:            {"spooled messages must be replayed first", true},
	ObjectStoreUnavailable:  {"object store unavailable", true},
	ObjectDamaged:           {"object missing or damaged", false},
	Internal:                {"internal error", true},
}

// Retryable reports whether the same request may succeed later or on another broker. It is false for an unknown reason, and true
// for an empty one, which is how 0.2.0 brokers report an outage. After OutcomeUnknown, only an idempotent request is safe to retry.
func Retryable(reason string) bool { return reason == "" || reasons[reason].retryable }

// Cause is a classified failure. The zero value means that there was none.
type Cause struct {
	// Reason is one of the constants of this package.
	Reason string
	// Detail is an optional, self-contained description for people. It is sent to clients, so it must not name database hosts or roles.
	Detail string
}

// Error returns the detail if there is one, and otherwise the reason in words, such as "database unreachable".
func (c Cause) Error() string {
	if c.Detail != "" {
		return c.Detail
	}
	if known, ok := reasons[c.Reason]; ok {
		return known.text
	}
	return c.Reason
}
