package tiering

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

const (
	// Every is the interval of both jobs.
	Every = 2 * time.Second
	// Timeout bounds one run of either job. Only a very large body on a slow link comes near it.
	Timeout = 30 * time.Minute

	// requestTimeout bounds a request to the store that transfers little.
	requestTimeout = 30 * time.Second
	// parallelRequests is how many objects are verified at once.
	parallelRequests = 8
)

var errNoStore = errors.New("WG0973 the leader has no object store, so no body moves and no object is deleted; " +
	"start every broker with --object-store")

// Service is one broker's part in tiering.
type Service struct {
	db      *pg.DB
	objects *objectread.Reader
	logger  *zap.Logger

	uploads, uploadedBytes, uploadFailures, deletions prometheus.Counter
	lag, storedBytes, deletionStopped                 prometheus.Gauge
}

// New registers the metrics. With a nil reader, the jobs only report whether the store is missed.
func New(env feature.Env, objects *objectread.Reader) *Service {
	factory := promauto.With(env.Registerer)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return factory.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}

	return &Service{
		db: env.DB, objects: objects, logger: env.Logger,

		uploads:         counter("waggle_object_uploads_total", "Objects that tiering has uploaded."),
		uploadedBytes:   counter("waggle_object_uploaded_bytes_total", "Bytes that tiering has uploaded."),
		uploadFailures:  counter("waggle_object_upload_failures_total", "Failed attempts to move bodies to the store."),
		deletions:       counter("waggle_object_deletions_total", "Unused objects that were deleted."),
		lag:             gauge("waggle_tiering_lag_seconds", "On the leader, how long the oldest body is overdue."),
		storedBytes:     gauge("waggle_object_stored_bytes", "On the leader, the size of all registered objects."),
		deletionStopped: gauge("waggle_object_deletion_stopped", "On the leader, 1 while deletion is stopped."),
	}
}

// ResetGauges must be called when a leadership term ends. s may be nil.
func (s *Service) ResetGauges() {
	if s == nil {
		return
	}

	s.lag.Set(0)
	s.storedBytes.Set(0)
	s.deletionStopped.Set(0)
}

// begin reads the state for one run of a job. It is nil if the job cannot run.
func (s *Service) begin(ctx context.Context) (*store.State, error) {
	if s.objects != nil {
		return checkedState(ctx, s.db, s.objects.Store())
	}

	state, err := store.ReadState(ctx, s.db)
	if err != nil {
		return nil, err
	}
	queues, err := s.readQueues(ctx)
	if err == nil && (state.HasObjects || len(queues) > 0) {
		return nil, errNoStore
	}
	return nil, err
}

// readQueues also updates the lag gauge.
func (s *Service) readQueues(ctx context.Context) ([]queue, error) {
	queues, err := readQueues(ctx, s.db)
	if err != nil {
		return nil, err
	}

	var lag time.Duration
	for _, q := range queues {
		lag = max(lag, q.lag())
	}
	s.lag.Set(lag.Seconds())
	return queues, nil
}

// transferContext bounds a transfer by a rate of 256 KiB per second.
func transferContext(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, requestTimeout+time.Duration(size>>18)*time.Second)
}

// problemText makes an error, which may quote the store, fit for a text column. It is empty for nil.
func problemText(err error) string {
	const maxLength = 1000
	if err == nil {
		return ""
	}

	text := strings.NewReplacer("\x00", "", "\n", "; ").Replace(err.Error())
	return strings.ToValidUTF8(text[:min(len(text), maxLength)], "")
}
