// Package freshness says how old the sampled figures are, and brings the counts of jobs up to date for a reader.
//
// Brokers count jobs in memory, and store the counts once per interval. That is cheap, but a person who has just seen a
// job end would read 0. Such a reader first asks for a collection: this broker stores its counts, and forwards the
// request to its peers with the reader's credentials. If any broker fails to, because it is unreachable, has no HTTP
// listener or runs an earlier release, the reader learns that the counts are as old as the interval.
//
// Concurrent requests share one write, and a delay follows each, so readers cannot keep a broker writing.
package freshness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/feature/peer"
	"waggle/internal/lib/retry"
	"waggle/pg"
	"waggle/pg/cluster"
)

// Path is the route that serves a Service.
const Path = "/api/v1/status/freshness"

const (
	// collectTimeout leaves a page of the dashboard time to load.
	collectTimeout = 2 * time.Second
	// delayFactor is the delay after a write, as a multiple of its duration.
	delayFactor = 2
	// maxResponseBytes bounds what is read of a peer's response.
	maxResponseBytes = 4 << 10
)

var errNotCollected = errors.New("the peer has not stored its counts")

// Config is what a Service needs.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Interval is the time between a broker's regular writes.
	Interval time.Duration
	// Store writes this broker's counts of jobs. Calls do not overlap.
	Store func(context.Context) error
	// Self is this broker's start ID.
	Self uuid.UUID
	// Brokers lists the cluster.
	Brokers func(context.Context) ([]cluster.ListedBroker, error)
	// Send makes a request to a peer.
	Send func(*http.Request) (*http.Response, error)
}

// Service is safe for concurrent use.
type Service struct {
	config Config
	// requests carries a channel for the result of the next write.
	requests chan chan<- error
}

// New returns a service, which collects only while Run runs.
func New(config Config) *Service {
	return &Service{config: config, requests: make(chan chan<- error)}
}

// Run stores this broker's counts on request, until the context ends.
func (s *Service) Run(ctx context.Context) error {
	for {
		var waiting []chan<- error
		select {
		case first := <-s.requests:
			waiting = s.withPending(first)
		case <-ctx.Done():
			return nil
		}

		began := time.Now()
		err := s.config.Store(ctx)
		for _, result := range waiting {
			result <- err
		}
		_ = retry.Sleep(ctx, delayFactor*time.Since(began)) // the next round sees the end of the context
	}
}

func (s *Service) withPending(first chan<- error) []chan<- error {
	waiting := []chan<- error{first}
	for {
		select {
		case next := <-s.requests:
			waiting = append(waiting, next)
		default:
			return waiting
		}
	}
}

// Report returns the ages. Its Collected is false.
func (s *Service) Report(ctx context.Context) (client.Freshness, error) {
	age, err := s.config.DB.StatisticsAge(ctx)
	if err != nil {
		return client.Freshness{}, fmt.Errorf("read age of statistics: %w", err)
	}
	return client.Freshness{MetricsSeconds: s.config.Interval.Seconds(), StatsAge: age}, nil
}

// Collect reports whether every broker has stored what it had counted at the time of the call. The header is that of
// the reader's request. If a peer has forwarded that, only this broker stores its counts.
func (s *Service) Collect(ctx context.Context, header http.Header) bool {
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()

	var storing errgroup.Group
	storing.Go(func() error { return s.store(ctx) })
	if header.Get(peer.ForwardedHeader) != "" {
		return storing.Wait() == nil
	}

	brokers, err := s.config.Brokers(ctx)
	for _, b := range brokers {
		if b.StartID != s.config.Self && !b.Left {
			storing.Go(func() error { return s.forward(ctx, b.HTTP, header) })
		}
	}
	return storing.Wait() == nil && err == nil
}

// store waits for a write that begins after the call.
func (s *Service) store(ctx context.Context) error {
	result := make(chan error, 1)
	select {
	case s.requests <- result:
	case <-ctx.Done():
		return ctx.Err()
	}

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Service) forward(ctx context.Context, address string, header http.Header) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address+Path+"?collect=true", http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set(peer.ForwardedHeader, "1")
	for _, name := range []string{"Authorization", client.TenantHeader} {
		for _, value := range header.Values(name) {
			request.Header.Add(name, value)
		}
	}

	response, err := s.config.Send(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	var report client.Freshness
	err = json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(&report)
	if err == nil && !report.Collected {
		return errNotCollected
	}
	return err
}
