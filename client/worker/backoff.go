package worker

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"waggle/client"
)

const (
	// optionsLifetime is how long a worker uses the back-off options that it has read. optionsRetry is the pause after
	// a failed read, and optionsTimeout bounds a read.
	optionsLifetime = 10 * time.Second
	optionsRetry    = time.Second
	optionsTimeout  = 5 * time.Second
	// queueJitter is the largest fraction that brokers add to the queue's back-off.
	queueJitter = 0.25
)

// failure is the verdict on an error for which the handler chose no delay.
func (w *worker) failure(err error, attempt int) verdict {
	if w.Backoff != nil {
		return verdict{error: err, status: client.AckFailed, delay: w.Backoff(attempt)}
	}
	return verdict{error: err, status: client.AckFailed, delay: defaultBackoff(attempt), isDefault: true}
}

func defaultBackoff(attempt int) time.Duration {
	delay := min(time.Second<<min(max(attempt-1, 0), 9), 5*time.Minute)
	return delay - rand.N(delay/4)
}

// queueBackoff caches the queue's retryBackoffMs and retryBackoffMaxMs.
type queueBackoff struct {
	mu             sync.Mutex // guards the fields, and is held during a read
	firstMs, maxMs float64
	expires        time.Time
}

// asideDelay returns the delay of a message that is set aside. The broker sees no failure then, so the worker applies
// the queue's back-off itself.
func (p *partition) asideDelay(ctx context.Context, v verdict, m *client.Message) time.Duration {
	if !v.isDefault {
		return v.delay
	}

	firstMs, maxMs := p.backoffOptions(ctx)
	if firstMs == 0 {
		return v.delay
	}
	millis := math.Ldexp(firstMs, p.failures(m)) * (1 + queueJitter*rand.Float64())
	return time.Duration(min(millis, maxMs)) * time.Millisecond
}

// backoffOptions returns the last known values if the read fails.
func (w *worker) backoffOptions(ctx context.Context) (firstMs, maxMs float64) {
	cache := &w.queueBackoff
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if time.Now().Before(cache.expires) {
		return cache.firstMs, cache.maxMs
	}

	ctx, cancel := context.WithTimeout(ctx, optionsTimeout)
	defer cancel()
	status, err := w.client.Delivery(ctx, client.DeliveryQuery{Queue: w.Queue, Group: w.Group, Brief: true})
	if err != nil {
		w.Logger.WarnContext(ctx, "cannot read the queue's back-off; using the last known one", "error", err)
		cache.expires = time.Now().Add(optionsRetry)
		return cache.firstMs, cache.maxMs
	}

	cache.firstMs, _ = status.Options["retryBackoffMs"].(float64)
	cache.maxMs, _ = status.Options["retryBackoffMaxMs"].(float64)
	cache.expires = time.Now().Add(optionsLifetime)
	return cache.firstMs, cache.maxMs
}
