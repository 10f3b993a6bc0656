package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/ephemeral"
	"waggle/internal/lib/retry"
)

const (
	maxEphemeralWait = 5 * time.Minute
	// ephemeralRecheck is how often a long poll looks for changes of membership.
	ephemeralRecheck = 2 * time.Second
)

var ownerRetry = retry.Policy{Initial: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// elements reads an array of objects.
func (e *ephemeralRequest) elements(field string, read func(*fieldReader)) {
	list, ok := arrayOf(e.fields.object[field], maxEphemeralBatch)
	if !ok || len(list) > maxEphemeralBatch {
		e.fields.note(fmt.Errorf("%s must be an array of at most %d objects", field, maxEphemeralBatch))
	}
	for i := 0; i < len(list) && e.fields.err == nil; i++ {
		var element fieldReader
		element.object, _ = objectOf(list[i])
		if read(&element); element.err != nil {
			e.fields.note(fmt.Errorf("%s[%d]: %w", field, i, element.err))
		}
	}
}

func (e *ephemeralRequest) push() error {
	e.fields.note(ephemeralPushFields.check(e.fields.object))

	var payloads [][]byte
	e.elements("messages", func(m *fieldReader) {
		if !isAbsent(m.object["payloadBase64"]) || !isAbsent(m.object["wire"]) {
			m.note(errors.New("ephemeral queues hold only JSON: use a durable queue for payloadBase64 and wire"))
		}
		m.note(ephemeralMessageFields.check(m.object))
		if payloads = append(payloads, m.object["payload"]); m.object["payload"] == nil {
			m.note(errors.New("payload is required"))
		}
	})
	partition := cmp.Or(e.parameter("partition"), broker.DefaultPartition)
	if err := e.invalid(); err != nil {
		return err
	}
	if err := e.pushToOwner(partition, payloads); err != nil {
		return err
	}
	return e.respond(http.StatusCreated, map[string]int{"pushed": len(payloads)})
}

// pushToOwner retries a push that a peer has refused, because brokers notice a change of membership at different times.
func (e *ephemeralRequest) pushToOwner(partition string, payloads [][]byte) error {
	began, backoff := time.Now(), ownerRetry.Start()
	for {
		owner := e.service.Cluster.Members().Owner(e.name, partition)
		if owner.Self {
			return e.service.Push(e.name, partition, payloads)
		}
		if e.forwarded {
			return errOwnerMoved
		}

		err := e.forward(e.ctx, owner, serveLocally, "", e.body, &struct{}{})
		refusal, refused := errors.AsType[*feature.Error](err)
		if !refused || refusal.Code != errOwnerMoved.Code || time.Since(began) > ephemeralForwardTimeout {
			return err
		}
		if retry.Sleep(e.ctx, backoff.Next()) != nil {
			return err
		}
	}
}

func (e *ephemeralRequest) pop() error {
	r := ephemeral.Pop{
		Name: e.name, Partition: e.parameter("partition"), Group: cmp.Or(e.parameter("group"), broker.QueueMode),
		Batch: min(max(e.query.number("batch", 1), 1), maxEphemeralBatch), AutoAck: e.query.flag("autoAck"),
	}
	millis := e.query.number("timeout", int(e.handlers.popTimeout.Milliseconds()))
	deadline := time.Now()
	if e.query.flag("wait") {
		deadline = deadline.Add(time.Duration(min(max(int64(millis), 0), maxEphemeralWait.Milliseconds())) * time.Millisecond)
	}
	var messages []ephemeral.Message
	err := e.invalid()
	if err == nil && e.R.Header.Get(ForwardedHeader) == awaitOnly {
		e.await(r, time.Now().Add(2*ephemeralRecheck))
	} else if err == nil && e.R.Header.Get(ForwardedHeader) == joinOnly {
		e.service.Join(r, false)
	} else if err == nil {
		e.announce(r)
		messages, err = e.poll(r, deadline)
	}
	if len(messages) > 0 {
		e.MustRespond()
	} else if err != nil {
		return err
	}
	return e.OK(func(dst []byte) []byte {
		return append(appendObjects(appendField(dst, `{"queue":`, r.Queue), `,"messages":`, len(messages), func(dst []byte, i int) []byte {
			m := &messages[i]
			dst = appendCount(appendField(appendField(dst, `"id":`, m.ID), `,"partition":`, m.Partition), `,"attempts":`, int64(m.Attempts))
			return append(append(dst, `,"payload":`...), m.Payload...)
		}), '}')
	})
}

// joinOnly marks a forwarded pop that only registers its group.
const joinOnly = "join"

// announce registers a group on all brokers, because a pop stops asking them once its batch is full.
func (e *ephemeralRequest) announce(r ephemeral.Pop) {
	if e.forwarded || r.Partition != "" || !e.service.Join(r, true) {
		return
	}
	ctx, cancel := context.WithTimeout(e.ctx, time.Second)
	defer cancel()
	var joining sync.WaitGroup
	for _, m := range e.holders(r) {
		if !m.Self {
			joining.Go(func() { _ = e.forward(ctx, m, joinOnly, popQuery(r), nil, &struct{}{}) }) // the next announcement retries
		}
	}
	joining.Wait()
}

func (e *ephemeralRequest) poll(r ephemeral.Pop, deadline time.Time) (messages []ephemeral.Message, err error) {
	for ready := !e.service.Windowed(r.Name); !e.ClientGone(); {
		left := time.Until(deadline)
		if last := left <= 0 || e.Draining(); ready || last {
			messages, err = e.take(r)
			peerIsGone := errors.Is(err, errForwardFailed) || errors.Is(err, errPeerRefused)
			if len(messages) > 0 || last || err != nil && !peerIsGone {
				break
			}
		}
		ready = e.await(r, time.Now().Add(min(left, ephemeralRecheck)))
	}
	return messages, err
}

// holders returns the brokers that may have messages for a pop, in random order.
func (e *ephemeralRequest) holders(r ephemeral.Pop) ephemeral.Members {
	members := slices.Clone(e.service.Cluster.Members())
	switch {
	case e.forwarded:
		return ephemeral.Members{{Self: true}}
	case r.Partition != "":
		return ephemeral.Members{members.Owner(r.Name, r.Partition)}
	}
	rand.Shuffle(len(members), func(i, k int) { members[i], members[k] = members[k], members[i] })
	return members
}

func popQuery(r ephemeral.Pop) string {
	return url.Values{
		"queue": {r.Queue}, "partition": {r.Partition}, "group": {r.Group}, "batch": {strconv.Itoa(r.Batch)}, "autoAck": {strconv.FormatBool(r.AutoAck)},
	}.Encode()
}

// take pops from one broker after another. It can return both messages and an error.
func (e *ephemeralRequest) take(r ephemeral.Pop) (messages []ephemeral.Message, failure error) {
	for _, m := range e.holders(r) {
		var got struct{ Messages []ephemeral.Message }
		var err error
		if m.Self {
			got.Messages, err = e.service.Pop(r)
		} else {
			// A cancellation would lose the messages that the peer has already taken.
			err = e.forward(context.WithoutCancel(e.ctx), m, serveLocally, popQuery(r), nil, &got)
		}
		messages, failure = append(messages, got.Messages...), cmp.Or(failure, unlessStarting(err))
		r.Batch -= len(got.Messages)
		if r.Batch <= 0 || e.ClientGone() {
			break
		}
	}
	return messages, failure
}

// await reports whether any holder became ready before the deadline.
func (e *ephemeralRequest) await(r ephemeral.Pop, deadline time.Time) bool {
	ctx, ready := context.WithDeadline(e.ctx, deadline)
	defer ready()
	var waiting sync.WaitGroup
	for _, m := range e.holders(r) {
		waiting.Go(func() {
			if m.Self {
				e.service.Await(ctx, r)
			} else if e.forward(ctx, m, awaitOnly, popQuery(r), nil, &struct{}{}) != nil {
				<-ctx.Done()
			}
			ready()
		})
	}
	waiting.Wait()
	return errors.Is(ctx.Err(), context.Canceled)
}

type ephemeralAck struct {
	ID      string `json:"id"`
	Status  string `json:"status,omitempty"`
	Outcome string `json:"outcome,omitempty"`
}

func (e *ephemeralRequest) ack() error {
	acks, group := []*ephemeralAck{}, cmp.Or(e.parameter("group"), broker.QueueMode)
	e.elements("acks", func(r *fieldReader) {
		ack := &ephemeralAck{ID: r.name("id"), Status: keyword(r.text("status", "completed")), Outcome: "unknown"}
		if acks = append(acks, ack); !slices.Contains([]string{"completed", "failed", "retry"}, ack.Status) {
			r.note(errors.New("status must be completed, failed or retry"))
		}
	})
	if err := e.invalid(); err != nil {
		return err
	}
	members, remote := e.service.Cluster.Members(), map[ephemeral.Member][]*ephemeralAck{}
	for _, ack := range acks {
		id, valid := ephemeral.ParseID(ack.ID)
		if owner := members.Owner(e.name, id.Partition); valid && (owner.Self || e.forwarded) {
			ack.Outcome = e.service.Ack(e.name, group, id, ack.Status == "completed")
		} else if valid {
			remote[owner] = append(remote[owner], ack)
		}
	}
	for owner, acks := range remote {
		if err := e.forwardAcks(owner, group, acks); err != nil {
			return err
		}
	}
	for _, ack := range acks {
		ack.Status = ""
	}
	return e.respond(http.StatusOK, map[string][]*ephemeralAck{"results": acks})
}

func (e *ephemeralRequest) forwardAcks(owner ephemeral.Member, group string, acks []*ephemeralAck) error {
	list, _ := json.Marshal(acks) // only strings
	body := fmt.Appendf(appendField(appendField(nil, `{"queue":`, e.name.Queue), `,"group":`, group), `,"acks":%s}`, list)
	var got struct{ Results []ephemeralAck }
	err := e.forward(e.ctx, owner, serveLocally, "", body, &got)
	if errors.Is(err, errPeerStarting) {
		for _, ack := range acks {
			ack.Outcome = "stale"
		}
		return nil
	}
	for i := range min(len(acks), len(got.Results)) {
		acks[i].Outcome = got.Results[i].Outcome
	}
	return err
}
