package cron

import (
	"bytes"
	"time"

	"waggle/broker"
	"waggle/internal/domain/audit"
)

// change describes a Put for the audit trail. old is nil for a new schedule. Of the message, it only says whether that
// has changed.
func (s *Service) change(old, schedule *Schedule, message broker.PushItem) audit.Change {
	settings := schedule.Settings()
	change := audit.Change{
		Tenant: schedule.Tenant, Action: "schedule.create", Queue: schedule.Queue, Target: schedule.Name, New: settings,
	}
	if old == nil {
		return change
	}

	// Encrypted content differs at every Put.
	stored, err := s.timers.Unpack(timerOf(old, time.Time{}))
	if err != nil || !bytes.Equal(stored.Payload, message.Payload) || !bytes.Equal(stored.Metadata, message.Metadata) {
		settings["messageChanged"] = true
	}
	change.Action = "schedule.configure"
	change.Old = old.Settings()
	return change
}
