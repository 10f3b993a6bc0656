package api

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
)

// ack is POST /api/v1/ack: one acknowledgement, which also names the group.
func (s *consumerHandlers) ack(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	defer b.Release()

	d := ackDecoder{x: x}
	d.scanner.Reset(b.Data)
	item, group := d.ack(&broker.AckItem{})
	if d.irregular && !x.CheckBody(b.Data) {
		return
	}
	if err := d.scanner.End(); err != nil {
		x.Fail(http.StatusBadRequest, badBody(err).Error(), "")
		return
	}

	items := []broker.AckItem{item}
	if s.admitAcks(x, items) {
		s.acknowledge(x, group, items)
	}
}

// ackBatch is POST /api/v1/ack/batch: the group stands at the top level only.
func (s *consumerHandlers) ackBatch(x *web.Exchange) {
	batch, ok := readAckBatch(x)
	switch {
	case !ok, !s.admitAcks(x, batch.items):
	case batch.pop != nil:
		s.ackAndPop(x, &batch)
	default:
		s.acknowledge(x, batch.group, batch.items)
	}
}

// ackBatch is the body of a batch of acks. It shares no memory with the request.
type ackBatch struct {
	group string
	items []broker.AckItem
	// pop holds the parameters of the pop that follows the acks, and is nil without one.
	pop query
}

// readAckBatch responds and returns false if the body is invalid. It releases the body, which a long poll must not
// hold.
func readAckBatch(x *web.Exchange) (ackBatch, bool) {
	b := x.ReadBody()
	if b == nil {
		return ackBatch{}, false
	}
	defer b.Release()

	d := ackDecoder{x: x}
	batch, err := d.batch(b.Data)
	if d.irregular && !x.CheckBody(b.Data) {
		return batch, false
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
	}
	return batch, err == nil
}

// readAckOffset returns nil for an offset that is absent or null.
func readAckOffset(raw []byte) (*int64, error) {
	if isAbsent(raw) {
		return nil, nil
	}

	offset, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil || offset < 0 {
		return nil, errors.New("offset must be an integer of 0 or more")
	}
	return &offset, nil
}

// readRetryLimit returns nil for a limit that is absent or null.
func readRetryLimit(raw []byte) (*int, error) {
	if isAbsent(raw) {
		return nil, nil
	}

	limit, err := strconv.ParseUint(string(raw), 10, 31)
	if err != nil {
		return nil, errors.New("retryLimit must be an integer from 0 to 2147483647")
	}
	return new(int(limit)), nil
}

// scanRepeated is scanText for a value that is likely to equal the previous one.
func scanRepeated(scanner *jsonwire.Scanner, previous string) string {
	if scanner.Null() {
		return ""
	}

	text, _ := scanner.String()
	if string(text) == previous {
		return previous
	}
	return string(text)
}

// scanText reads a string or a null, which counts as absent.
func scanText(scanner *jsonwire.Scanner) string {
	if scanner.Null() {
		return ""
	}
	text, _ := scanner.String()
	return string(text)
}

func (s *consumerHandlers) acknowledge(x *web.Exchange, group string, items []broker.AckItem) {
	results := s.applyAcks(x, group, items)
	if acksLackGrant(x, results) {
		return
	}
	warnOfDroppedResults(x, items, results)
	x.Answer(http.StatusOK, func(dst []byte) []byte { return s.appendAckResults(dst, items, results) })
}

func (s *consumerHandlers) applyAcks(x *web.Exchange, group string, items []broker.AckItem) []broker.AckResult {
	if len(items) == 0 {
		return nil
	}

	// An empty group is queue mode, on pops too: the contract leaves the choice open, and no client sends one.
	group = cmp.Or(group, broker.QueueMode)
	return s.plane.Ack(x.Context(), x.Tenant, groupName(group), items)
}

func (s *consumerHandlers) appendAckResults(dst []byte, items []broker.AckItem, results []broker.AckResult) []byte {
	dst = append(dst, '[')
	for i := range results {
		dst = appendSeparator(dst, i)
		dst = s.appendAckResult(dst, i, items[i].TransactionID, &results[i])
	}
	return append(dst, ']')
}

func (s *consumerHandlers) appendAckResult(
	dst []byte, index int, transactionID string, result *broker.AckResult,
) []byte {
	dst = appendCount(dst, `{"index":`, int64(index))
	dst = appendField(dst, `,"transactionId":`, transactionID)
	dst = appendFlag(dst, `,"success":`, result.Success)
	dst = appendOptional(dst, `,"error":`, result.Error)
	dst = appendFlag(dst, `,"leaseReleased":`, result.LeaseReleased)
	dst = appendFlag(dst, `,"dlq":`, result.DLQ)
	dst = appendFlag(dst, `,"noop":`, result.Noop)
	if result.Conflated && s.strictQueen {
		dst = appendCount(dst, `,"conflated":`, result.Skipped)
	} else if result.Conflated {
		dst = append(dst, `,"conflated":true`...)
	}
	return append(web.AppendCause(dst, result.Cause), '}')
}
