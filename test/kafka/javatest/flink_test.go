package javatest_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/test/kafka/javatest"
)

var stalledCheckpoint = regexp.MustCompile(`stalled after (chk-\d+)`)

// To find what it must abort, INCREMENTING probes IDs with InitProducerId, and POOLING lists the open transactions.
func TestFlinkRecoversFromACheckpoint(t *testing.T) {
	for _, naming := range []string{"INCREMENTING", "POOLING"} {
		t.Run(naming, func(t *testing.T) { recoverFlink(t, naming) })
	}
}

func recoverFlink(t *testing.T, naming string) {
	cluster := javatest.StartCluster(t)
	waggle := observe(t, cluster)
	cluster.CreateTopic(t, "input", frameworkPartitions)
	cluster.CreateTopic(t, "output", frameworkPartitions)
	job := javatest.Program{Module: "flink", Class: "waggle.CopyJob"}
	folder := t.TempDir()

	before := numberedRecords("input", 0, 500)
	cluster.Produce(t, before...)
	first := job.Start(t, cluster.Bootstrap(), naming, folder)
	waggle.awaitRecords(first, "output", len(before))

	// The checkpoint's input offsets are past this record, so it arrives only if the next process commits it.
	stall := []*kgo.Record{{Topic: "input", Value: []byte("stall")}}
	cluster.Produce(t, stall...)
	checkpoint := awaitStalledCheckpoint(t, first, folder)
	first.Until(t, "two transactions are open", func() bool { return waggle.transactions("Ongoing") == 2 })

	after := numberedRecords("input", 500, 1000)
	cluster.Produce(t, after...)
	require.Len(t, waggle.awaitRecords(first, "output", len(before)), len(before))
	first.Kill()
	for index := range cluster.Brokers {
		crashBroker(t, cluster, index)
	}

	sent := slices.Concat(before, stall, after)
	second := job.Start(t, cluster.Bootstrap(), naming, folder, checkpoint)
	waggle.awaitCommitted(second, "copy", len(sent))
	second.Until(t, "no transaction is open", func() bool { return waggle.transactions("Ongoing") == 0 })
	require.ElementsMatch(t, recordValues(sent), recordValues(waggle.awaitRecords(second, "output", len(sent))))
}

// awaitStalledCheckpoint returns the path of the complete checkpoint whose transaction the job has not committed.
func awaitStalledCheckpoint(t *testing.T, job *javatest.Process, folder string) string {
	t.Helper()
	job.Await(t, "stalled after")
	name := stalledCheckpoint.FindStringSubmatch(job.Output.String())[1]

	var found []string
	job.Until(t, name+" is complete", func() bool {
		var err error
		found, err = filepath.Glob(filepath.Join(folder, "*", name, "_metadata"))
		require.NoError(t, err)
		return len(found) > 0
	})
	return found[0]
}
