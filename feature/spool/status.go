package spool

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	maxListedFiles = 100
	// unhealthyFor is how long a failed write counts, unless a later one succeeds.
	unhealthyFor = 30 * time.Second
)

// Status describes one broker's spool.
type Status struct {
	Maintenance bool `json:"maintenance"`
	// Healthy is false after a write has failed.
	Healthy         bool  `json:"healthy"`
	PendingMessages int64 `json:"pendingMessages"`
	// FailedMessages counts the unstored messages in kept files, as far as the files can be read.
	FailedMessages int64 `json:"failedMessages"`
	Bytes          int64 `json:"bytes"`
	LimitBytes     int64 `json:"limitBytes"`
	KeptFiles      int64 `json:"keptFiles"`
	KeptBytes      int64 `json:"keptBytes"`
	// Kept lists the first 100 kept files.
	Kept []KeptFile `json:"kept,omitempty"`
}

// KeptFile is a file that could not be replayed completely.
type KeptFile struct {
	Path           string `json:"path"`
	FailedMessages int64  `json:"failedMessages"`
	Reason         string `json:"reason"`
}

// Status returns the current state. A nil Spool is empty and healthy.
func (s *Spool) Status() Status {
	if s == nil {
		return Status{Healthy: true}
	}

	status := Status{Maintenance: s.maintenance.Load(), LimitBytes: s.config.MaxBytes, Healthy: true}
	for _, each := range s.withSections() {
		each.addTo(&status)
	}
	return status
}

// addTo counts the files of one directory.
func (s *Spool) addTo(status *Status) {
	if time.Since(time.Unix(0, s.writer.failedAt.Load())) <= unhealthyFor {
		status.Healthy = false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		missing := int64(max(f.messages-f.stored, 0))
		if status.Bytes += f.size; f.kept == "" {
			status.PendingMessages += missing
			continue
		}
		status.FailedMessages += missing
		status.KeptBytes += f.size
		if status.KeptFiles++; status.KeptFiles <= maxListedFiles {
			status.Kept = append(status.Kept, KeptFile{Path: f.path, FailedMessages: missing, Reason: f.kept})
		}
	}
}

// Register adds the spool's metrics. Those of a nil Spool are 0.
func (s *Spool) Register(registerer prometheus.Registerer) {
	gauge := func(name, help string, value func(Status) int64) {
		registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value(s.Status())) }))
	}
	gauge("waggle_spool_pending_messages", "Spooled messages that wait for replay.", func(s Status) int64 { return s.PendingMessages })
	gauge("waggle_spool_failed_messages", "Spooled messages that could not be replayed.", func(s Status) int64 { return s.FailedMessages })
	gauge("waggle_spool_kept_files", "Spool files that are damaged, refused or from another installation.", func(s Status) int64 { return s.KeptFiles })
	gauge("waggle_spool_bytes", "Size of the spool files.", func(s Status) int64 { return s.Bytes })
	gauge("waggle_spool_limit_bytes", "Size limit of the spool, or 0 without a spool.", func(s Status) int64 { return s.LimitBytes })
}
