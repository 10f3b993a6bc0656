package schema

import (
	"errors"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/compat"
)

// raiseException is the SQLSTATE with which a down migration refuses to run.
const raiseException = "P0001"

// ConfiguredGroup is a consumer group with settings that releases up to 0.3.0 ignore.
type ConfiguredGroup struct {
	// Tenant owns the queue.
	Tenant uuid.UUID `json:"tenant"`
	// Queue is the queue's name.
	Queue string `json:"queue"`
	// Group is the group's name.
	Group string `json:"group"`
	// LeasesMessages says that the group has key or message delivery.
	LeasesMessages bool `json:"leasesMessages"`
	// Paused says that the group is paused.
	Paused bool `json:"paused"`
	// RateLimited says that the group has a rate limit.
	RateLimited bool `json:"rateLimited"`
	// Filtered says that the group has topics or a filter.
	Filtered bool `json:"filtered"`
}

// GroupSettingsError refuses a downgrade that would drop group settings. The database is unchanged. It wraps a
// *RefusedError.
type GroupSettingsError struct {
	// Groups lists up to 20 of the groups.
	Groups []ConfiguredGroup
	// Total counts all of them.
	Total int
	// Interrupted says that an earlier downgrade has begun. Settings cannot be changed until Up has undone that.
	Interrupted bool
}

func (e *GroupSettingsError) Error() string {
	subject := fmt.Sprintf("%d consumer groups have", e.Total)
	if e.Total == 1 {
		subject = "1 consumer group has"
	}

	remedy := "reset the settings with `waggle group configure`, or use `waggle group delete`"
	if e.Interrupted {
		remedy = "run `waggle migrate up`, then " + remedy
	}
	return fmt.Sprintf("%s settings that earlier releases ignore, so nothing was changed; %s", subject, remedy)
}

// Unwrap lets callers treat the error like any other refusal.
func (e *GroupSettingsError) Unwrap() error { return &RefusedError{Text: e.Error()} }

func groupSettingsError(finding compat.Finding, interrupted bool) *GroupSettingsError {
	refusal := &GroupSettingsError{Total: len(finding.Uses) + finding.More, Interrupted: interrupted}
	for _, use := range finding.Uses {
		refusal.Groups = append(refusal.Groups, ConfiguredGroup{
			Tenant: use.Tenant, Queue: use.Queue, Group: use.Name,
			LeasesMessages: use.Has(compat.GroupDelivery), Paused: use.Has(compat.GroupPause),
			RateLimited: use.Has(compat.GroupRate), Filtered: use.Has(compat.GroupFilter),
		})
	}
	return refusal
}

// explainLateRefusal describes a down migration that refused to run after the migration history was shortened. A broker
// can configure a group after checkFeatures, until its next heartbeat. Other errors are returned unchanged.
func explainLateRefusal(err error) error {
	failure, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || failure.Code != raiseException {
		return err
	}

	const format = "the downgrade stopped midway, so run `waggle migrate up` first: %s"
	return &RefusedError{Text: fmt.Sprintf(format, failure.Message)}
}
