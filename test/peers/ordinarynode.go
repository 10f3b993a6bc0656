package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"github.com/jackc/pgx/v5"
)

const (
	waggleOnNode = "waggle-ts"
	bullMQ       = "bullmq"

	// The folders are relative to test/peers.
	nodeFolder    = "typescript"
	nodeSDKFolder = "../../clients/typescript"
)

// nodeSystems need Node.js, so they run only if -systems names them.
var nodeSystems = []string{waggleOnNode, bullMQ}

// nodeJobs is a jobQueue whose producers and workers run in one Node.js process. The schedule, the handler and the
// audit stay in this process, so a job's latency includes two trips through a pipe.
type nodeJobs struct {
	system string
	layout jobLayout
	node   *nodeProcess
	// cluster has no clients, and for BullMQ no brokers.
	cluster waggleJobs
}

// measureOnNode starts one of nodeSystems, and measures it.
func (r *ordinaryRun) measureOnNode(ctx context.Context, system, program, databaseURL string) (ordinarySample, error) {
	if r.profile != "" {
		return ordinarySample{}, errors.New("-profile cannot profile Node.js; leave it out")
	}

	queue := &nodeJobs{system: system, layout: jobLayout{queues: r.scenario.queues, workers: r.scenario.workers}}
	defer queue.stop()
	if err := queue.start(ctx, program, databaseURL); err != nil {
		return ordinarySample{}, fmt.Errorf("start: %w", err)
	}

	r.jobs.queue = queue
	if system == waggleOnNode {
		r.jobs.scenario.variant = variantKeys
	}
	return r.measure(ctx)
}

// installNodePackages compiles the SDK, and installs the packages that are missing.
var installNodePackages = sync.OnceValue(func() error {
	if err := runNPM(nodeSDKFolder, "run", "prepare"); err != nil {
		return err
	}
	// npm writes this file last.
	if _, err := os.Stat(filepath.Join(nodeFolder, "node_modules", ".package-lock.json")); err == nil {
		return nil
	}
	return runNPM(nodeFolder, "ci", "--ignore-scripts", "--no-audit", "--no-fund")
})

func runNPM(folder string, arguments ...string) error {
	command := exec.Command("npm", arguments...)
	command.Dir = folder
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w; install Node.js 26 or later, and run in test/peers\n%s", command, err, output)
	}
	return nil
}

func (n *nodeJobs) start(ctx context.Context, program, databaseURL string) (err error) {
	if err := installNodePackages(); err != nil {
		return err
	}

	setup := nodeSetup{System: n.system, Workers: n.layout.workers, Group: jobGroup}
	for queue := range n.layout.queues {
		setup.Queues = append(setup.Queues, n.layout.queueName(queue))
	}

	if n.system == bullMQ {
		setup.URLs = []string{databaseURL}
	} else {
		n.cluster.processes, err = startBrokers(ctx, program, databaseURL, clusterBrokers)
		if err != nil {
			return err
		}
		for _, broker := range n.cluster.processes {
			setup.URLs = append(setup.URLs, broker.address)
		}
	}

	n.node, err = startNode(ctx, setup)
	return err
}

func (n *nodeJobs) send(ctx context.Context, producer int, batch []message) error {
	byQueue := map[string][]nodeItem{}
	for _, m := range batch {
		queue := n.layout.queueName(m.key)
		byQueue[queue] = append(byQueue[queue], nodeItem{Key: strconv.Itoa(m.key), Data: job{string(m.payload)}})
	}

	for queue, items := range byQueue {
		command := nodeCommand{Verb: "send", Producer: producer, Queue: queue, Items: items}
		if err := n.node.call(ctx, command); err != nil {
			return err
		}
	}
	return nil
}

func (n *nodeJobs) prepare(ctx context.Context) error {
	return n.node.call(ctx, nodeCommand{Verb: "prepare"})
}

// work does not retry, because ordinary load plans no failures. The audit reports a failed job as unfinished.
func (n *nodeJobs) work(ctx context.Context, handlers int, handle func(context.Context, job) error) error {
	detached := context.WithoutCancel(ctx)
	n.node.setHandler(func(j job) { _ = handle(detached, j) })
	if err := n.node.call(detached, nodeCommand{Verb: "work", Concurrency: handlers / n.layout.workers}); err != nil {
		return err
	}

	select {
	case <-ctx.Done():
	case <-n.node.exited:
	}

	stopping, cancel := context.WithTimeout(detached, stallTimeout)
	defer cancel()
	return n.node.call(stopping, nodeCommand{Verb: "stop"})
}

func (n *nodeJobs) completed(ctx context.Context, conn *pgx.Conn) (int, error) {
	if n.system == waggleOnNode {
		return n.cluster.completed(ctx, conn)
	}

	var count int
	err := conn.QueryRow(ctx, "select count(*) from bullmq.job where state = 'completed'").Scan(&count)
	return count, err
}

// brokers includes Node.js, so that its CPU time counts.
func (n *nodeJobs) brokers() []*brokerProcess {
	return append(slices.Clone(n.cluster.processes), &brokerProcess{command: n.node.command})
}

func (n *nodeJobs) stop() {
	if n.node != nil {
		n.node.stop()
	}
	n.cluster.stop()
}
