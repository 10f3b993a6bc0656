package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
	"github.com/valyala/fastjson"

	"waggle/client"
)

// waggle is one broker on the same PostgreSQL, over its HTTP interface. net/http and encoding/json would cost this process more than
// the broker spends on a message; whoever has that many takes libraries like these.
type waggle struct {
	program  string
	postgres *postgres
	// ownClient has the package client of waggle do what is otherwise written by hand.
	ownClient bool
	// hashed sends message keys and lets the broker hash them onto its default of 16 partitions.
	hashed bool
	// flags are added to those of `waggle serve`.
	flags   []string
	command *exec.Cmd
	client  *fasthttp.HostClient
	topics  atomic.Int64
}

func (w *waggle) name() string {
	if w.hashed {
		return "waggle-hashed"
	}
	if w.ownClient {
		return "waggle-client"
	}
	return "waggle"
}

func (w *waggle) settings() string {
	if w.hashed {
		return "as waggle, with message keys hashed onto 16 partitions"
	}
	if w.ownClient {
		return "the same with waggle's Go client"
	}
	return fmt.Sprintf("one broker, HTTP and JSON; unordered runs use %d partitions at batch 1 and %d at batch 100, with as many concurrent consumers; ordered runs use one "+
		"per key; pops with autopilot and minPopWaitTime %d ms; cumulative ack of the last message of each partition; "+
		"deduplication on; consumed messages are deleted after a second; a custom client (fasthttp), while other systems use their official one; PostgreSQL: %s",
		w.partitions(work{batch: 1}), w.partitions(work{batch: 100}), rest.Milliseconds(), postgresSettings)
}

// partitions is how many a queue has, and so how many consumers could work at once.
func (w *waggle) partitions(task work) int {
	switch {
	case task.keys > 0:
		return task.keys
	case task.batch == 1:
		return 2 // with few messages, each further one makes flushes and claims smaller
	}
	return 16
}

func (w *waggle) consumers(task work) int {
	if w.hashed && task.keys <= 1 {
		return 0
	}
	return min(w.partitions(task), 16)
}

func (w *waggle) start(ctx context.Context, folder string) error {
	program, err := filepath.Abs(w.program)
	if err != nil {
		return err
	}
	if _, err := os.Stat(program); err != nil {
		return fmt.Errorf("%w; run `make build` first", err)
	}
	pool, err := w.postgres.database(ctx, "waggle")
	if err != nil {
		return err
	}
	pool.Close()
	port, err := freePort()
	if err != nil {
		return err
	}
	address := fmt.Sprintf("127.0.0.1:%d", port)
	w.command = exec.Command(program, "serve", "--listen", address, "--mesh", "off", "--retention-interval", "1s", "--database-url", w.postgres.url("waggle"))
	w.command.Args = append(w.command.Args, w.flags...)
	w.command.Dir = folder
	if err := w.command.Start(); err != nil {
		return err
	}
	w.client = &fasthttp.HostClient{Addr: address, MaxConns: 256}
	for range 200 {
		if status, _, err := w.client.Get(nil, "http://"+address+"/health/ready"); err == nil && status == http.StatusOK {
			return nil
		}
		sleep(ctx, 50*time.Millisecond)
	}
	w.stop()
	return errors.New("the broker did not become ready")
}

func (w *waggle) stop() {
	_ = w.command.Process.Signal(os.Interrupt)
	_ = w.command.Wait()
	w.postgres.drop("waggle")
}

func (w *waggle) pids() []int { return []int{w.command.Process.Pid, w.postgres.pid} }

func (w *waggle) topic(_ context.Context, task work) (topic, error) {
	t := &waggleTopic{waggle: w, work: task, queue: fmt.Sprintf("peers-%d", w.topics.Add(1))}
	if _, err := t.caller().post("/api/v1/configure", fmt.Appendf(nil, `{"queue":%q,"options":{"minPopWaitTime":%d,"retentionEnabled":true,"completedRetentionSeconds":1}}`,
		t.queue, rest.Milliseconds())); err != nil {
		return nil, err
	}
	// The group begins before the first message.
	if _, err := t.caller().call(t.pop(false)); err != nil || !w.ownClient {
		return t, err
	}
	own, err := client.New(client.Config{URLs: []string{"http://" + w.client.Addr}, NoDiscovery: true})
	return &waggleClientTopic{t, own}, err
}

type waggleTopic struct {
	*waggle
	work  work
	queue string
}

// caller makes one call at a time; an answer is valid until the next.
type caller struct {
	client   *fasthttp.HostClient
	request  fasthttp.Request
	response fasthttp.Response
}

func (w *waggle) caller() *caller { return &caller{client: w.client} }

func (c *caller) post(path string, body []byte) ([]byte, error) {
	c.request.Header.SetMethod(fasthttp.MethodPost)
	c.request.SetBodyRaw(body)
	return c.call(path)
}

// call sends the prepared request. It is a GET unless the caller has posted before: a caller does one or the other.
func (c *caller) call(path string) ([]byte, error) {
	c.request.SetRequestURI("http://" + c.client.Addr + path)
	if err := c.client.Do(&c.request, &c.response); err != nil {
		return nil, err
	}
	if status := c.response.StatusCode(); status/100 != 2 {
		return nil, fmt.Errorf("status %d: %.200s", status, c.response.Body())
	}
	return c.response.Body(), nil
}

func (t *waggleTopic) partition(key int) int { return key % t.partitions(t.work) }

func (t *waggleTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	var body []byte
	c := t.caller()
	route := `","partition":"`
	if t.hashed {
		route = `","key":"`
	}
	return func(_ context.Context, batch []message) error {
		body = append(body[:0], `{"items":[`...)
		for i, m := range batch {
			if i > 0 {
				body = append(body, ',')
			}
			body = append(append(body, `{"queue":"`...), t.queue...)
			body = strconv.AppendInt(append(body, route...), int64(t.partition(m.key)), 10)
			body = append(append(body, `","transactionId":"`...), m.payload[:numberText]...)
			body = append(append(body, `","payload":"`...), m.payload...)
			body = append(body, `"}`...)
		}
		body = append(body, `]}`...)
		answer, err := c.post("/api/v1/push", body)
		if err == nil && bytes.Count(answer, []byte(`"queued"`)) != len(batch) {
			err = fmt.Errorf("unexpected push response: %.200s", answer)
		}
		return err
	}, nil
}

func (t *waggleTopic) pop(wait bool) string {
	return fmt.Sprintf("/api/v1/pop/queue/%s?consumerGroup=g&subscriptionMode=all&autopilot=true&wait=%v&timeout=1000", t.queue, wait)
}

func (t *waggleTopic) consume(ctx context.Context, _ int, handle func([][]byte)) error {
	var body []byte
	var parser fastjson.Parser
	pops, acks, path := t.caller(), t.caller(), t.pop(true)
	for ctx.Err() == nil {
		text, err := pops.call(path)
		if err != nil {
			return err
		}
		if len(text) == 0 {
			continue
		}
		answer, err := parser.ParseBytes(text)
		if err != nil {
			return err
		}
		messages := answer.GetArray("messages")
		payloads := make([][]byte, len(messages))
		body = append(body[:0], `{"consumerGroup":"g","acknowledgments":[`...)
		for i, m := range messages {
			payloads[i] = m.GetStringBytes("data")
			// Messages of a partition stand together and in order.
			partition := m.GetStringBytes("partitionId")
			if i+1 < len(messages) && bytes.Equal(partition, messages[i+1].GetStringBytes("partitionId")) {
				continue
			}
			if body[len(body)-1] == '}' {
				body = append(body, ',')
			}
			body = append(append(body, `{"transactionId":"`...), m.GetStringBytes("transactionId")...)
			body = append(append(body, `","partitionId":"`...), partition...)
			body = append(append(body, `","leaseId":"`...), answer.GetStringBytes("leaseId")...)
			body = append(body, `","status":"completed"}`...)
		}
		handle(payloads)
		result, err := acks.post("/api/v1/ack/batch", append(body, `]}`...))
		if err != nil {
			return err
		}
		if bytes.Contains(result, []byte(`"success":false`)) {
			return fmt.Errorf("unexpected ack response: %.300s", result)
		}
	}
	return nil
}

func (t *waggleTopic) close() {}
