package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/test/peers/internal/distance"
)

const (
	// ordinaryKeys is also the number of jobs that create the queues and partitions before a measurement.
	ordinaryKeys = 5000
	// maxSettling is the longest time for which jobs flow before they are measured.
	maxSettling = 5 * time.Second
	// maxStartup is the longest time that the workers get to start before the first job.
	maxStartup = 2 * time.Second
	// coldStartup is that time for workers that must create their queues and groups.
	coldStartup = 4 * time.Second
	// minSettlingJobs keeps the background work for the warm-up's backlog out of a measurement at one job per second.
	minSettlingJobs = 20
	// minJobs makes a measurement at one job per second cover a whole long poll.
	minJobs = 26
)

// ordinaryRun is one measurement of a scenario, on a system that has just been started.
type ordinaryRun struct {
	scenario ordinaryScenario
	duration time.Duration
	// quiet is the time before a burst.
	quiet time.Duration
	// profile, if set, is the prefix of CPU profiles.
	profile string
	proxy   *distance.Proxy
	jobs    jobRun
}

// ordinarySample is the outcome of a measurement.
type ordinarySample struct {
	jobs int
	// latency is from the planned time of a send to the start of its handler. A backlog has rate instead.
	latency percentiles
	// first is the latency of the jobs before those.
	first percentiles
	rate  float64
	cpu   cpuTimes
	wire  distance.Counts
}

func (s ordinarySample) perJob(total float64) float64 { return total / float64(s.jobs) }

func (s ordinarySample) millisPerJob(spent time.Duration) float64 {
	return s.perJob(spent.Seconds() * 1000)
}

func (s ordinarySample) String() string {
	speed := fmt.Sprintf("median %6.1f ms, p99 %6.1f ms, at first %6.1f ms", s.latency.p50, s.latency.p99, s.first.p99)
	if s.rate > 0 {
		speed = fmt.Sprintf("%5.0f jobs/s", s.rate)
	}
	return fmt.Sprintf("%s; per job %.2f ms CPU, %.2f trips, %.2f statements", speed, s.millisPerJob(s.cpu.sum()),
		s.perJob(float64(s.wire.Trips)), s.perJob(float64(s.wire.Statements)))
}

// measure warms the system up, runs the load, and checks that the database shows every job as completed.
func (r *ordinaryRun) measure(ctx context.Context) (ordinarySample, error) {
	if !r.scenario.cold {
		if _, err := r.jobs.runBacklog(ctx, jobHandler{}, ordinaryKeys); err != nil {
			return ordinarySample{}, fmt.Errorf("warm up: %w", err)
		}
	}

	load := r.runSchedule
	if r.scenario.rate == 0 {
		load = r.runBacklog
	}
	sample, err := load(ctx)
	if err != nil {
		return sample, err
	}
	return sample, r.jobs.checkCompleted(ctx)
}

// runBacklog sends as many jobs as the handlers could work off in the duration, and then starts the workers.
func (r *ordinaryRun) runBacklog(ctx context.Context) (ordinarySample, error) {
	handler := jobHandler{duration: r.scenario.handler}
	size := int(handler.limit(r.jobs.options.handlers) * r.duration.Seconds())

	before := r.proxy.Counts()
	backlog, err := r.jobs.runBacklog(ctx, handler, size)
	wire := r.proxy.Counts().Minus(before)
	return ordinarySample{jobs: size, rate: backlog.rate, cpu: backlog.total(), wire: wire}, err
}

// schedule plans the sends of an open loop: no send waits for an earlier one.
type schedule struct {
	start    time.Time
	interval time.Duration
	// settling is the number of jobs before the first that is measured, and size that of all.
	settling, size int
	// maxSends, if set, limits the concurrent sends of a system that falls behind.
	maxSends int
}

func (s schedule) timeOf(number int) time.Time {
	return s.start.Add(time.Duration(number) * s.interval)
}

// plan returns the schedule for workers that start now.
func (r *ordinaryRun) plan() schedule {
	interval := time.Second / time.Duration(r.scenario.rate)
	if r.scenario.burst {
		return schedule{start: time.Now().Add(r.quiet), interval: interval, size: r.scenario.rate}
	}

	if r.scenario.cold {
		size := max(int(r.duration/interval), minJobs)
		return schedule{start: time.Now().Add(coldStartup), interval: interval, size: size}
	}

	plan := schedule{start: time.Now().Add(min(r.duration, maxStartup)), interval: interval}
	plan.settling = max(int(min(r.duration, maxSettling)/interval), minSettlingJobs)
	plan.size = plan.settling + max(int(r.duration/interval), minJobs)
	return plan
}

// runSchedule sends single jobs at a fixed rate while the workers run.
func (r *ordinaryRun) runSchedule(ctx context.Context) (ordinarySample, error) {
	plan := r.plan()
	sample := ordinarySample{jobs: plan.size - plan.settling}

	// Sends overlap, so they have no order to audit.
	ledger := newJobLedger(jobHandler{duration: r.scenario.handler}, plan.size, ordinaryKeys, false)
	timed := &timedHandler{ledger: ledger, first: int64(plan.settling)}

	working, stopWorking := context.WithCancel(ctx)
	defer stopWorking()
	tasks, working := errgroup.WithContext(working)
	tasks.Go(func() error { return r.jobs.queue.work(working, r.jobs.options.handlers, timed.handle) })
	tasks.Go(func() error { return r.send(ctx, plan) })

	sleep(working, time.Until(plan.timeOf(plan.settling)))
	stopProfiles := r.startProfiles(ctx)
	cpu, wire := r.jobs.cpu(), r.proxy.Counts()
	awaitJobs(working, ledger)
	sample.cpu, sample.wire = r.jobs.cpu().minus(cpu), r.proxy.Counts().Minus(wire)
	profileErr := stopProfiles()

	stopWorking()
	if err := errors.Join(tasks.Wait(), profileErr); err != nil {
		return sample, err
	}
	r.jobs.sent += plan.size
	sample.latency = percentilesOf(timed.latencies)
	sample.first = sample.latency
	if len(timed.earlier) > 0 {
		sample.first = percentilesOf(timed.earlier)
	}
	return sample, ledger.verify()
}

// startProfiles leaves it to stop to report a failure.
func (r *ordinaryRun) startProfiles(ctx context.Context) (stop func() error) {
	if r.profile == "" {
		return func() error { return nil }
	}
	stop, err := startProfiles(ctx, r.profile, r.jobs.queue.brokers())
	if err != nil {
		return func() error { return err }
	}
	return stop
}

// send gives each job a random key, and so a random queue, and a random one of the producers.
func (r *ordinaryRun) send(ctx context.Context, plan schedule) error {
	random := rand.New(rand.NewPCG(3, 3))
	sends, sending := errgroup.WithContext(ctx)
	if plan.maxSends > 0 {
		sends.SetLimit(plan.maxSends)
	}
	for number := 0; number < plan.size && sending.Err() == nil; number++ {
		planned, key, producer := plan.timeOf(number), random.IntN(ordinaryKeys), random.IntN(clusterBrokers)
		batch := []message{{key, newPayload(random, stamp{int64(number), key, planned})}}
		if r.scenario.newPartitions && number%10 == 0 {
			batch[0].key = ordinaryKeys + number/10
		}

		time.Sleep(time.Until(planned))
		sends.Go(func() error { return r.jobs.queue.send(sending, producer, batch) })
	}

	if err := sends.Wait(); err != nil {
		return fmt.Errorf("send: %w", err)
	}
	return ctx.Err()
}

// timedHandler records how long jobs took to reach it: in latencies from the number first on, and else in earlier.
type timedHandler struct {
	ledger *jobLedger
	first  int64

	mu                 sync.Mutex // guards the rest
	latencies, earlier []time.Duration
}

func (h *timedHandler) handle(ctx context.Context, j job) error {
	if s, err := readStamp([]byte(j.Payload)); err == nil {
		latency := time.Since(s.published)
		h.mu.Lock()
		if s.number >= h.first {
			h.latencies = append(h.latencies, latency)
		} else {
			h.earlier = append(h.earlier, latency)
		}
		h.mu.Unlock()
	}
	return h.ledger.handle(ctx, j)
}
