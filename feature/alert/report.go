package alert

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"go.uber.org/zap"

	"waggle/feature/alert/store"
	"waggle/internal/domain/health"
	"waggle/internal/lib/retry"
)

const (
	// refreshEvery is how often an unchanged report is written again, and staleAfter the age at which it is unknown.
	refreshEvery, staleAfter = 9 * time.Second, 30 * time.Second
	reportTimeout            = 5 * time.Second
	// maxConnectors and maxErrorBytes bound the size of a report.
	maxConnectors, maxErrorBytes = 1000, 500
)

// Local is what only one broker knows.
type Local struct {
	Spool      health.Spool `json:"spool"`
	Connectors []Connector  `json:"connectors,omitempty"`
}

// Connector is the state of a connector on one broker.
type Connector struct {
	health.Connector
	// Queue is set for a destination of the default tenant: the queue that it consumes.
	Queue string `json:"queue,omitempty"`
}

// report is what a broker stores for the leader.
type report struct {
	Local
	// Settings is nil unless the broker itself was configured to send alerts.
	Settings *Settings `json:"settings,omitempty"`
}

// reporter remembers the last report that was written.
type reporter struct {
	service   *Service
	written   []byte
	writtenAt time.Time
}

// Report keeps this broker's report current until the context ends. It writes nothing unless some broker asks for
// alerts. It always returns nil.
func (s *Service) Report(ctx context.Context) error {
	r := &reporter{service: s}
	failing := false
	for {
		err := r.report(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			s.env.Logger.Warn("cannot store this broker's state for alerts",
				zap.String("code", "WG0820"), zap.Error(err))
		}
		failing = err != nil

		interval := maxInterval
		if settings := s.settings(); settings != nil {
			interval = settings.interval()
		}
		if retry.Sleep(ctx, interval) != nil {
			return nil
		}
	}
}

func (r *reporter) report(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	s := r.service
	var current report
	if s.config.Settings.Queue != "" {
		current.Settings = &s.config.Settings
	} else if err := s.adopt(ctx); err != nil {
		return err
	}
	if s.settings() == nil {
		return nil
	}

	current.Local = s.config.Local(ctx)
	current.Connectors = bounded(current.Connectors)
	encoded, err := json.Marshal(current)
	if err != nil {
		return fmt.Errorf("encode report: %w", err)
	}
	if bytes.Equal(encoded, r.written) && time.Since(r.writtenAt) < refreshEvery {
		return nil
	}

	r.written = nil // a failed write may have been committed
	if err := store.WriteReport(ctx, s.env.DB, s.config.StartID, encoded); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	r.written, r.writtenAt = encoded, time.Now()
	return nil
}

// adopt takes the settings of a peer, or drops them once no peer has any.
func (s *Service) adopt(ctx context.Context) error {
	stored, err := store.PeerSettings(ctx, s.env.DB)
	if err != nil {
		return fmt.Errorf("read the alert settings of peers: %w", err)
	}

	var settings *Settings
	if stored != nil {
		if err := json.Unmarshal(stored, &settings); err != nil {
			return fmt.Errorf("decode the alert settings of a peer: %w", err)
		}
	}
	s.adopted.Store(settings)
	return nil
}

// bounded returns a copy that fits a report. Connectors with a problem are the last to be left out.
func bounded(connectors []Connector) []Connector {
	var failing, working []Connector
	for _, c := range connectors {
		c.LastError = plainText(c.LastError, maxErrorBytes)
		if c.Check("") != nil {
			failing = append(failing, c)
		} else {
			working = append(working, c)
		}
	}

	all := append(failing, working...)
	return all[:min(len(all), maxConnectors)]
}
