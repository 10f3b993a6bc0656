package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	jobProducers = 16
	jobBatch     = 100
	// ratePercent is the share of the jobs that the rate covers. The rest would measure the slowest handler.
	ratePercent = 95
)

var errPlannedFailure = errors.New("planned failure of the first attempt")

// jobLedger creates the jobs of one backlog, is their handler, and records what happened to each.
type jobLedger struct {
	handler jobHandler
	ordered bool
	// finished is closed when every job has succeeded.
	finished chan struct{}

	mu   sync.Mutex // guards what follows
	jobs []jobRecord
	// done counts the jobs that have succeeded, and mostDoneAt is when it reached ratePercent.
	done       int
	mostDoneAt time.Time
	// repeated, disordered and foreign count deliveries that should not have happened.
	repeated, disordered, foreign int
}

type jobRecord struct {
	key int
	// previous is the number of the preceding job with the same key, or -1.
	previous  int
	attempts  int
	succeeded bool
}

// newJobLedger gives every key an equal share of the jobs, at random positions that are the same in every run.
func newJobLedger(handler jobHandler, size, keys int, ordered bool) *jobLedger {
	l := &jobLedger{handler: handler, ordered: ordered, finished: make(chan struct{})}

	latest := slices.Repeat([]int{-1}, min(keys, size))
	for number, position := range rand.New(rand.NewPCG(1, 1)).Perm(size) {
		key := position % keys
		l.jobs = append(l.jobs, jobRecord{key: key, previous: latest[key]})
		latest[key] = number
	}
	return l
}

// messages returns each producer's jobs. A key belongs to one producer, so its jobs are stored in order.
func (l *jobLedger) messages() [][]message {
	random := rand.New(rand.NewPCG(2, 2))
	now := time.Now()

	byProducer := make([][]message, jobProducers)
	for number, record := range l.jobs {
		payload := newPayload(random, stamp{int64(number), record.key, now})
		producer := record.key % jobProducers
		byProducer[producer] = append(byProducer[producer], message{record.key, payload})
	}
	return byProducer
}

// handle runs one attempt of a job.
func (l *jobLedger) handle(ctx context.Context, j job) error {
	number, attempt := l.begin(j)
	if attempt == 0 {
		return nil
	}

	if duration := l.handler.durationOf(number); duration > 0 {
		sleep(ctx, duration)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if attempt == 1 && l.handler.failsOnce(number) {
		return errPlannedFailure
	}

	l.succeed(number)
	return nil
}

// begin records a delivery. The attempt is 0 if the job is not one of this ledger's.
func (l *jobLedger) begin(j job) (number, attempt int) {
	s, err := readStamp([]byte(j.Payload))

	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil || s.number < 0 || s.number >= int64(len(l.jobs)) {
		l.foreign++
		return 0, 0
	}

	number = int(s.number)
	record := &l.jobs[number]
	record.attempts++

	planned := 1
	if l.handler.failsOnce(number) {
		planned = 2
	}
	if record.attempts > planned {
		l.repeated++
	}
	if l.ordered && record.previous >= 0 && !l.jobs[record.previous].succeeded {
		l.disordered++
	}
	return number, record.attempts
}

func (l *jobLedger) succeed(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.jobs[number].succeeded {
		return
	}

	l.jobs[number].succeeded = true
	l.done++
	if l.done == l.most() {
		l.mostDoneAt = time.Now()
	}
	if l.done == len(l.jobs) {
		close(l.finished)
	}
}

// most is ratePercent of the jobs, rounded up.
func (l *jobLedger) most() int { return (len(l.jobs)*ratePercent + 99) / 100 }

func (l *jobLedger) progress() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.done
}

// rate is the number of jobs per second from start until ratePercent had succeeded.
func (l *jobLedger) rate(start time.Time) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return float64(l.most()) / l.mostDoneAt.Sub(start).Seconds()
}

// verify returns an error unless every job succeeded exactly once, and in order if that was promised.
func (l *jobLedger) verify() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	unfinished := len(l.jobs) - l.done
	if unfinished+l.repeated+l.disordered+l.foreign == 0 {
		return nil
	}
	return fmt.Errorf("audit of %d jobs failed: %d unfinished, %d repeated, %d out of order, %d foreign",
		len(l.jobs), unfinished, l.repeated, l.disordered, l.foreign)
}
