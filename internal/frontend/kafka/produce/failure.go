package produce

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/broker"
	"waggle/fault"
)

// Failure is why a batch was not stored.
type Failure struct {
	// Kind is Kafka's error.
	Kind *kerr.Error
	// Text names the cause and the remedy.
	Text string
}

func (f *Failure) Error() string { return f.Kind.Message + ": " + f.Text }

// Refuse returns a Failure with a formatted text.
func Refuse(kind *kerr.Error, format string, arguments ...any) *Failure {
	return &Failure{Kind: kind, Text: fmt.Sprintf(format, arguments...)}
}

var (
	errOverloaded = Refuse(kerr.NotLeaderForPartition, "the broker is overloaded; retry")
	errDiscarded  = Refuse(kerr.NotLeaderForPartition, "an earlier batch on this connection failed; retry in order")
)

// failureOf translates an error of broker.Produce.
func failureOf(err error) *Failure {
	switch {
	case errors.Is(err, broker.ErrUnknownTopic):
		return Refuse(kerr.UnknownTopicOrPartition, "the topic or partition does not exist")
	case errors.Is(err, broker.ErrOutOfOrder):
		return Refuse(kerr.OutOfOrderSequenceNumber, "%v", err)
	case errors.Is(err, broker.ErrProducerEpoch):
		return Refuse(kerr.InvalidProducerEpoch, "%v", err)
	}

	cause := broker.CauseOf(err)
	switch {
	case cause.Reason == fault.OutcomeUnknown:
		return Refuse(kerr.RequestTimedOut, "%v", cause)
	case fault.Retryable(cause.Reason):
		return Refuse(kerr.NotLeaderForPartition, "%v", cause)
	default:
		return Refuse(kerr.PolicyViolation, "%v", cause)
	}
}
