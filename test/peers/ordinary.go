package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/test/peers/internal/distance"
)

// ordinaryOptions are the flags of the ordinary load: quiet queues, several brokers and a database across a network.
type ordinaryOptions struct {
	scenarios string
	delay     time.Duration
	duration  time.Duration
	quiet     time.Duration
}

func (o *ordinaryOptions) register(flags *flag.FlagSet) {
	flags.StringVar(&o.scenarios, "ordinary", "",
		"run ordinary load on waggle and river instead of the message workloads; "+ordinarySyntax)
	flags.DurationVar(&o.delay, "delay", time.Millisecond, "with -ordinary: delay to PostgreSQL in each direction")
	flags.DurationVar(&o.duration, "duration", 10*time.Second, "with -ordinary or -snapshot: length of a measurement")
	flags.DurationVar(&o.quiet, "quiet", 2*time.Minute, "with -ordinary: time without jobs before a burst")
}

const ordinarySyntax = "use all, or a list of idle, calm, calm-one, cold, cold-busy, customers, burst, queues, " +
	"trickle and fleet"

// ordinaryScenario is a load.
type ordinaryScenario struct {
	name   string
	queues int
	// workers is the number on each queue. Each has ordinaryHandlers handlers.
	workers int
	// handler is how long a job takes.
	handler time.Duration
	// rate is the number of jobs per second in all. If it is 0, the workers get a backlog.
	rate int
	// burst measures one second of jobs after a quiet time, without a warm-up.
	burst bool
	// cold measures the first jobs of the queues. Nothing has been sent before.
	cold bool
	// newPartitions sends every tenth job to a partition of its own.
	newPartitions bool
}

const ordinaryHandlers = 8

var ordinaryScenarios = []ordinaryScenario{
	{name: "idle", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 1},
	{name: "calm", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 50},
	{name: "calm-one", queues: 1, workers: 3, handler: 10 * time.Millisecond, rate: 50},
	{name: "cold", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 50, cold: true},
	{name: "cold-busy", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 200, cold: true},
	{name: "customers", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 50, newPartitions: true},
	{name: "burst", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 200, burst: true},
	{name: "queues", queues: 50, workers: 3, handler: 10 * time.Millisecond, rate: 200},
	{name: "trickle", queues: 1, workers: 3, handler: 10 * time.Millisecond, rate: 200},
	{name: "fleet", queues: 1, workers: 12, handler: 20 * time.Millisecond},
}

const (
	threeBrokers = "waggle-3"
	oneBroker    = "waggle-1"

	ordinaryRiverCooldown    = 5 * time.Millisecond
	ordinaryRiverConnections = 24
)

var ordinarySystems = []string{threeBrokers, oneBroker, jobsOnRiver}

// ordinaryCase is a scenario on one system.
type ordinaryCase struct {
	scenario ordinaryScenario
	system   string
	// samples has one entry per round.
	samples []ordinarySample
}

// runOrdinary measures the selected scenarios and prints the results.
func runOrdinary(ctx context.Context, o options) error {
	cases, err := selectOrdinaryCases(o)
	if err != nil {
		return err
	}
	if err := measureOrdinaryCases(ctx, o, cases); err != nil {
		return err
	}

	results := summarizeOrdinary(cases)
	if o.json {
		return printJSON(results)
	}
	_, err = fmt.Print(ordinaryTable(results))
	return err
}

func selectOrdinaryCases(o options) ([]*ordinaryCase, error) {
	if o.rounds < 1 || o.ordinary.duration < 100*time.Millisecond || o.ordinary.delay < 0 {
		return nil, errors.New("-rounds must be at least 1, -duration at least 100ms, and -delay not negative")
	}

	systems := ordinarySystems
	if o.only != "" {
		systems = strings.Split(o.only, ",")
	}
	for _, system := range systems {
		if !slices.Contains(ordinarySystems, system) {
			return nil, fmt.Errorf("unknown system %q; ordinary load runs on %v", system, ordinarySystems)
		}
	}

	scenarios, err := parseOrdinaryScenarios(o.ordinary.scenarios)
	if err != nil {
		return nil, err
	}
	var cases []*ordinaryCase
	for _, scenario := range scenarios {
		for _, system := range systems {
			cases = append(cases, &ordinaryCase{scenario: scenario, system: system})
		}
	}
	return cases, nil
}

func parseOrdinaryScenarios(list string) ([]ordinaryScenario, error) {
	if list == "all" {
		return ordinaryScenarios, nil
	}

	var scenarios []ordinaryScenario
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(ordinaryScenarios, func(s ordinaryScenario) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown scenario %q; %s", name, ordinarySyntax)
		}
		scenarios = append(scenarios, ordinaryScenarios[i])
	}
	return scenarios, nil
}

// measureOrdinaryCases runs all cases in each round, on one PostgreSQL server behind one proxy.
func measureOrdinaryCases(ctx context.Context, o options, cases []*ordinaryCase) error {
	server, err := startPostgres(ctx)
	if err != nil {
		return err
	}
	defer server.stop()

	proxy, err := distance.Start(fmt.Sprintf("127.0.0.1:%d", server.port), o.ordinary.delay)
	if err != nil {
		return err
	}
	defer proxy.Close()

	for round := 1; round <= o.rounds; round++ {
		for _, c := range cases {
			sample, err := c.measure(ctx, o, server, proxy)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", c.scenario.name, c.system, err)
			}
			fmt.Fprintf(os.Stderr, "round %d, %-9s %-8s %v\n", round, c.scenario.name, c.system, sample)
			c.samples = append(c.samples, sample)
		}
	}
	return nil
}

func (c *ordinaryCase) measure(
	ctx context.Context, o options, server *postgres, proxy *distance.Proxy,
) (ordinarySample, error) {
	direct, err := server.database(ctx, jobDatabase)
	if err != nil {
		return ordinarySample{}, err
	}
	defer server.drop(jobDatabase)
	direct.Close()

	url := fmt.Sprintf("postgres://postgres@%s/%s?sslmode=disable", proxy.Address(), jobDatabase)
	layout := jobLayout{queues: c.scenario.queues, workers: c.scenario.workers}
	run := ordinaryRun{scenario: c.scenario, duration: o.ordinary.duration, quiet: o.ordinary.quiet, proxy: proxy}
	if o.jobs.profiles != "" {
		name := fmt.Sprintf("%s-%s-%d", c.scenario.name, c.system, len(c.samples)+1)
		run.profile = filepath.Join(o.jobs.profiles, name)
	}
	run.jobs = jobRun{postgres: server}
	run.jobs.options = jobOptions{handlers: c.scenario.workers * ordinaryHandlers, keys: ordinaryKeys}

	if c.system == jobsOnRiver {
		pool, err := pgxpool.New(ctx, fmt.Sprintf("%s&pool_max_conns=%d", url, ordinaryRiverConnections))
		if err != nil {
			return ordinarySample{}, err
		}
		defer pool.Close()

		run.jobs.queue, err = startRiverJobs(ctx, pool, layout, riverPace{cooldown: ordinaryRiverCooldown})
		if err != nil {
			return ordinarySample{}, fmt.Errorf("start: %w", err)
		}
	} else {
		setup := waggleSetup{jobLayout: layout, brokers: 1, clients: clusterBrokers, keyed: true}
		setup.ownPartitionsFrom = ordinaryKeys
		if c.system == threeBrokers {
			setup.brokers = clusterBrokers
		}

		run.jobs.scenario.variant = variantKeys
		run.jobs.queue, err = startWaggleJobs(ctx, o.waggle, url, setup)
		if err != nil {
			return ordinarySample{}, fmt.Errorf("start: %w", err)
		}
	}
	defer run.jobs.queue.stop()

	return run.measure(ctx)
}
