package action

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/fault"
)

const (
	// account is the account number in URLs and ARNs.
	account    = "000000000000"
	fifoSuffix = ".fifo"
	// maxNameBytes includes fifoSuffix.
	maxNameBytes = 80
	// maxQueueTries bounds the attempts of an action while its queue keeps changing.
	maxQueueTries = 20
)

var errNoQueue = protocol.QueueDoesNotExist.Errorf("The specified queue does not exist.")

// queue is one version of a queue, with its SQS settings.
type queue struct {
	broker.SQSQueue
	settings settings
	// fresh says that this version was read from the database during the request.
	fresh bool
}

func (q *queue) fifo() bool { return isFIFO(q.Name()) }

func isFIFO(name string) bool { return strings.HasSuffix(name, fifoSuffix) }

// doubt turns a permanent refusal of a cached version into broker.ErrQueueChanged. Such a refusal comes before the
// database checks the version, so nothing else would replace an outdated one.
func (q *queue) doubt(err error) error {
	if err != nil && !q.fresh && !fault.Retryable(broker.CauseOf(err).Reason) {
		return broker.ErrQueueChanged
	}
	return err
}

// validName reports whether SQS allows the queue name.
func validName(name string) bool {
	return len(name) <= maxNameBytes && isIdentifier(strings.TrimSuffix(name, fifoSuffix))
}

// isIdentifier reports whether the text consists of ASCII letters, digits, hyphens and underscores, and is not empty.
func isIdentifier(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return !isIdentifierRune(r) })
}

func isIdentifierRune(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_'
}

// nameOf returns the last segment of a queue URL.
func nameOf(target protocol.Target) (string, error) {
	path := strings.TrimRight(target.QueueURL, "/")
	if path == "" {
		return "", protocol.MissingParameter.Errorf("the request must contain the parameter QueueUrl")
	}

	name := path[strings.LastIndexByte(path, '/')+1:]
	if !validName(name) {
		return "", errNoQueue
	}
	return name, nil
}

func (c *Caller) queueURL(name string) string { return c.BaseURL + "/" + account + "/" + name }

func (s *Service) queueARN(name string) string {
	return "arn:aws:sqs:" + s.Region + ":" + account + ":" + name
}

// readQueue reads the caller's queue from the database.
func (s *Service) readQueue(ctx context.Context, caller *Caller, name string) (*queue, error) {
	stored, err := s.broker.RefreshSQSQueue(ctx, caller.Tenant, name)
	if err != nil {
		return nil, err
	}
	return newQueue(stored, true)
}

// cachedQueue is readQueue unless the broker has cached some version of the queue.
func (s *Service) cachedQueue(ctx context.Context, caller *Caller, name string) (*queue, error) {
	if stored, cached := s.broker.CachedSQSQueue(caller.Tenant, name); cached {
		return newQueue(stored, false)
	}
	return s.readQueue(ctx, caller, name)
}

func newQueue(stored broker.SQSQueue, fresh bool) (*queue, error) {
	q := &queue{SQSQueue: stored, fresh: fresh}
	if stored.Settings() == "" {
		return q, nil
	}

	if err := json.Unmarshal([]byte(stored.Settings()), &q.settings); err != nil {
		return nil, fmt.Errorf("read the SQS settings of queue %q: %w", stored.Name(), err)
	}
	return q, nil
}

// withQueue runs use with the cached queue, and again with the current one while it returns broker.ErrQueueChanged.
func (s *Service) withQueue(ctx context.Context, caller *Caller, target protocol.Target, use func(*queue) error) error {
	name, err := nameOf(target)
	if err != nil {
		return err
	}

	find := s.cachedQueue
	for range maxQueueTries {
		q, err := find(ctx, caller, name)
		if err != nil {
			return err
		}

		err = use(q)
		if !errors.Is(err, broker.ErrQueueChanged) {
			return err
		}
		find = s.readQueue
	}
	return fault.Cause{Reason: fault.Contention, Detail: "the queue's configuration keeps changing"}
}
