package suites

import (
	"fmt"
	"strings"
	"time"
)

const (
	postgres      = "deploy/dev/ensure-postgres.sh"
	pgbouncer     = "deploy/dev/ensure-pgbouncer.sh"
	seaweedFS     = "deploy/dev/ensure-seaweedfs.sh"
	build         = "make build"
	clientTools   = "make client-tools"
	withBrokers   = "deploy/test/with-brokers.sh "
	needsCompiler = `command -v "$($GO env CC)" >/dev/null || { echo 'install gcc or clang' >&2; exit 1; }`
)

// ReleaseCheck names the suites of `make release-check`.
var ReleaseCheck = []string{"api", "upgrade", "failover", "restore", "explore"}

// All returns the suites, sorted by name.
func All(o Options) []Suite {
	return []Suite{{
		Name:    "api",
		Summary: "Released names, commands, flags, variables and routes still exist",
		Usual:   2 * time.Minute,
		Steps:   []Step{{Command: "make check-api"}},
	}, {
		Name:    "client-guards",
		Summary: "The suite guards for TypeScript and Python. ONLY=python",
		Setup:   []string{build, postgres, clientTools},
		Steps: []Step{{
			Packages:  []string{"./test/repotest/guards"},
			Variables: []string{"WAGGLE_TEST_GUARDS=1"},
			Flags:     []string{"-timeout=90m", "-run=^TestEveryClientChangeIsCaught$/" + o.Only},
			Wrapper:   withBrokers,
			Verbose:   true,
		}},
	}, {
		Name:    "clients",
		Summary: "The TypeScript and Python clients, their packages, and workers in all three languages",
		Usual:   12 * time.Minute,
		Setup:   []string{build, postgres, clientTools},
		Steps: []Step{
			{Command: "cd clients/typescript && ../../deploy/test/with-brokers.sh npm test --silent"},
			{Command: "cd clients/python && ../../deploy/test/with-brokers.sh ../../bin/clients/current/bin/pytest -q"},
			{Command: withBrokers + "deploy/test/install-clients.sh"},
			{Command: "make bench-clients ARGS=-quick"},
			{
				Packages:  []string{"./test/clienttest"},
				Variables: []string{"WAGGLE_TEST_CLIENTS=1"},
				Flags:     []string{"-timeout=15m"},
			},
		},
	}, {
		Name:    "connectors",
		Summary: "The connectors with RabbitMQ, SeaweedFS and webhook libraries",
		Setup:   []string{postgres, "deploy/dev/ensure-rabbitmq.sh", seaweedFS, "deploy/dev/ensure-webhook-signers.sh"},
		Steps: []Step{{
			Packages:  []string{"./feature/connector/..."},
			Variables: []string{"WAGGLE_TEST_CONNECTORS=1", "WAGGLE_TEST_LONG=1"},
			Flags:     []string{"-timeout=20m", named("TestReal.*", "Test.*APeerRestart", "TestRabbitMQ.*")},
			Verbose:   true,
		}},
	}, {
		Name:    "deploy",
		Summary: "The image and the Compose files under load. Needs Docker or root. SKIP_CONTAINERS=1",
		Usual:   8 * time.Minute,
		Setup:   []string{build},
		Steps:   []Step{{Command: "deploy/test/deploy.sh"}},
	}, {
		Name:     "explore",
		Summary:  "Generated work, administration and faults. MINUTES=20 SEED=1 ONLY=flow PLAN=FILE PROGRAM=PATH",
		Usual:    21 * time.Minute,
		Setup:    []string{postgres},
		Programs: pgbouncer,
		// Without a list of packages, the go command passes the progress on at once.
		Steps: []Step{{Command: `$GO test -C test/explorer -vet=off -timeout=0 -run='^TestExplore$' ` +
			`-minutes="${MINUTES:-20}" -seed="${SEED:-0}" ` +
			`-only="${ONLY:-}" -plan="${PLAN:-}" -program="${PROGRAM:-}"`}},
	}, {
		Name:    "failover",
		Summary: "Audited load while a cut-off synchronous standby is promoted, and under Patroni",
		Usual:   7 * time.Minute,
		Setup:   []string{postgres, "deploy/patroni/ensure.sh"},
		Steps: []Step{{
			Packages:  []string{"./node"},
			Variables: []string{"WAGGLE_TEST_FAILOVER=1"},
			Flags:     []string{"-timeout=30m", named("TestACutOffStandbyIsPromoted", "TestPatroniFailover")},
			Verbose:   true,
		}},
	}, {
		Name:    "frameworks",
		Summary: "The TypeScript and Python clients in web servers, bundlers and ORMs",
		Setup:   []string{build, postgres, clientTools},
		Steps: []Step{
			{Command: withBrokers + "deploy/test/typescript-frameworks.sh"},
			{Command: withBrokers + "deploy/test/python-frameworks.sh"},
		},
	}, {
		Name:    "growth",
		Summary: "Database pages at two sizes, and under a held snapshot. ONLY=Snapshot",
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages:  []string{"./test/growthtest"},
			Variables: []string{"WAGGLE_TEST_GROWTH=1"},
			Flags:     []string{"-timeout=30m", "-parallel=3", "-run=" + o.Only},
			InMemory:  true,
			Verbose:   true,
		}},
	}, {
		Name:    "guards",
		Summary: "A test fails for each guard that is removed. ONLY=kv",
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages:  []string{"./test/repotest/guards"},
			Variables: []string{"WAGGLE_TEST_GUARDS=1"},
			Flags:     []string{"-timeout=4h", "-run=^TestEveryChangeIsCaught$/" + o.Only},
			Verbose:   true,
		}},
	}, {
		Name:    "helm",
		Summary: "The chart in a local cluster: an upgrade and a rollback under load. Needs root on Debian",
		Usual:   8 * time.Minute,
		Setup:   []string{build},
		Steps:   []Step{{Command: "deploy/test/helm.sh"}},
	}, {
		Name:    "install",
		Summary: "make install, the archive, the Debian package, the clients' packages, and use as a Go module",
		Setup:   []string{build, postgres, clientTools},
		Steps:   []Step{{Command: "deploy/test/install.sh"}},
	}, {
		Name:    "kafka",
		Summary: "Real Kafka clients, the snippets of their guide, and franz-go's own tests",
		Setup:   []string{postgres, "deploy/dev/ensure-kafka-clients.sh"},
		Steps: []Step{{
			Packages:  []string{"./test/kafka/e2e"},
			Variables: []string{"WAGGLE_TEST_KAFKA=1"},
			Flags: []string{"-timeout=30m", "-parallel=6", named(
				"TestRealClients", "TestLibrdkafka.*", "TestTheDocumentedSnippetsRun", "TestFranzGoIntegrationSuite",
				"TestLagExporter", "TestNoBrokerOmitsALeaderOfAnother",
				"TestClientsKeepTheirNodesThroughAnUpgradeAndBack",
			)},
			Verbose: true,
		}},
	}, {
		Name:    "kafka-java",
		Summary: "Kafka's Java clients, tools and frameworks, and a comparison with Apache Kafka. ONLY=Streams",
		// Selected tests install only what they use.
		Setup: []string{postgres, `[ -n "$ONLY" ] || deploy/dev/ensure-kafka-java.sh`},
		Steps: []Step{{
			Packages:  []string{"./test/kafka/javatest/...", "./test/kafka/difftest"},
			Variables: []string{"WAGGLE_TEST_KAFKA_JAVA=1"},
			Flags:     []string{"-timeout=60m", "-p=1", "-run=" + o.Only},
			Verbose:   true,
		}},
		Owns: []string{"./test/kafka/javatest"},
	}, {
		Name:    "kubernetes",
		Summary: "The manifests in a local cluster of three nodes. Needs root on Debian",
		Usual:   10 * time.Minute,
		Setup:   []string{build},
		Steps:   []Step{{Command: "deploy/test/kubernetes.sh"}},
	}, {
		Name:    "leader",
		Summary: "Leader failover times, and the election under faults. Needs an idle machine",
		Usual:   9 * time.Minute,
		Setup:   []string{postgres},
		Steps: []Step{{
			// Without the race detector, because these times are promises about the program.
			Packages:  []string{"./node"},
			Variables: []string{"WAGGLE_TEST_LEADER=1"},
			Flags:     []string{"-timeout=20m", named("TestHandOverTimes", "TestFreezeTimes.*", "TestAPausedServer.*")},
			Verbose:   true,
		}, {
			Packages:  []string{"./leader"},
			Variables: []string{"WAGGLE_TEST_LEADER=1"},
			Flags:     []string{"-timeout=10m", named("TestLeadersInALongBadTime")},
			Race:      true,
			Verbose:   true,
		}},
	}, {
		Name:    "leader-soak",
		Summary: "No needless leader change in ten minutes of overload, or of mesh partitions. ONLY=partitioned",
		Usual:   24 * time.Minute,
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages:  []string{"./node"},
			Variables: []string{"WAGGLE_TEST_LEADER_SOAK=1"},
			Flags: []string{
				"-timeout=30m", "-run=^TestNoLiveBrokerIsTakenForFrozen$/" + o.Only,
				fmt.Sprintf("-exec='%s/deploy/dev/with-cpu-load.sh' %d", o.Root, o.Load),
			},
			Verbose: true,
		}},
	}, {
		Name:    "long",
		Summary: "The packages that have long scenarios, with those scenarios and the race detector",
		Usual:   105 * time.Minute,
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages:   []string{"./..."},
			Mentioning: "longtest.Require(",
			// With the race detector, its hundreds of clients starve the brokers.
			Except:    []string{"./test/triptest"},
			Variables: []string{"WAGGLE_TEST_LONG=1"},
			Flags:     []string{"-timeout=30m", "-p=1"},
			Race:      true,
		}},
	}, {
		Name:    "manifests",
		Summary: "The Helm chart and the kustomize manifests, without a cluster. Installs Helm",
		Steps:   []Step{{Command: "$GO -C deploy/kubernetes test -count=1 ."}},
	}, {
		Name:    "manual",
		Summary: "The tutorial and the recipes in Go, TypeScript and Python",
		Usual:   2 * time.Minute,
		Setup:   []string{postgres, clientTools},
		Steps: []Step{{
			Packages:  []string{"./test/repotest"},
			Variables: []string{"WAGGLE_TEST_MANUAL=1"},
			Flags:     []string{"-timeout=15m", "-run=^TestThe(Tutorial|Recipes|ConceptsAndRecipes|ManualShows)"},
			Wrapper:   `PATH="$PWD/bin/clients/current/bin:$PATH"`,
		}},
	}, {
		Name:    "modules",
		Summary: "The separate modules deploy/kubernetes and test/peers",
		Setup:   []string{postgres},
		Steps: []Step{
			{Command: "$GO -C deploy/kubernetes vet ."},
			{Command: "$GO -C deploy/kubernetes test ."},
			{Command: "$GO -C test/peers vet ./..."},
			{Command: "$GO -C test/peers test -run 'TestTheLedger|TestTheTable|TestTheProxy|TestJobFlags' ./..."},
		},
	}, {
		Name:    "net",
		Summary: "Network partitions and packet loss. Needs root on Linux, iproute2 and iptables",
		Usual:   4 * time.Minute,
		Setup:   []string{postgres, "deploy/dev/can-test-net.sh"},
		Steps: []Step{{
			Packages:  []string{"./node"},
			Variables: []string{"WAGGLE_TEST_NET=1"},
			Flags:     []string{"-timeout=15m", named("TestNetwork")},
			Verbose:   true,
		}},
	}, {
		Name:    "objects",
		Summary: "Tiered storage and direct writes under faults, on a mock and SeaweedFS. ONLY=mock/outage",
		Setup:   []string{postgres, seaweedFS},
		Steps: []Step{{
			Packages:  []string{"./test/objecttest"},
			Variables: []string{"WAGGLE_TEST_OBJECTS=1", "WAGGLE_TEST_CONNECTORS=1"},
			Flags:     []string{"-timeout=30m", "-parallel=6", "-run=^TestScenarios$/" + o.Only},
			Verbose:   true,
		}},
	}, {
		Name:    "plans",
		Summary: "The plan of every statement on PostgreSQL 18. PG18=DIR",
		Usual:   time.Minute,
		Steps: []Step{{
			Packages: []string{"./test/plantest"},
			Wrapper:  `deploy/dev/each-postgres.sh "${PG18:-$(deploy/dev/ensure-postgres-18.sh)}"`,
			InMemory: true,
		}},
	}, {
		Name:    "postgres",
		Summary: `pg, broker and conformance on each installed PostgreSQL. PG="DIR ..."`,
		Steps:   onEachInstallation(o),
	}, {
		Name:     "proxies",
		Summary:  "The documented configurations of nginx, Apache, HAProxy, Caddy and Traefik, and Varnish",
		Usual:    time.Minute,
		Setup:    []string{postgres},
		Programs: "deploy/dev/ensure-proxies.sh",
		Steps: []Step{{
			Packages:  []string{"./test/proxytest"},
			Variables: []string{"WAGGLE_TEST_PROXIES=1"},
			Verbose:   true,
		}},
	}, {
		Name:    "race",
		Summary: "All tests with the race detector. Needs a C compiler",
		Usual:   72 * time.Minute,
		Setup:   []string{postgres, needsCompiler},
		Steps: []Step{{
			Packages: []string{"./..."},
			Flags:    []string{"-timeout=30m", "-p=2", "-shuffle=on"},
			Race:     true,
		}},
	}, {
		Name:     "restore",
		Summary:  "Audited load while the database is restored in each way. ONLY=cold_copy/direct PROGRAM=PATH",
		Usual:    6 * time.Minute,
		Setup:    []string{postgres},
		Programs: pgbouncer,
		Steps: []Step{{
			Packages:  []string{"./test/restoretest"},
			Variables: []string{"WAGGLE_TEST_RESTORE=1", "WAGGLE_TEST_RESTORE_PROGRAM=" + o.Program},
			Flags:     []string{"-timeout=60m", "-run=/" + o.Only},
			Verbose:   true,
		}},
		Owns: []string{"./test/restoretest"},
	}, {
		Name:     "scale",
		Summary:  "Audited load while a cluster grows to 12 brokers, and to 30 behind PgBouncer. ONLY=Stock",
		Setup:    []string{postgres},
		Programs: pgbouncer,
		Steps: []Step{{
			Packages:  []string{"./test/scaletest"},
			Variables: []string{"WAGGLE_TEST_SCALE=1"},
			Flags:     []string{"-timeout=30m", "-run=" + o.Only},
			Verbose:   true,
		}},
		Owns: []string{"./test/scaletest"},
	}, {
		Name:    "sqs",
		Summary: "Real SQS clients, and the snippets of their guide",
		Usual:   3 * time.Minute,
		Setup:   []string{postgres, "deploy/dev/ensure-sqs-clients.sh"},
		Steps: []Step{{
			Packages:  []string{"./test/sqs/e2e"},
			Variables: []string{"WAGGLE_TEST_SQS=1"},
			Flags: []string{
				"-timeout=30m", "-parallel=6",
				named("TestRealClients", "TestSQSConsumer", "TestCelery", "TestTheDocumentedSnippetsRun"),
			},
			Verbose: true,
		}},
	}, {
		Name:    "stress",
		Summary: "Repeats tests beside busy processes, to find flaky ones. PACKAGES=./broker COUNT=3 LOAD=2",
		Usual:   time.Duration(o.Count) * 95 * time.Minute,
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages: o.packagesOr(`./broker/... ./node ./api/... ./feature/...
				./client/... ./engine/... ./cli ./leader ./test/conformance ./cli/bench ./test/browsertest`),
			Flags: []string{
				"-p=1", "-shuffle=on", fmt.Sprintf("-count=%d", o.Count), fmt.Sprintf("-timeout=%dh", o.Count),
				fmt.Sprintf("-exec='%s/deploy/dev/with-cpu-load.sh' %d", o.Root, o.Load),
			},
			Race: true,
		}},
	}, {
		Name:    "trips",
		Summary: "Database round trips of each message path on three brokers. ONLY=kafka",
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages:  []string{"./test/triptest"},
			Variables: []string{"WAGGLE_TEST_LONG=1"},
			Flags:     []string{"-timeout=30m", "-run=/" + whole(o.Only)},
			Verbose:   true,
		}},
		Owns: []string{"./test/triptest"},
	}, {
		Name:    "upgrade",
		Summary: "Rolling upgrades and rollbacks under load, and each feature on the release before it. ONLY=0.6.0",
		Usual:   15 * time.Minute,
		Setup:   []string{postgres},
		Steps: []Step{{
			Packages:  []string{"./node"},
			Variables: []string{"WAGGLE_TEST_UPGRADE=1"},
			Flags:     []string{"-timeout=45m", "-run=^TestUpgrade$/" + o.Only},
			Verbose:   true,
		}, {
			Packages:  []string{"./test/upgradetest"},
			Variables: []string{"WAGGLE_TEST_UPGRADE=1"},
			Flags:     []string{"-timeout=20m", "-run=/" + o.Only},
		}},
	}}
}

func onEachInstallation(o Options) []Step {
	installations := o.Installations
	if len(installations) == 0 {
		installations = []string{""} // the script then says how to set PG
	}

	var steps []Step
	for _, folder := range installations {
		steps = append(steps, Step{
			Packages:  o.packagesOr("./pg/... ./broker/... ./test/conformance"),
			Variables: []string{"PG=" + folder},
			Flags:     []string{"-timeout=20m", "-p=2"},
			Wrapper:   `deploy/dev/each-postgres.sh "$PG"`,
		})
	}
	return steps
}

// named returns the flag that runs the tests whose whole names match these patterns.
func named(patterns ...string) string {
	return "-run=^(" + strings.Join(patterns, "|") + ")$"
}

// whole makes a pattern match only whole names. An empty pattern still matches all.
func whole(pattern string) string {
	if pattern == "" {
		return ""
	}
	return "^" + pattern + "$"
}

func (o Options) packagesOr(usual string) []string {
	if len(o.Packages) > 0 {
		return o.Packages
	}
	return strings.Fields(usual)
}
