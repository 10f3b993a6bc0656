package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// rabbit is a quorum queue of RabbitMQ, which flushes what it confirms.
type rabbit struct {
	command *exec.Cmd
	url     string
	epmd    string
	topics  atomic.Int64
}

// rabbitFlags keep Erlang's schedulers from spinning when they have nothing to do, as RabbitMQ's guide to runtime tuning has it for
// machines whose processors are shared.
const rabbitFlags = "+sbwt none +sbwtdcpu none +sbwtdio none"

func (r *rabbit) name() string { return "rabbitmq-quorum" }
func (r *rabbit) settings() string {
	return fmt.Sprintf("a quorum queue per consumer; publisher confirms awaited once per batch; prefetch %d, one ack per %d messages or %d ms; "+
		"Erlang with %s", 2*fetch, fetch, rest.Milliseconds(), rabbitFlags)
}

func (r *rabbit) start(ctx context.Context, folder string) error {
	program, err := findRabbit()
	if err != nil {
		return err
	}
	ports := make([]int, 3)
	for i := range ports {
		if ports[i], err = freePort(); err != nil {
			return err
		}
	}
	data := filepath.Join(folder, fmt.Sprintf("rabbit%d", ports[0]))
	if err := os.Mkdir(data, 0o700); err != nil {
		return err
	}
	arguments := []string{program}
	if _, err := user.Lookup("rabbitmq"); err == nil && os.Geteuid() == 0 {
		// As Debian runs it: under an account of its own, which has to own its folder.
		if output, err := exec.CommandContext(ctx, "chown", "rabbitmq:rabbitmq", data).CombinedOutput(); err != nil {
			return fmt.Errorf("chown: %w: %s", err, output)
		}
		arguments = []string{"setpriv", "--reuid=rabbitmq", "--regid=rabbitmq", "--clear-groups", program}
	}
	log, err := os.Create(filepath.Join(folder, "rabbit-output"))
	if err != nil {
		return err
	}
	defer log.Close()
	r.epmd = fmt.Sprintf("ERL_EPMD_PORT=%d", ports[2])
	r.command = exec.Command(arguments[0], arguments[1:]...)
	r.command.Dir = data
	r.command.Stdout, r.command.Stderr = log, log
	r.command.Env = append(
		os.Environ(), "HOME="+data, r.epmd, fmt.Sprintf("RABBITMQ_NODENAME=peers%d@localhost", ports[0]),
		fmt.Sprintf("RABBITMQ_NODE_PORT=%d", ports[0]), fmt.Sprintf("RABBITMQ_DIST_PORT=%d", ports[1]), "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
		"RABBITMQ_MNESIA_BASE="+data, "RABBITMQ_LOG_BASE="+data, "RABBITMQ_ENABLED_PLUGINS_FILE="+filepath.Join(data, "plugins"),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+rabbitFlags,
		"RUNNING_UNDER_SYSTEMD=true", // the script becomes the server instead of waiting for it, so that signals reach it
	)
	if err := r.command.Start(); err != nil {
		return err
	}
	r.url = fmt.Sprintf("amqp://guest:guest@127.0.0.1:%d/", ports[0])
	for range 120 {
		var conn *amqp.Connection
		if conn, err = amqp.Dial(r.url); err == nil {
			return conn.Close()
		}
		sleep(ctx, 500*time.Millisecond)
	}
	r.stop()
	text, _ := os.ReadFile(log.Name())
	return fmt.Errorf("%w: %s", err, text)
}

func (r *rabbit) stop() {
	_ = r.command.Process.Signal(syscall.SIGTERM)
	done := make(chan struct{})
	go func() { _ = r.command.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(15 * time.Second):
		_ = r.command.Process.Kill()
		<-done
	}
	// Erlang's port mapper stays behind, as a daemon that waits for other nodes.
	mapper := exec.Command("epmd", "-kill")
	mapper.Env = append(os.Environ(), r.epmd)
	_ = mapper.Run()
}

// findRabbit returns the server's own script, where a package puts a wrapper before it that changes the account and does not pass signals on.
func findRabbit() (string, error) {
	program, err := find("rabbitmq-server")
	if err != nil {
		return "", err
	}
	if program, err = filepath.EvalSymlinks(program); err != nil {
		return "", err
	}
	if filepath.Base(program) == "rabbitmq-script-wrapper" {
		program = filepath.Join(filepath.Dir(program), "rabbitmq-server")
	}
	return program, nil
}

func (r *rabbit) pids() []int { return []int{r.command.Process.Pid} }

func (r *rabbit) consumers(w work) int {
	if w.keys == 0 {
		return 4
	}
	return w.queues()
}

func (r *rabbit) topic(_ context.Context, w work) (topic, error) {
	t := &rabbitTopic{name: fmt.Sprintf("q%d", r.topics.Add(1)), queues: r.consumers(w)}
	var err error
	if t.publishing, err = amqp.Dial(r.url); err != nil {
		return nil, err
	}
	if t.consuming, err = amqp.Dial(r.url); err != nil {
		return nil, err
	}
	channel, err := t.publishing.Channel()
	if err != nil {
		return nil, err
	}
	defer channel.Close()
	for i := range t.queues {
		if _, err := channel.QueueDeclare(t.queue(i), true, false, false, false, amqp.Table{"x-queue-type": "quorum"}); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// rabbitTopic has a channel for each goroutine, on one connection for publishing and one for consuming.
type rabbitTopic struct {
	publishing, consuming *amqp.Connection
	name                  string
	queues                int
}

// queue is that of a key, or of a consumer.
func (t *rabbitTopic) queue(n int) string { return fmt.Sprintf("%s-%d", t.name, n%t.queues) }

func (t *rabbitTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	channel, err := t.publishing.Channel()
	if err != nil {
		return nil, err
	}
	if err := channel.Confirm(false); err != nil {
		return nil, err
	}
	return func(ctx context.Context, batch []message) error {
		confirms := make([]*amqp.DeferredConfirmation, len(batch))
		for i, m := range batch {
			var err error
			confirms[i], err = channel.PublishWithDeferredConfirmWithContext(ctx, "", t.queue(m.key), false, false,
				amqp.Publishing{DeliveryMode: amqp.Persistent, Body: m.payload})
			if err != nil {
				return err
			}
		}
		for _, c := range confirms {
			if ok, err := c.WaitContext(ctx); err != nil || !ok {
				return fmt.Errorf("not confirmed: %v", err)
			}
		}
		return nil
	}, nil
}

func (t *rabbitTopic) consume(ctx context.Context, worker int, handle func([][]byte)) error {
	channel, err := t.consuming.Channel()
	if err != nil {
		return err
	}
	defer channel.Close()
	if err := channel.Qos(2*fetch, 0, false); err != nil {
		return err
	}
	deliveries, err := channel.Consume(t.queue(worker), "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for {
		var last amqp.Delivery
		var payloads [][]byte
		var enough <-chan time.Time
		for more := true; more && len(payloads) < fetch; {
			select {
			case <-ctx.Done():
				return nil
			case <-enough:
				more = false
			case d, open := <-deliveries:
				if !open {
					return fmt.Errorf("the channel was closed")
				}
				if len(payloads) == 0 {
					enough = time.After(rest)
				}
				last, payloads = d, append(payloads, d.Body)
			}
		}
		handle(payloads)
		if err := last.Ack(true); err != nil {
			return err
		}
	}
}

func (t *rabbitTopic) close() {
	_ = t.publishing.Close()
	_ = t.consuming.Close()
}
