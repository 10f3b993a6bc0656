package javatest_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

var (
	benchServers    = flag.String("servers", "waggle,kafka,kafka-flush", "the servers to measure")
	benchCases      = flag.String("cases", "produce,consume,transactions", "the cases to measure; produce always runs")
	benchRecords    = flag.Int("records", 200_000, "measured records per run, after a quarter as many for warm-up")
	benchRecordSize = flag.Int("record-size", 1000, "bytes per record")
	benchRounds     = flag.Int("rounds", 3, "runs of each case, of which the median is reported")
	benchProducer   = flag.String("producer", "", "more producer settings, such as batch.size=262144,linger.ms=10")
	benchBaseline   = flag.String("baseline", "", "another waggle binary, which is measured without transactions")
)

// BenchmarkPerfTools runs Kafka's performance tools against one node of each server. The servers take turns in each
// round, so that a change in the machine's speed affects them all.
func BenchmarkPerfTools(b *testing.B) {
	javatest.Require(b)
	cases := strings.Split(*benchCases, ",")
	require.Subset(b, perfCases, cases, "-cases")
	require.Positive(b, *benchRounds, "-rounds")
	require.GreaterOrEqual(b, *benchRecords, 1000, "-records")

	var servers []*perfServer
	for name := range strings.SplitSeq(*benchServers, ",") {
		servers = append(servers, startPerfServer(b, name))
	}
	if *benchBaseline != "" {
		servers = append(servers, startPerfServer(b, "baseline"))
	}

	for round := range *benchRounds {
		topic := fmt.Sprintf("round-%d", round)
		for _, server := range servers {
			server.record(b, "produce", server.produce(b, "ProducerPerformance", topic))
			if slices.Contains(cases, "consume") {
				server.record(b, "consume", server.consume(b, topic))
			}
			if slices.Contains(cases, "transactions") && server.name != "baseline" {
				server.record(b, "transactions", server.transact(b, topic+"-transactions"))
			}
		}
	}
	printPerfTable(b, servers)
}

var perfCases = []string{"produce", "consume", "transactions"}

// perfServer is a server under measurement.
type perfServer struct {
	javatest.Endpoint
	name string
	// database is nil for Apache Kafka.
	database *pgtest.Database
	// rates has each case's records per second, in ascending order.
	rates map[string][]float64
}

func startPerfServer(b *testing.B, name string) *perfServer {
	server := &perfServer{name: name, rates: map[string][]float64{}}
	switch name {
	case "waggle":
		server.startWaggle(b, testkit.Program(b))
	case "baseline":
		server.startWaggle(b, *benchBaseline)
	case "kafka":
		server.Endpoint = javatest.StartOptimizedApache(b).Endpoint
	case "kafka-flush":
		server.Endpoint = javatest.StartOptimizedApache(b, "log.flush.interval.messages=1").Endpoint
	default:
		b.Fatalf("unknown server %q: use waggle, kafka or kafka-flush", name)
	}
	return server
}

// startWaggle lets the program create the schema, because a baseline may not know this build's.
func (s *perfServer) startWaggle(b *testing.B, program string) {
	postgres := pgtest.NewServer(b, map[string]string{
		"fsync": "on", "synchronous_commit": "on", "full_page_writes": "on",
		"shared_buffers": "256MB", "max_wal_size": "4GB",
	})
	s.database = pgtest.New(b, pgtest.On(postgres), pgtest.Empty())
	for _, step := range []string{"up", "finalize"} {
		environ := []string{"WAGGLE_DATABASE_URL=" + s.database.URL}
		migration := testkit.StartProgram(b, program, environ, nil, "migrate", step)
		require.Zero(b, migration.ExitCode(b, testkit.Timeout), "migrate %s: %s", step, migration.Log)
	}

	broker := testkit.NewMember(b, s.name, s.database.URL)
	broker.Build = program
	broker.EnableKafka(b)
	broker.Launch(b)
	broker.AwaitListening(b)
	s.Addresses = []string{broker.KafkaAddress()}
}

func warmUpRecords() int { return *benchRecords / 4 }

var steadyRate = regexp.MustCompile(`steady state records sent, ([\d.]+) records/sec`)

// produce fills a new topic and returns the rate after the warm-up.
func (s *perfServer) produce(b *testing.B, class, topic string, more ...string) float64 {
	s.CreateTopic(b, topic, 16)
	settings := append([]string{"acks=all"}, strings.Split(*benchProducer, ",")...)
	output := s.runTool(b, class, topic, append(more,
		"--warmup-records", strconv.Itoa(warmUpRecords()), "--record-size", strconv.Itoa(*benchRecordSize),
		"--throughput", "-1", "--command-config", javatest.Properties(b, settings...))...)

	// The tool succeeds even if sends have failed.
	require.Regexp(b, fmt.Sprintf("(?m)^%d records sent", warmUpRecords()+*benchRecords), output)
	match := steadyRate.FindStringSubmatch(output)
	require.NotNil(b, match, output)
	rate, err := strconv.ParseFloat(match[1], 64)
	require.NoError(b, err)
	return rate
}

func (s *perfServer) transact(b *testing.B, topic string) float64 {
	return s.produce(b, "TransactionPerformance", topic, "--transaction-duration-ms", "3600000")
}

// consume reads a whole topic and returns the rate after the group's rebalance.
func (s *perfServer) consume(b *testing.B, topic string) float64 {
	const recordsColumn, fetchRateColumn = 4, 9
	output := s.runTool(b, "ConsumerPerformance", topic, "--group", topic, "--hide-header")
	columns := strings.Split(strings.TrimSpace(output), ", ")
	require.Len(b, columns, fetchRateColumn+1)
	require.Equal(b, strconv.Itoa(warmUpRecords()+*benchRecords), columns[recordsColumn])

	rate, err := strconv.ParseFloat(columns[fetchRateColumn], 64)
	require.NoError(b, err)
	return rate
}

func (s *perfServer) runTool(b *testing.B, class, topic string, more ...string) string {
	tool := javatest.Program{Module: javatest.KafkaModule, Class: "org.apache.kafka.tools." + class, Optimized: true}
	records := strconv.Itoa(warmUpRecords() + *benchRecords)
	return tool.Run(b, append(more, "--bootstrap-server", s.Bootstrap(), "--topic", topic, "--num-records", records)...)
}

// record keeps a run's rate, and flushes the run's dirty pages so that the next one does not pay for them.
func (s *perfServer) record(b *testing.B, name string, rate float64) {
	fmt.Printf("%s, %s: %.0f records/s\n", s.name, name, rate)
	s.rates[name] = append(s.rates[name], rate)
	slices.Sort(s.rates[name])

	if s.database != nil {
		s.database.Administer(b, "checkpoint")
	}
	syscall.Sync()
}

func (s *perfServer) median(name string) float64 {
	rates := s.rates[name]
	return (rates[(len(rates)-1)/2] + rates[len(rates)/2]) / 2
}

// printPerfTable compares each median with that of the first server, and with the same server's plain produce.
func printPerfTable(b *testing.B, servers []*perfServer) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(table, "\ncase\tserver\trecords/s\trange\t%s / server\tcase / produce\n", servers[0].name)
	for _, name := range perfCases {
		for _, server := range servers {
			rates := server.rates[name]
			if len(rates) == 0 {
				continue
			}

			median := server.median(name)
			_, _ = fmt.Fprintf(table, "%s\t%s\t%.0f\t%.0f-%.0f\t%.2f\t%.2f\n", name, server.name, median,
				slices.Min(rates), slices.Max(rates), servers[0].median(name)/median, median/server.median("produce"))
		}
	}
	require.NoError(b, table.Flush())
}
