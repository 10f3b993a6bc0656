// Package action carries out SQS actions on a broker. It knows nothing of HTTP or of the two encodings.
package action

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/api/auth"
	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
)

// Config is what a Service is made of.
type Config struct {
	// Env holds the data plane, the database, the logger and the metrics registry.
	Env feature.Env
	// Timers stores delayed messages.
	Timers *timer.Service
	// Region appears in ARNs.
	Region string
}

// Service carries out actions. It is safe for concurrent use.
type Service struct {
	Config
	broker *broker.Broker
	// sends counts the requests to standard queues, which take turns over the partitions.
	sends atomic.Uint64
	// redriven counts the messages that were moved to dead-letter queues.
	redriven prometheus.Counter
	// stuckLog limits the warnings about messages that cannot be moved.
	stuckLog rate.Sometimes
}

// New returns a service.
func New(config Config) *Service {
	redriven := promauto.With(config.Env.Registerer).NewCounter(prometheus.CounterOpts{
		Name: "waggle_sqs_redriven_messages_total",
		Help: "Messages that a redrive policy moved to a dead-letter queue.",
	})
	return &Service{
		Config:   config,
		broker:   config.Env.Broker,
		redriven: redriven,
		stuckLog: rate.Sometimes{Interval: time.Minute},
	}
}

// Caller describes the sender of a request.
type Caller struct {
	// Tenant owns every queue that the request names.
	Tenant uuid.UUID
	// Subject is that of the key or token, or empty without authentication.
	Subject string
	// Roles has every role without authentication.
	Roles auth.Roles
	// Grants add to Roles.
	Grants grant.Set
	// Validity ends when the API key is revoked or expires. It is nil for other credentials.
	Validity context.Context
	// BaseURL begins the queue URLs of the response. It has no trailing slash.
	BaseURL string
	// Origin is where the request came from, for the audit trail.
	Origin audit.Actor
	// TraceHeader is the request's X-Amzn-Trace-Id, unchecked. It may be empty.
	TraceHeader string
}

// Result is the outcome of an action that has succeeded.
type Result struct {
	// Output points to one of the outputs of package protocol.
	Output any
	// Done, if not nil, must be called once: with true after the response was written, and otherwise with false.
	Done func(written bool)
}

// Do carries out the action for an input from protocol.NewInput. ctx ends when the client disconnects.
func (s *Service) Do(ctx context.Context, caller *Caller, input any) (Result, *protocol.Error) {
	result, err := s.dispatchSettled(ctx, caller, input)
	if err != nil {
		return Result{}, s.refusal(err)
	}
	return result, nil
}

// refusal converts any error to the one that the client gets.
func (s *Service) refusal(err error) *protocol.Error {
	if refusal, ok := errors.AsType[*protocol.Error](err); ok {
		return refusal
	}
	if errors.Is(err, broker.ErrUnknownQueue) {
		return errNoQueue
	}
	if errors.Is(err, context.Canceled) {
		return protocol.ServiceUnavailable.Errorf("the request was cancelled; retry it")
	}

	cause := broker.CauseOf(err)
	switch {
	case cause.Reason == fault.TenantLimit, cause.Reason == fault.QueueFull:
		return protocol.OverLimit.Errorf("%v", cause)
	case cause.Reason == fault.Internal:
		s.Env.Logger.Error("an SQS action failed", zap.String("code", "WG0950"), zap.Error(err))
		return protocol.InternalFailure.Errorf("internal error; see the broker's log")
	case fault.Retryable(cause.Reason):
		return protocol.ServiceUnavailable.Errorf("%v; retry the request", cause)
	default:
		return protocol.ServiceUnavailable.Errorf("%v", cause)
	}
}
