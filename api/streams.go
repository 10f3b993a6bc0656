package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

const (
	maxStateKeys = 10_000
	maxStateOps  = 100_000
	maxStateKey  = 1024
)

// streamHandlers serves the queries, state and cycles of streams.
type streamHandlers struct {
	plane  DataPlane
	broker *broker.Broker
}

// readBodyObject reads a body that is an object, or answers 400. The fields are good until the body is released.
func readBodyObject(x *web.Exchange) (*web.Body, object) {
	b := x.ReadBody()
	if b == nil {
		return nil, nil
	}
	fields, err := bodyObject(b.Data)
	if err != nil {
		b.Release()
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return nil, nil
	}
	return b, fields
}

// needText is a text that must be there and not be empty.
func (o object) needText(name string) (string, error) {
	text, err := o.text(name, false)
	if err != nil {
		return "", err
	}
	if text == nil || *text == "" {
		return "", fmt.Errorf("%s is required", name)
	}
	return *text, nil
}

// registerStream is POST /streams/v1/queries.
func (s *streamHandlers) registerStream(x *web.Exchange) {
	b, fields := readBodyObject(x)
	if b == nil {
		return
	}
	defer b.Release()
	q, reset, err := readStreamQuery(fields)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	if !x.May(grant.ToConsume(q.SourceQueue, grant.EveryGroup)) {
		return
	}
	q.Tenant = x.Tenant
	r, err := s.broker.RegisterStream(x.Context(), q, reset)
	switch {
	case errors.Is(err, broker.ErrLimit):
		x.Answer(http.StatusForbidden, func(dst []byte) []byte {
			dst = append(dst, `{"success":false,"denied":true,"error":`...)
			return append(jsonwire.AppendString(dst, err.Error()), '}')
		})
		return
	case err != nil:
		x.FailBroker("register failed", err)
		return
	}
	status := http.StatusOK
	if r.Conflict {
		status = http.StatusConflict
	}
	x.Answer(status, func(dst []byte) []byte {
		dst = appendFlag(dst, `{"success":`, !r.Conflict)
		if r.Conflict {
			const mismatch = "config_hash mismatch: query %q is registered with a different configuration"
			dst = appendField(dst, `,"error":`, fmt.Sprintf(mismatch, q.Name))
		}
		dst = appendID(dst, `,"query_id":`, r.ID)
		dst = appendField(dst, `,"name":`, q.Name)
		dst = appendField(dst, `,"config_hash":`, r.ConfigHash)
		if !r.Conflict {
			dst = appendFlag(dst, `,"fresh":`, r.Fresh)
			dst = appendFlag(dst, `,"reset":`, r.Reset)
		}
		return append(dst, '}')
	})
}

func readStreamQuery(fields object) (q broker.StreamQuery, reset bool, err error) {
	for _, field := range []struct {
		name string
		to   *string
	}{{"name", &q.Name}, {"source_queue", &q.SourceQueue}, {"config_hash", &q.ConfigHash}} {
		if *field.to, err = fields.needText(field.name); err != nil {
			return q, false, err
		}
		if err := checkName(field.name, *field.to); err != nil {
			return q, false, err
		}
	}
	if q.SinkQueue, err = fields.text("sink_queue", false); err != nil {
		return q, false, err
	}
	if err := checkOptional("sink_queue", q.SinkQueue); err != nil {
		return q, false, err
	}
	reset, err = fields.flag("reset", false)
	return q, reset, err
}

// readState is POST /streams/v1/state/get.
func (s *streamHandlers) readState(x *web.Exchange) {
	b, fields := readBodyObject(x)
	if b == nil {
		return
	}
	request, err := readStateRequest(fields)
	b.Release()
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	request.Tenant = x.Tenant
	rows, err := s.broker.StreamState(x.Context(), request)
	switch {
	case errors.Is(err, broker.ErrNotFound):
		x.Fail(http.StatusNotFound, "not found", "")
	case errors.Is(err, broker.ErrStateTooLarge):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		x.FailBroker("state not read", err)
	default:
		x.Answer(http.StatusOK, func(dst []byte) []byte {
			dst = appendObjects(dst, `{"success":true,"rows":`, len(rows), func(dst []byte, i int) []byte {
				row := &rows[i]
				dst = appendField(dst, `"key":`, row.Key)
				dst = append(dst, `,"value":`...)
				dst = append(dst, row.Value...)
				return appendTime(dst, `,"updated_at":`, &row.UpdatedAt)
			})
			return append(dst, '}')
		})
	}
}

func readStateRequest(fields object) (r broker.StateRequest, err error) {
	if r.QueryID, err = fields.needText("query_id"); err != nil {
		return r, err
	}
	if r.PartitionID, err = fields.needText("partition_id"); err != nil {
		return r, err
	}
	if r.Keys, err = fields.texts("keys"); err != nil {
		return r, err
	}
	if len(r.Keys) > maxStateKeys {
		return r, tooMany("keys", maxStateKeys)
	}
	prefix, err := fields.text("key_prefix", false)
	if err != nil {
		return r, err
	}
	if prefix != nil {
		r.Prefix = *prefix
	}
	if raw := string(fields["ripe_at_or_before"]); raw != "" && raw != "null" {
		ripe, err := strconv.ParseFloat(raw, 64)
		if err != nil || math.IsInf(ripe, 0) {
			return r, errors.New("ripe_at_or_before must be a number")
		}
		r.RipeUpTo = &ripe
	}
	return r, nil
}

// cycle is POST /streams/v1/cycle. A cycle that was rolled back is an answer of status 200 like one that was committed.
func (s *streamHandlers) cycle(x *web.Exchange) {
	b, fields := readBodyObject(x)
	if b == nil {
		return
	}
	// Payloads and values are cut from the body, so it is kept until they are stored.
	defer b.Release()
	c, err := readCycle(x, fields)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	if !mayPush(x, c.Pushes) {
		return
	}
	c.Tenant, c.ProducerSub = x.Tenant, x.ProducerSub
	answer, err := s.plane.Cycle(x.Context(), c)
	var rollback *broker.Rollback
	switch {
	case errors.Is(err, broker.ErrNotFound):
		x.Fail(http.StatusNotFound, "not found", "")
	case errors.As(err, &rollback):
		x.Logger().Debug("cycle rolled back", zap.String("request_id", x.RequestID()), zap.Error(err))
		x.Answer(http.StatusOK, func(dst []byte) []byte {
			dst = appendCycleHead(dst, false, &c)
			dst = append(dst, `,"error":`...)
			return append(web.AppendCause(jsonwire.AppendString(dst, rollback.Text), rollback.Cause), '}')
		})
	case err != nil:
		x.FailBroker("cycle failed", err)
	default:
		x.Answer(http.StatusOK, func(dst []byte) []byte { return appendCycleAnswer(dst, &c, &answer) })
	}
}

func appendCycleHead(dst []byte, success bool, c *broker.Cycle) []byte {
	dst = appendFlag(dst, `{"success":`, success)
	dst = appendField(dst, `,"query_id":`, c.QueryID)
	return appendField(dst, `,"partition_id":`, c.PartitionID)
}

func appendCycleAnswer(dst []byte, c *broker.Cycle, answer *broker.CycleAnswer) []byte {
	dst = appendCycleHead(dst, true, c)
	dst = appendField(dst, `,"queueName":`, answer.Queue)
	dst = appendCount(dst, `,"state_ops_applied":`, int64(len(c.State)))
	dst = append(dst, `,"push_results":[`...)
	for i, p := range answer.Pushed {
		dst = appendSeparator(dst, i)
		dst = appendField(dst, `{"queue":`, p.Queue)
		dst = appendField(dst, `,"partition":`, p.Partition)
		if p.Base < 0 {
			dst = append(dst, `,"status":"duplicate","baseOffset":null}`...)
			continue
		}
		dst = append(appendCount(dst, `,"status":"queued","baseOffset":`, p.Base), '}')
	}
	dst = append(dst, `],"ack_result":`...)
	if c.Ack == nil {
		return append(dst, `null}`...)
	}
	dst = appendCount(dst, `{"success":true,"count":`, answer.Count)
	return append(appendFlag(dst, `,"lease_released":`, answer.LeaseReleased), `,"dlq":false}}`...)
}

func readCycle(x *web.Exchange, fields object) (c broker.Cycle, err error) {
	if err := cycleFields.check(fields); err != nil {
		return c, err
	}
	if c.QueryID, err = fields.needText("query_id"); err != nil {
		return c, err
	}
	if c.PartitionID, err = fields.needText("partition_id"); err != nil {
		return c, err
	}
	group, err := fields.text("consumer_group", false)
	if err != nil {
		return c, err
	}
	if c.Group = broker.QueueMode; group != nil && *group != "" {
		if len(*group) > maxName {
			return c, fmt.Errorf("consumer_group is longer than %d bytes", maxName)
		}
		c.Group = groupName(*group)
	}
	if c.Release, err = fields.flag("release_lease", true); err != nil {
		return c, err
	}
	err = fields.each("state_ops", maxStateOps, func(op object) error {
		read, err := readStateOp(op)
		c.State = append(c.State, read)
		return err
	})
	if err != nil {
		return c, err
	}
	err = fields.each("push_items", maxOperations, func(item object) error {
		if err := cycleItemFields.check(item); err != nil {
			return err
		}
		if queue := string(item["queue"]); queue == "" || queue == "null" || queue == `""` {
			return x.Refusal(&web.IgnoredError{Problem: "queue is missing", Remedy: "set it, or leave the item out"})
		}
		if err := x.Refusal(ignoredData(item)); err != nil {
			return err
		}
		read, err := readBundleItem(item)
		if err == nil {
			c.Pushes = append(c.Pushes, *read)
		}
		return err
	})
	if err != nil {
		return c, err
	}
	c.Ack, err = readCycleAck(x, fields["ack"])
	if err != nil || c.Ack == nil {
		return c, err
	}

	c.Ack.OnlyCounted = isAbsent(fields["release_lease"]) && !x.StrictQueen()
	if !c.Ack.OK && len(c.State)+len(c.Pushes) > 0 {
		return c, x.Refusal(&web.IgnoredError{
			Problem: "ack.status delivers the batch again, which would repeat state_ops and push_items",
			Remedy:  "leave them out, or complete the batch",
		})
	}
	return c, nil
}

// each reads an array of objects; null and absent are the empty one.
func (o object) each(name string, limit int, read func(object) error) error {
	raw := o[name]
	if raw == nil || string(raw) == "null" {
		return nil
	}
	items, ok := arrayOf(raw, limit)
	if !ok {
		return fmt.Errorf("%s must be an array", name)
	}
	if len(items) > limit {
		return tooMany(name, limit)
	}
	for i, item := range items {
		fields, ok := objectOf(item)
		if !ok {
			return fmt.Errorf("%s[%d] must be an object", name, i)
		}
		if err := read(fields); err != nil {
			return fmt.Errorf("%s[%d].%w", name, i, err)
		}
	}
	return nil
}

func readStateOp(fields object) (op broker.StateOp, err error) {
	if err := stateOpFields.check(fields); err != nil {
		return op, err
	}
	kind, err := fields.text("type", true)
	if err != nil {
		return op, err
	}
	key, err := fields.text("key", true)
	if err != nil {
		return op, err
	}
	if op.Key = *key; len(op.Key) > maxStateKey {
		return op, fmt.Errorf("key is longer than %d bytes", maxStateKey)
	}
	switch *kind {
	case "upsert":
		if op.Value = fields["value"]; op.Value == nil {
			return op, errors.New("value is required")
		}
		return op, nil
	case "delete":
		return op, nil
	}
	return op, fmt.Errorf("type is %q, it must be upsert or delete", *kind)
}

func readCycleAck(x *web.Exchange, raw json.RawMessage) (*broker.CycleAck, error) {
	if raw == nil || string(raw) == "null" {
		return nil, nil
	}
	fields, ok := objectOf(raw)
	if !ok {
		return nil, errors.New("ack must be an object or null")
	}
	if err := cycleAckFields.check(fields); err != nil {
		return nil, fmt.Errorf("ack.%w", err)
	}
	ack := &broker.CycleAck{OK: true}
	lease, err := fields.text("leaseId", false)
	if err != nil {
		return nil, fmt.Errorf("ack.%w", err)
	}
	if lease != nil {
		ack.Lease = *lease
	}
	status, err := fields.text("status", false)
	if err != nil {
		return nil, fmt.Errorf("ack.%w", err)
	}
	if status != nil {
		outcome, ignored := ackStatus(*status)
		if err := x.Refusal(ignored); err != nil {
			return nil, fmt.Errorf("ack.%w", err)
		}
		ack.OK = outcome == broker.AckCompleted
	}
	if id, err := fields.text("transactionId", false); err != nil {
		return nil, fmt.Errorf("ack.%w", err)
	} else if id != nil {
		ack.TransactionID = *id
	}
	if ack.Count, err = fields.number("count", 0, 0, math.MaxInt32); err != nil {
		return nil, fmt.Errorf("ack.%w", err)
	}
	return ack, nil
}
