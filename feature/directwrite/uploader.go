// Package directwrite uploads the batches of queues with storage=direct, before their commit.
//
//	uploader := directwrite.New(env, reader)
//	go uploader.Run(ctx)
//	b := broker.New(broker.Config{Objects: reader, Uploads: uploader})
//
// An upload reserves memory, registers its object in the database, and writes it to a store that package tiering has
// recognized. Tiering also deletes it, whether it has gained references or not.
//
// No error leaves the package: without an upload, the broker writes the bodies to PostgreSQL. When the store fails or
// stalls, all uploads end at once, and none begins until a probe has succeeded. This is the fallback.
package directwrite

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/tiering"
	"waggle/feature/tiering/store"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/chans"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// timing has the intervals and timeouts. A push waits for at most memory and upload together.
type timing struct {
	// memory bounds the wait for memory, and upload everything after it.
	memory, upload time.Duration
	// stall is how long a request to the store may make no progress.
	stall time.Duration
	// confirm is how long a store counts as recognized. It is below the shortest delete delay.
	confirm time.Duration
	// The delay before a probe doubles from firstProbe to lastProbe while failures continue.
	firstProbe, lastProbe time.Duration
}

var defaultTiming = timing{
	memory: 5 * time.Second, upload: 10 * time.Second, stall: 2 * time.Second, confirm: 5 * time.Second,
	firstProbe: time.Second, lastProbe: 30 * time.Second,
}

// maxFinished bounds the uploads that wait to be recorded as finished. Tiering finds any other after ten minutes.
const maxFinished = 4096

// Uploader implements objectref.Uploader for one broker.
type Uploader struct {
	db     *pg.DB
	logger *zap.Logger
	bucket *watchedStore
	timing timing
	// transfers is shared with reads. Uploads first take their bytes from share, which leaves half of it to those.
	share, transfers *budget.Budget

	uploads, uploadedBytes, fallbacks prometheus.Counter
	fallingBack                       prometheus.Gauge

	// confirming is a semaphore with one slot. It guards destination and the history in which that was confirmed.
	confirming  chan struct{}
	destination *tiering.Destination
	history     pg.History

	mu sync.Mutex // guards what follows
	// period is the time for which the store works. Its cause says why it has ended.
	period     context.Context
	endPeriod  context.CancelCauseFunc
	probeDelay time.Duration
	probeAt    time.Time
	// pausedUntil suspends uploads after a failure of the database.
	pausedUntil time.Time
	// pauses counts those since the last upload.
	pauses   int
	finished []store.FinishedUpload
}

// New returns an uploader for the reader's store. It uses the DB, Logger and Registerer of env.
func New(env feature.Env, objects *objectread.Reader) *Uploader {
	factory := promauto.With(env.Registerer)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}

	u := &Uploader{
		db: env.DB, logger: env.Logger, timing: defaultTiming,
		share: budget.New(objects.Transfers().Size() / 2), transfers: objects.Transfers(),
		confirming: make(chan struct{}, 1),

		uploads:       counter("waggle_direct_uploads_total", "Objects uploaded by pushes."),
		uploadedBytes: counter("waggle_direct_uploaded_bytes_total", "Bytes uploaded by pushes."),
		fallbacks:     counter("waggle_direct_fallbacks_total", "Times that direct writes fell back to PostgreSQL."),
		fallingBack: factory.NewGauge(prometheus.GaugeOpts{
			Name: "waggle_direct_fallback", Help: "1 while direct writes fall back to PostgreSQL.",
		}),
	}
	u.bucket = &watchedStore{Store: objects.Store(), timing: &u.timing, running: map[int64]*time.Timer{}}
	u.period, u.endPeriod = context.WithCancelCause(context.Background())
	return u
}

// Run records finished uploads and probes a failed store, until ctx ends. An idle uploader sends nothing.
func (u *Uploader) Run(ctx context.Context) error {
	for range chans.Ticks(ctx.Done(), time.Second) {
		u.recordFinished(ctx)
		if u.isProbeDue() {
			u.probe(ctx)
		}
	}

	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	u.recordFinished(last)
	return nil
}

func (u *Uploader) finish(uploads ...store.FinishedUpload) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.finished = append(u.finished, uploads[:min(len(uploads), maxFinished-len(u.finished))]...)
}

func (u *Uploader) recordFinished(ctx context.Context) {
	u.mu.Lock()
	finished := u.finished
	u.finished = nil
	u.mu.Unlock()
	if len(finished) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(pg.FailFast(ctx), u.timing.upload)
	defer cancel()
	if err := store.FinishUploads(ctx, u.db, u.bucket.Location(), finished); err != nil {
		u.logger.Debug("finished uploads not recorded", zap.Error(err))
		u.finish(finished...)
	}
}
