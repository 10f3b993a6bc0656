package sqs

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/internal/lib/browser"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
)

// Config is what a Server is made of.
type Config struct {
	// Env holds the data plane, the database, the logger and the metrics registry.
	Env feature.Env
	// Gate shares the broker between tenants and credentials. It may be nil.
	Gate *fairshare.Gate
	// Timers stores delayed messages.
	Timers *timer.Service
	// Region appears in ARNs.
	Region string
	// Advertise is the base of queue URLs. The default is the request's scheme and host.
	Advertise string
	// TLS is nil for plain HTTP.
	TLS *tls.Config
	// BudgetBytes is the memory for large requests, and also that for large responses. The default is 256 MiB.
	BudgetBytes int
	// Origins lists the web origins that may send requests.
	Origins browser.Origins
	// Hosts lists the allowed values of the Host header.
	Hosts browser.Hosts
	// Authenticate identifies the sender of a request, given its whole body. It leaves BaseURL empty. If it is nil,
	// every request has all roles in the default tenant.
	Authenticate func(r *http.Request, body []byte) (action.Caller, *protocol.Error)
	// CheckHeaders, if not nil, refuses a request that Authenticate would refuse whatever its body is.
	CheckHeaders func(r *http.Request) *protocol.Error
}

// actionFunc is action.Service.Do.
type actionFunc func(ctx context.Context, caller *action.Caller, input any) (action.Result, *protocol.Error)

// Server is a running listener.
type Server struct {
	config  Config
	limits  limits
	do      actionFunc
	http    *http.Server
	metrics *metrics
	// budget is for request bodies. Responses have their own, so that unauthenticated uploads cannot stop consumers.
	budget, responseBudget *budget.Budget
	uploads                budget.Uploads[*exchange]
	// failureLog and connectionLog limit the rate of the log entries that clients can cause.
	failureLog, connectionLog rate.Sometimes

	// connections counts the open connections.
	connections atomic.Int64
	// polling ends shortly after Drain, and with it the remaining long polls and uploads.
	polling     context.Context
	stopPolling context.CancelFunc
	// stop ends the context of every request.
	stop context.CancelFunc
	// accepting waits for the accept loop, and requests for the admitted requests.
	accepting, requests sync.WaitGroup
	unregister          sync.Once

	mu       sync.Mutex // guards draining, and orders it with requests.Add
	draining bool
}

// Start serves the protocol on a plain TCP listener, which the Server then owns.
func Start(config Config, listener net.Listener) *Server {
	actions := action.New(action.Config{Env: config.Env, Timers: config.Timers, Region: config.Region})
	limits := defaultLimits
	limits.memoryBytes = cmp.Or(int64(config.BudgetBytes), limits.memoryBytes)
	s := start(config, limits, actions.Do, listener)
	config.Env.Broker.WatchMemory(s.budget.Scarce)
	return s
}

func start(config Config, limits limits, do actionFunc, listener net.Listener) *Server {
	s := &Server{config: config, limits: limits, do: do}
	s.budget = budget.New(limits.memoryBytes)
	s.responseBudget = budget.New(limits.memoryBytes)
	s.failureLog.Interval = logEvery
	s.connectionLog.Interval = logEvery
	s.metrics = s.newMetrics()
	config.Env.Registerer.MustRegister(s.metrics.collectors...)

	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.polling, s.stopPolling = context.WithCancel(context.Background())

	// ReadTimeout and WriteTimeout would include long polls, so each request sets its own deadlines. Without HTTP/2,
	// the limit on connections also bounds the requests.
	s.http = &http.Server{
		Handler:                      http.HandlerFunc(s.serve),
		Protocols:                    new(http.Protocols),
		ReadHeaderTimeout:            limits.headerTimeout,
		IdleTimeout:                  limits.idleTimeout,
		MaxHeaderBytes:               maxHeaderBytes,
		DisableGeneralOptionsHandler: true,
		BaseContext:                  func(net.Listener) context.Context { return ctx },
		ConnState:                    s.countConnection,
		ErrorLog:                     log.New(httpLog{s}, "", 0),
	}
	s.http.Protocols.SetHTTP1(true)
	if config.TLS != nil {
		secure := config.TLS.Clone()
		secure.NextProtos = []string{"http/1.1"}
		listener = tls.NewListener(listener, secure)
	}

	s.accepting.Go(func() { s.accept(listener) })
	return s
}

// Drain refuses new requests with a retryable error, closes each connection after its response, and ends long polls
// with an empty response. It does not wait.
func (s *Server) Drain() {
	s.mu.Lock()
	drained := s.draining
	s.draining = true
	s.mu.Unlock()
	if drained {
		return
	}

	s.http.SetKeepAlivesEnabled(false)
	time.AfterFunc(s.limits.drainGrace, s.stopPolling)
}

// Shutdown drains and waits for started requests. When ctx ends, it cancels them and returns an error.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		s.requests.Wait()
		s.Close()
	}()

	select {
	case <-closed:
		return nil
	case <-ctx.Done():
		s.interrupt()
		return fmt.Errorf("finish the SQS requests: %w", ctx.Err())
	}
}

// Close closes the listener and its connections, cancels their requests and waits for them.
func (s *Server) Close() {
	s.Drain()
	s.interrupt()
	s.accepting.Wait()
	s.requests.Wait()

	s.unregister.Do(func() {
		for _, collector := range s.metrics.collectors {
			s.config.Env.Registerer.Unregister(collector)
		}
	})
}

func (s *Server) interrupt() {
	s.stop()
	_ = s.http.Close() // reports only that the listener was already closed
}

// accept serves connections until Close. net/http retries after temporary errors, such as too many open files.
func (s *Server) accept(listener net.Listener) {
	if err := s.http.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		s.config.Env.Logger.Error("the SQS listener has stopped", zap.String("code", "WG0940"), zap.Error(err))
	}
}

// admit registers a request, unless the server drains. The request must then call s.requests.Done.
func (s *Server) admit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.draining {
		return false
	}
	s.requests.Add(1)
	return true
}

// countConnection counts the open connections, and closes a new one that exceeds the limit.
func (s *Server) countConnection(conn net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		s.connections.Add(-1)
	}
	if state != http.StateNew {
		return
	}

	if s.connections.Add(1) > s.limits.connections {
		s.metrics.refusedConnections.Inc()
		s.logConnection(fmt.Sprintf("%d connections are open; add brokers", s.limits.connections))
		_ = conn.Close()
	}
}
