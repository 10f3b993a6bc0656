package task

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"waggle/client"
	"waggle/internal/lib/chans"
)

const (
	// declareTimeout bounds a sender's request, and declareWait how long plain submits wait for it.
	declareTimeout = time.Minute
	declareWait    = 3 * time.Second
	// redeclareAfter is the least time between the requests that plain submits start during an outage.
	redeclareAfter = 5 * time.Second
)

// declaration creates an app's queues once.
type declaration struct {
	app       *App
	client    *client.Client
	succeeded atomic.Bool
	// partitioner gets its salt from the response.
	partitioner *partitioner

	mu     sync.Mutex // guards latest
	latest *declareRequest
}

// declareRequest is shared by concurrent submits, so it does not end with the context of any.
type declareRequest struct {
	began time.Time
	// followsOutage says that the previous request found no broker.
	followsOutage bool
	// done is closed once err is set.
	done chan struct{}
	err  error
}

// require returns nil once the queues exist.
func (d *declaration) require(ctx context.Context) error {
	if d.succeeded.Load() {
		return nil
	}

	request := d.start(ctx, 0)
	select {
	case <-request.done:
		return request.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// attempt is require for a job that a broker can spool. It returns nil during an outage, and waits only at its start.
func (d *declaration) attempt(ctx context.Context) error {
	if d.succeeded.Load() {
		return nil
	}

	request := d.start(ctx, redeclareAfter)
	if request.followsOutage {
		return nil
	}

	select {
	case <-request.done:
		if isOutage(request.err) {
			return nil
		}
		return request.err
	case <-time.After(declareWait - time.Since(request.began)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// start returns the latest request if it runs, has succeeded, or met an outage within maxAge. Otherwise it starts one.
func (d *declaration) start(ctx context.Context, maxAge time.Duration) *declareRequest {
	d.mu.Lock()
	defer d.mu.Unlock()

	latest := d.latest
	if latest != nil && (!chans.IsClosed(latest.done) || latest.err == nil) {
		return latest
	}
	followsOutage := latest != nil && isOutage(latest.err)
	if followsOutage && time.Since(latest.began) < maxAge {
		return latest
	}

	request := &declareRequest{began: time.Now(), followsOutage: followsOutage, done: make(chan struct{})}
	d.latest = request
	go func() {
		defer close(request.done)
		ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), declareTimeout, client.ErrUnavailable)
		defer cancel()
		request.err = d.send(ctx, nil)
	}()
	return request
}

// forWorker also stores the schedules. It retries until a broker responds, and returns nil if the context ends first.
func (d *declaration) forWorker(ctx context.Context, schedules []client.TaskSchedule) error {
	declare := func() error { return d.send(ctx, schedules) }
	return retryUnlessRefused(ctx, d.app.logger(), "cannot declare the app; retrying", declare)
}

func (d *declaration) send(ctx context.Context, schedules []client.TaskSchedule) error {
	declared, err := d.client.DeclareTaskApp(ctx, d.app.name, schedules...)
	if err != nil {
		return fmt.Errorf("declare app %q: %w", d.app.name, err)
	}

	for _, warning := range declared.Warnings {
		d.app.logger().WarnContext(ctx, "the app is declared with a warning", "warning", warning)
	}
	d.partitioner.setSalt(declared.PartitionSalt)
	d.succeeded.Store(true)
	return nil
}
