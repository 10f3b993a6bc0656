package host

import (
	"context"
	"errors"
	"net/http"
	"time"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/connector/inbound"
	"waggle/feature/connector/webhook"
	tables "waggle/internal/storage/usertable/store"
)

// batchMessages ends a transaction, as batchBytes does.
const batchMessages = 1000

// keeper stores or spools the arrivals of one request. None of them is skipped.
type keeper func(context.Context, *source, []arrival) (inbound.Counts, error)

// BodyLimit returns the size limit of a request to an HTTP source, or the refusal for an unknown one.
func (h *Host) BodyLimit(name string) (int64, error) {
	s, err := h.httpSource(name)
	if err != nil {
		return 0, err
	}
	return s.config.BodyLimit(), nil
}

// Accept serves a request to an HTTP source without a spool.
func (h *Host) Accept(ctx context.Context, request inbound.Request) (inbound.Reply, error) {
	return h.serve(ctx, request, func(ctx context.Context, s *source, arrivals []arrival) (inbound.Counts, error) {
		return s.storeRequest(ctx, arrivals)
	})
}

// Receive is Accept in the form of api.Connectors. It reports whether the request had a new message.
func (h *Host) Receive(ctx context.Context, name string, header http.Header, body []byte) (bool, error) {
	reply, err := h.Accept(ctx, inbound.Request{Source: name, Header: header, Body: body})
	return reply.Status == inbound.Stored, err
}

func (h *Host) httpSource(name string) (*source, error) {
	s := h.source(name)
	if s == nil || s.config.Type != "http" {
		return nil, feature.Refuse(http.StatusNotFound, "source_not_found", "there is no such HTTP source")
	}
	return s, nil
}

func (h *Host) serve(ctx context.Context, request inbound.Request, keep keeper) (inbound.Reply, error) {
	s, err := h.httpSource(request.Source)
	if err != nil {
		return inbound.Reply{}, err
	}
	if err := s.admit(request); err != nil {
		return inbound.Reply{}, err
	}
	if text, ok := webhook.Challenge(s.config.Auth, request.Header, request.Body); ok {
		return inbound.Reply{Plain: true, Text: text}, nil
	}

	// A sender that hangs up may never send the message again.
	ctx = context.WithoutCancel(ctx)
	arrivals, err := s.convertRequest(ctx, request)
	if err != nil {
		return inbound.Reply{}, s.refusalFor(err)
	}

	var counts inbound.Counts
	wanted := withoutSkipped(arrivals)
	if len(wanted) > 0 {
		counts, err = s.keepInTurn(ctx, request.Lease, wanted, keep)
	}
	if err != nil {
		return inbound.Reply{}, s.refusalFor(err)
	}

	counts.Filtered = len(arrivals) - len(wanted)
	s.reportFiltered(counts.Filtered)
	return s.reply(request, counts), nil
}

// keepInTurn calls keep once the memory for the copies of the arrivals is available.
func (s *source) keepInTurn(
	ctx context.Context, lease *inbound.Lease, arrivals []arrival, keep keeper,
) (inbound.Counts, error) {
	size := 0
	for _, r := range arrivals {
		size += r.size()
	}

	done, err := lease.AwaitStoring(size)
	if err != nil {
		return inbound.Counts{}, err
	}
	defer done()
	return keep(ctx, s, arrivals)
}

// admit authenticates a request by its bytes as sent. Only then does it count toward the rate limit, so that others
// cannot use up the sender's allowance.
func (s *source) admit(request inbound.Request) error {
	if s.config.Auth != nil && !webhook.Verify(s.config.Auth, request.Header, request.Body) {
		const detail = "the credentials or the signature are missing or invalid"
		return feature.Refuse(http.StatusUnauthorized, "unauthorized", detail)
	}

	if wait := s.config.RateLimit.Take(time.Now()); wait > 0 {
		return &inbound.RateLimited{Wait: wait}
	}
	return nil
}

func (s *source) reply(request inbound.Request, counts inbound.Counts) inbound.Reply {
	reply := inbound.Reply{Status: counts.Status()}
	if s.config.SplitPath != nil {
		reply.Counts = &counts
	}

	// Slack expects status 200 for a command or an interaction, and shows any body to its user.
	isSlack := s.config.Auth != nil && s.config.Auth.Type == "slack"
	reply.Plain = isSlack && inbound.IsForm(request.Header.Get(contentTypeHeader), request.Body)
	return reply
}

// refusalFor records why a request was not stored, and returns what its sender is told.
func (s *source) refusalFor(err error) error {
	if refusal, refused := errors.AsType[*feature.Error](err); refused {
		return refusal
	}
	if errors.Is(err, tables.ErrRejected) {
		return badMessage(err.Error())
	}

	s.report(0, err)
	detail := "the message may not have been stored; send it again"
	if cause := broker.CauseOf(err); cause.Reason == fault.QueueFull { // senders must not learn its name
		detail = "the queue is full (queue_full); send the message again later"
	} else if cause.Reason == fault.MigrationRequired {
		detail = "the message was not stored: " + cause.Detail
	}
	return feature.Refuse(http.StatusServiceUnavailable, "source_unavailable", "%s", detail)
}

// storeRequest commits the arrivals of a request. If an inbox cannot hold the only one, the sender is told so.
func (s *source) storeRequest(ctx context.Context, arrivals []arrival) (inbound.Counts, error) {
	return s.storeInOrder(ctx, arrivals, len(arrivals) > 1)
}

// storeInOrder commits messages and dead letters, and counts them in the status. After an error, some may be stored.
// With keepRefused, a message that an inbox cannot hold becomes a dead row. Otherwise it is an error.
func (s *source) storeInOrder(
	ctx context.Context, arrivals []arrival, keepRefused bool,
) (counts inbound.Counts, err error) {
	var rejected []arrival
	for len(arrivals) > 0 {
		if arrivals[0].Error != "" {
			rejected, arrivals = append(rejected, arrivals[0]), arrivals[1:]
			continue
		}

		batch := s.nextBatch(arrivals)
		arrivals = arrivals[len(batch):]
		stored, err := s.commit(ctx, batch)
		if keepRefused && errors.Is(err, tables.ErrRejected) {
			refused := batch[0]
			refused.Error = err.Error()
			rejected = append(rejected, refused)
			continue
		}
		if err != nil {
			return counts, err
		}

		s.reportStored(stored, len(batch)-stored)
		counts.Stored += stored
		counts.Duplicates += len(batch) - stored
	}

	// Dead letters come last, so that the status still shows their cause afterwards.
	for _, r := range rejected {
		if err := s.reject(ctx, r, r.origin); err != nil {
			return counts, err
		}
		counts.Rejected++
	}
	return counts, nil
}

// nextBatch returns the first messages, which share a transaction. An inbox takes one at a time.
func (s *source) nextBatch(arrivals []arrival) []arrival {
	if s.inbox != nil {
		return arrivals[:1]
	}

	size := 0
	for i, r := range arrivals {
		if r.Error != "" || i == batchMessages || size >= batchBytes {
			return arrivals[:i]
		}
		size += r.size()
	}
	return arrivals
}

// commit stores what nextBatch has returned, and returns the number of new messages.
func (s *source) commit(ctx context.Context, batch []arrival) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if s.inbox == nil {
		return s.enqueue(ctx, batch)
	}

	stored, err := s.store(ctx, batch[0])
	if !stored {
		return 0, err
	}
	return 1, err
}

func withoutSkipped(arrivals []arrival) []arrival {
	var wanted []arrival
	for _, r := range arrivals {
		if !r.skipped {
			wanted = append(wanted, r)
		}
	}
	return wanted
}

// reportStored records a successful write.
func (s *source) reportStored(stored, duplicates int) {
	s.report(stored, nil)
	s.reportDuplicates(duplicates)
}

// reportFiltered counts messages that were dropped on purpose.
func (s *source) reportFiltered(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Filtered += int64(n)
}
