package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver of the inbox

	"waggle/client"
	"waggle/client/inbox"
	"waggle/client/outbox"
	"waggle/client/waggletest"
	"waggle/client/worker"
	"waggle/test/clienttest"
)

func (p *program) use(ctx context.Context, feature clienttest.Feature) {
	steps := map[clienttest.Feature]func(context.Context) error{
		clienttest.KV:      p.useKV,
		clienttest.Timers:  p.useTimers,
		clienttest.Outbox:  p.useOutbox,
		clienttest.Inbox:   p.useInbox,
		clienttest.Testing: p.useTesting,
	}
	if err := steps[feature](ctx); err != nil {
		report(clienttest.Event{Kind: clienttest.Failed, Error: errorName(err)})
		return
	}
	report(clienttest.Event{Kind: clienttest.Used})
}

func (p *program) useKV(ctx context.Context) error {
	writes := []client.KVOp{
		client.KVPut(p.Queue, "a", []byte("1")),
		client.KVPut(p.Queue, "a", []byte("2")).IfAbsent(),
		client.KVIncr(p.Queue, "a", 10),
	}
	for _, write := range writes {
		if _, err := p.client.KV(ctx, write); err != nil {
			return err
		}
	}

	results, err := p.client.KV(ctx, client.KVGet(p.Queue, "a"))
	if err != nil {
		return err
	}
	value, err := strconv.Atoi(string(results[0].Value))
	report(clienttest.Event{Kind: clienttest.Received, N: value})
	return err
}

func (p *program) useTimers(ctx context.Context) error {
	operations := []client.TimerOp{
		client.TimerAfter("fires", milliseconds(100), client.Item{Queue: p.Queue, Payload: []byte(`"fires"`)}),
		client.TimerAfter("cancelled", time.Hour, client.Item{Queue: p.Queue, Payload: []byte(`"cancelled"`)}),
		client.TimerCancel(p.Queue, "cancelled"),
	}
	for _, operation := range operations {
		if _, err := p.client.Timers(ctx, operation); err != nil {
			return err
		}
	}

	schedule := client.Schedule{Name: p.Queue, Cron: "0 3 * * *", Queue: p.Queue, Payload: []byte(`"nightly"`)}
	_, err := p.client.DeclareSchedule(ctx, schedule)
	return err
}

func (p *program) useOutbox(ctx context.Context) error {
	conn, err := pgx.Connect(ctx, p.DatabaseURL)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }() // both transactions have ended

	stream := outbox.NewStream[string](p.Queue, client.WithKey("k"))
	tx, err := conn.Begin(ctx)
	if err != nil {
		return err
	}
	if err := stream.Send(ctx, tx, "rolled back"); err != nil {
		return err
	}
	if err := tx.Rollback(ctx); err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return stream.Send(ctx, tx, "committed") })
}

func (p *program) useInbox(ctx context.Context) error {
	db, err := sql.Open("pgx", p.DatabaseURL)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // the worker has ended

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	handle := func(_ context.Context, _ *sql.Tx, m inbox.Message[json.RawMessage]) error {
		report(clienttest.Event{Kind: clienttest.Received, ID: m.IdempotencyKey})
		stop()
		return nil
	}
	return inbox.Run(ctx, db, inbox.Config{Source: p.Queue}, handle)
}

func (p *program) useTesting(ctx context.Context) error {
	recorder := waggletest.NewRecorder()
	stream := client.NewStream[any](recorder.Client(), p.Queue)
	if err := stream.Send(ctx, "hello", client.WithTransactionID("one"), client.WithKey("k")); err != nil {
		return err
	}
	for _, item := range recorder.Sent(p.Queue) {
		report(clienttest.Event{Kind: clienttest.Sent, ID: item.TransactionID, Key: item.Key, Bytes: item.Payload})
	}

	for _, result := range []string{"", "fail", "retryAfter", "snooze", "deadLetter"} {
		item, err := stream.Item(ctx, clienttest.Plan{Runs: []clienttest.Run{{Result: result, DelayMs: 700}}})
		if err != nil {
			return err
		}

		outcome := waggletest.RunHandler(ctx, worker.Handle(p.follow), item, 1)
		delayMs := int(outcome.Delay.Milliseconds())
		report(clienttest.Event{Kind: clienttest.Decided, ID: string(outcome.Status), N: delayMs})
	}
	return nil
}
