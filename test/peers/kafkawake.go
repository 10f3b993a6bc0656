package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The rhythm of the wake scenario in bench/wake.go.
const (
	wakeInterval = 25 * time.Millisecond
	wakeJitter   = 15 * time.Millisecond
)

// wakeRound is the latencies of one round, in milliseconds.
type wakeRound struct {
	WakeP50  float64 `json:"wakeP50Millis"`
	WakeP99  float64 `json:"wakeP99Millis"`
	KafkaP50 float64 `json:"kafkaP50Millis"`
	KafkaP99 float64 `json:"kafkaP99Millis"`
}

// wakeCluster is a running `waggle dev --kafka`.
type wakeCluster struct {
	command *exec.Cmd
	file    string
	Brokers []struct {
		Kafka string `json:"kafka"`
	} `json:"brokers"`
}

// runKafkaWake alternates the wake scenario of `waggle bench` with its Kafka counterpart, on one idle cluster.
func runKafkaWake(ctx context.Context, o options) error {
	folder, err := os.MkdirTemp("", "waggle-peers-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	cluster, err := startWakeCluster(ctx, o.waggle, folder)
	if err != nil {
		return err
	}
	defer cluster.stop()

	var rounds []wakeRound
	for round := range o.rounds {
		wake, err := cluster.measureHTTP(ctx, o)
		if err != nil {
			return fmt.Errorf("wake: %w", err)
		}
		kafka, err := cluster.measureKafka(ctx, fmt.Sprint("wake-", round), o.side)
		if err != nil {
			return fmt.Errorf("kafka wake: %w", err)
		}
		rounds = append(rounds, wakeRound{wake.p50, wake.p99, kafka.p50, kafka.p99})
	}

	if o.json {
		return json.NewEncoder(os.Stdout).Encode(rounds)
	}
	fmt.Println("| Round | wake, p50 / p99 | Kafka, p50 / p99 | Ratio of p50 | Ratio of p99 |\n|---|---|---|---|---|")
	for i, r := range rounds {
		fmt.Printf("| %d | %.2f / %.2f ms | %.2f / %.2f ms | %.2f | %.2f |\n",
			i+1, r.WakeP50, r.WakeP99, r.KafkaP50, r.KafkaP99, r.KafkaP50/r.WakeP50, r.KafkaP99/r.WakeP99)
	}
	return nil
}

func startWakeCluster(ctx context.Context, program, folder string) (*wakeCluster, error) {
	// As root, PostgreSQL runs as another user, who must be able to enter the folder.
	if err := os.Chmod(folder, 0o755); err != nil {
		return nil, err
	}
	c := &wakeCluster{file: filepath.Join(folder, "cluster.json")}
	c.command = exec.Command(program, "dev", "--kafka", "--port", "0", "--data", folder)
	c.command.Stderr = os.Stderr
	if err := c.command.Start(); err != nil {
		return nil, fmt.Errorf("%w; run `make build` first", err)
	}

	for deadline := time.Now().Add(patience); time.Now().Before(deadline) && ctx.Err() == nil; {
		content, err := os.ReadFile(c.file)
		if err == nil && json.Unmarshal(content, c) == nil && len(c.Brokers) >= 2 {
			return c, nil
		}
		sleep(ctx, 100*time.Millisecond)
	}
	c.stop()
	return nil, errors.New("the cluster did not become ready")
}

func (c *wakeCluster) stop() {
	_ = c.command.Process.Signal(os.Interrupt)
	_ = c.command.Wait()
}

func (c *wakeCluster) measureHTTP(ctx context.Context, o options) (percentiles, error) {
	command := exec.CommandContext(ctx, o.waggle, "bench", "budget", "--rows", "wake", "--rounds", "1",
		"--side", o.side.String(), "--cluster", c.file, "--output", "json")
	command.Stderr = os.Stderr
	output, err := command.Output()
	if err != nil {
		return percentiles{}, err
	}

	var report struct {
		Rows []struct {
			P50 float64 `json:"p50Millis"`
			P99 float64 `json:"p99Millis"`
		} `json:"rows"`
	}
	if err := json.Unmarshal(output, &report); err != nil {
		return percentiles{}, err
	}
	if len(report.Rows) != 1 {
		return percentiles{}, fmt.Errorf("the report has %d rows", len(report.Rows))
	}
	return percentiles{report.Rows[0].P50, report.Rows[0].P99}, nil
}

// pinnedClient sends every request to one broker, whichever leader Metadata names. Any waggle broker answers it.
func pinnedClient(address string, options ...kgo.Opt) (*kgo.Client, error) {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.Dialer(dial))...)
}

// measureKafka produces on the first broker while a consumer waits on the second. Latency runs from the planned time.
func (c *wakeCluster) measureKafka(ctx context.Context, topic string, side time.Duration) (percentiles, error) {
	ctx, cancel := context.WithTimeout(ctx, warmUp+side+patience)
	defer cancel()

	writer, err := pinnedClient(c.Brokers[0].Kafka, kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return percentiles{}, err
	}
	defer writer.Close()

	random := rand.New(rand.NewPCG(1, 1))
	produce := func(number int, planned time.Time) error {
		value := newPayload(random, stamp{number: int64(number), published: planned})
		return writer.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr()
	}
	if err := produce(0, time.Now()); err != nil { // creates the topic
		return percentiles{}, err
	}

	start := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(1)}}
	reader, err := pinnedClient(c.Brokers[1].Kafka, kgo.ConsumePartitions(start))
	if err != nil {
		return percentiles{}, err
	}
	defer reader.Close()

	var plan []time.Time
	begin := time.Now().Add(warmUp)
	for at := time.Now(); at.Before(begin.Add(side)); at = at.Add(wakeInterval + rand.N(wakeJitter)) {
		plan = append(plan, at)
	}

	produced := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < len(plan) && err == nil; i++ {
			sleep(ctx, time.Until(plan[i]))
			err = produce(i, plan[i])
		}
		produced <- err
	}()
	latencies, err := awaitPlanned(ctx, reader, plan, begin)
	return percentilesOf(latencies), errors.Join(<-produced, err)
}

// awaitPlanned requires every planned record once and in order, and returns the latencies of those from begin on.
func awaitPlanned(ctx context.Context, reader *kgo.Client, plan []time.Time, begin time.Time) ([]time.Duration, error) {
	var latencies []time.Duration
	for next := 0; next < len(plan); {
		fetches := reader.PollFetches(ctx)
		arrived := time.Now()
		if err := fetches.Err(); err != nil {
			return nil, err
		}

		for record := range fetches.RecordsAll() {
			s, err := readStamp(record.Value)
			if err != nil || s.number != int64(next) {
				return nil, fmt.Errorf("offset %d does not hold record %d", record.Offset, next)
			}
			if !plan[next].Before(begin) {
				latencies = append(latencies, arrived.Sub(plan[next]))
			}
			next++
		}
	}
	return latencies, nil
}
