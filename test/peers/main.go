package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options are those of the command line.
type options struct {
	waggle    string
	only      string
	rounds    int
	batch     int
	side      time.Duration
	json      bool
	kafkaWake bool
	jobs      jobOptions
	ordinary  ordinaryOptions
	snapshot  snapshotOptions
	steps     stepOptions
	tasks     taskOptions
}

func main() {
	var o options
	flag.StringVar(&o.waggle, "waggle", "../../bin/waggle", "path to the waggle binary")
	flag.StringVar(&o.only, "systems", "", "comma-separated systems to run (default: all available on this machine)")
	flag.IntVar(&o.rounds, "rounds", 3, "number of rounds; each figure is the median")
	flag.DurationVar(&o.side, "side", 4*time.Second, "duration of each measurement")
	flag.IntVar(&o.batch, "batch", 0, "run only the cases with this batch size, 1 or 100 (default: both)")
	flag.BoolVar(&o.json, "json", false, "write JSON")
	flag.BoolVar(&o.kafkaWake, "kafka-wake", false, "compare the idle latency of Kafka clients with the wake scenario")
	o.jobs.register(flag.CommandLine)
	o.ordinary.register(flag.CommandLine)
	o.snapshot.register(flag.CommandLine)
	o.steps.register(flag.CommandLine)
	o.tasks.register(flag.CommandLine)
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if o.jobs.scenarios != "" {
		return runJobs(ctx, o)
	}
	if o.ordinary.scenarios != "" {
		return runOrdinary(ctx, o)
	}
	if o.snapshot.scenarios != "" {
		return runSnapshot(ctx, o)
	}
	if o.steps.enabled {
		return runSteps(ctx, o)
	}
	if o.tasks.scenarios != "" {
		return runTasks(ctx, o)
	}
	if o.kafkaWake {
		return runKafkaWake(ctx, o)
	}

	server, err := startPostgres(ctx)
	if err != nil {
		return err
	}
	defer server.stop()
	all := []system{
		&waggleSDK{waggle: waggle{program: o.waggle, postgres: server}}, &waggleSDK{waggle: waggle{postgres: server}, embedded: true},
		&waggle{program: o.waggle, postgres: server}, &waggle{program: o.waggle, postgres: server, ownClient: true},
		&waggle{program: o.waggle, postgres: server, hashed: true},
		&waggleKafka{waggle: waggle{program: o.waggle, postgres: server}}, &fakeKafka{},
		&river{postgres: server}, &skipLocked{postgres: server}, &skipLocked{postgres: server, lease: true},
		&nats{syncAlways: true}, &nats{}, &rabbit{}, &redisStreams{},
	}
	if o.only != "" {
		names := strings.Split(o.only, ",")
		for _, name := range names {
			if !slices.ContainsFunc(all, func(s system) bool { return s.name() == name }) {
				return fmt.Errorf("unknown system %q", name)
			}
		}
		all = slices.DeleteFunc(all, func(s system) bool { return !slices.Contains(names, s.name()) })
	}
	// Rounds go through all systems in turn: a machine that slows down slows all of them down.
	var results []result
	for range o.rounds {
		for _, s := range slices.Clone(all) {
			err := measureSystem(ctx, s, server.folder, o, &results)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				fmt.Fprintf(os.Stderr, "LEFT OUT: %s: %v\n", s.name(), err)
				all = slices.DeleteFunc(all, func(other system) bool { return other == s })
			}
		}
	}
	compare(results)
	if o.json {
		return printJSON(results)
	}
	writeTable(os.Stdout, results)
	return nil
}

// cases are what the systems do: batches of one and of a hundred, in any order, in the order of a thousand keys and of one.
var cases = []work{
	{batch: 1}, {batch: 100}, {batch: 1, keys: 1000}, {batch: 100, keys: 1000}, {batch: 1, keys: 1}, {batch: 100, keys: 1},
}

// measureSystem starts the system, has it do each of the cases once, and adds what it did to the results.
func measureSystem(ctx context.Context, s system, folder string, o options, results *[]result) error {
	if err := s.start(ctx, folder); err != nil {
		return err
	}
	defer s.stop()
	fmt.Fprintln(os.Stderr, s.name())
	for _, w := range cases {
		if s.consumers(w) == 0 || o.batch != 0 && w.batch != o.batch {
			continue
		}
		one, err := measure(ctx, s, w, o.side)
		if err != nil {
			return fmt.Errorf("batch %d, %d keys: %w", w.batch, w.keys, err)
		}
		fmt.Fprintf(os.Stderr, "  batch %3d, %4d keys: %s\n", w.batch, w.keys, one)
		i := slices.IndexFunc(*results, func(r result) bool { return r.System == s.name() && r.Batch == w.batch && r.Keys == w.keys })
		if i < 0 {
			i = len(*results)
			*results = append(*results, result{System: s.name(), Settings: s.settings(), Batch: w.batch, Keys: w.keys, Consumers: s.consumers(w)})
		}
		(*results)[i].add(one)
	}
	return nil
}

func printJSON(results any) error {
	encoder := json.NewEncoder(os.Stdout)
	encoder.SetIndent("", "  ")
	return encoder.Encode(results)
}
