package produce

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature/kafkatxn"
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

	errNoTransaction = Refuse(kerr.TransactionalIDAuthorizationFailed, "a transactional batch needs a transactional ID")
)

// TransactionRefusal returns Kafka's error for a refusal of package kafkatxn, and nil for any other error.
func TransactionRefusal(err error) *kerr.Error {
	switch {
	case errors.Is(err, kafkatxn.ErrName):
		return kerr.InvalidRequest
	case errors.Is(err, kafkatxn.ErrTimeout):
		return kerr.InvalidTransactionTimeout
	case errors.Is(err, kafkatxn.ErrUnknownProducer):
		return kerr.InvalidProducerIDMapping
	case errors.Is(err, kafkatxn.ErrFenced):
		return kerr.InvalidProducerEpoch
	case errors.Is(err, kafkatxn.ErrState):
		return kerr.InvalidTxnState
	case errors.Is(err, kafkatxn.ErrLimit):
		return kerr.PolicyViolation
	}
	return nil
}

// failureOf translates an error of appending or staging.
func failureOf(err error) *Failure {
	if kind := TransactionRefusal(err); kind != nil {
		return Refuse(kind, "%v", err)
	}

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
