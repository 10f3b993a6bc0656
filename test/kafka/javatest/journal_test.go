package javatest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
	"waggle/test/kafka/javatest"
)

const (
	groupName       = "readers"
	groupTopic      = "events"
	groupPartitions = 6
	// roundInterval is the time between two records of a partition.
	roundInterval = 400 * time.Millisecond
)

// groupRun is a group of real clients on a topic that the test fills while it waits.
type groupRun struct {
	*testing.T
	cluster  *javatest.Cluster
	client   groupClient
	producer *kgo.Client
	// journal is a file to which all members append, so it has their events in the order in which they happened.
	journal *os.File
	// members has the function that stops each running member.
	members map[string]func()
	acked   map[int32][]ledgerEntry
}

// groupEvent is a line of the journal: "MEMBER assigned|revoked|lost PARTITION", "MEMBER received PARTITION OFFSET
// VALUE" or "MEMBER error TEXT".
type groupEvent struct {
	line, member, kind string
	partition          int32
	entry              ledgerEntry
}

func startGroupRun(t *testing.T, cluster *javatest.Cluster, client groupClient) *groupRun {
	journal, err := os.OpenFile(filepath.Join(t.TempDir(), "journal"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	cluster.CreateTopic(t, groupTopic, groupPartitions)

	r := &groupRun{
		T: t, cluster: cluster, client: client, journal: journal,
		members: map[string]func(){}, acked: map[int32][]ledgerEntry{},
		producer: cluster.Client(t,
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(time.Second)),
	}
	t.Cleanup(func() {
		_ = journal.Close()
		if t.Failed() {
			t.Log("the journal:", strings.Join(r.lines("assigned", "revoked", "lost", "error"), "; "))
		}
	})
	return r
}

func (r *groupRun) start(config memberConfig) { r.members[config.name] = r.client(r, config) }

func (r *groupRun) stop(name string) {
	r.members[name]()
	delete(r.members, name)
}

func (r *groupRun) events() (events []groupEvent) {
	text, err := os.ReadFile(r.journal.Name())
	require.NoError(r, err)
	for line := range strings.Lines(string(text)) {
		e := groupEvent{line: strings.TrimSpace(line)}
		_, _ = fmt.Sscan(line, &e.member, &e.kind, &e.partition, &e.entry.offset, &e.entry.value) // some are shorter
		events = append(events, e)
	}
	return events
}

// lines returns the events of the given kinds.
func (r *groupRun) lines(kinds ...string) (lines []string) {
	for _, e := range r.events() {
		if slices.Contains(kinds, e.kind) {
			lines = append(lines, e.line)
		}
	}
	return lines
}

// produce appends the number of the round to each partition.
func (r *groupRun) produce() {
	value := strconv.Itoa(len(r.acked[0]))
	var records []*kgo.Record
	for partition := range int32(groupPartitions) {
		records = append(records, &kgo.Record{Topic: groupTopic, Partition: partition, Value: []byte(value)})
	}

	ctx, cancel := context.WithTimeout(r.Context(), testkit.Timeout)
	defer cancel()
	require.NoError(r, r.producer.ProduceSync(ctx, records...).FirstErr())
	for _, record := range records {
		r.acked[record.Partition] = append(r.acked[record.Partition], ledgerEntry{record.Offset, value})
	}
}

// readers returns the member that has last received a record of each partition, from the given round on.
func (r *groupRun) readers(round int) (readers [groupPartitions]string) {
	for _, e := range r.events() {
		if number, _ := strconv.Atoi(e.entry.value); e.kind == "received" && number >= round {
			readers[e.partition] = e.member
		}
	}
	return readers
}

// awaitShares produces until each of the members receives new records from an equal share of the partitions. The
// empty name stands for a share that is not read.
func (r *groupRun) awaitShares(members ...string) {
	r.Helper()
	want := slices.Sorted(slices.Values(slices.Repeat(members, groupPartitions/len(members))))
	round := len(r.acked[0])
	took := testkit.EventuallyEvery(r, roundInterval, fmt.Sprint(members, " share the partitions"), func() bool {
		r.produce()
		readers := r.readers(round)
		slices.Sort(readers[:])
		return slices.Equal(want, readers[:])
	})
	r.Log(members, "shared the partitions after", took.Round(roundInterval))
}

// requireProtocol guards against a client that silently falls back to the classic protocol.
func (r *groupRun) requireProtocol(protocol string) {
	r.Helper()
	response, err := kmsg.NewPtrListGroupsRequest().RequestWith(r.Context(), r.producer)
	require.NoError(r, err)
	require.NotEmpty(r, response.Groups)
	require.Equal(r, protocol, strings.ToLower(response.Groups[0].GroupType))
}

func (r *groupRun) describe() kmsg.ConsumerGroupDescribeResponseGroup {
	request := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{groupName}}
	response, err := request.RequestWith(r.Context(), r.producer)
	require.NoError(r, err)
	require.Zero(r, response.Groups[0].ErrorCode)
	return response.Groups[0]
}

func (r *groupRun) awaitEnd() {
	testkit.EventuallyEvery(r, roundInterval, "the group reaches the end of the log", func() bool {
		readers := r.readers(len(r.acked[0]) - 1)
		return !slices.Contains(readers[:], "")
	})
}

// drain stops the members once they have received the last round, which they must commit.
func (r *groupRun) drain() {
	r.awaitEnd()
	for name := range r.members {
		r.stop(name)
	}

	last := r.acked[0][len(r.acked[0])-1]
	assert.EqualValues(r, groupPartitions*(last.offset+1), observe(r.T, r.cluster).committed(groupName))
}

// audit requires that no member has failed, no partition has had two owners, and each record was received once, in
// order and by the owner of its partition.
func (r *groupRun) audit() {
	r.drain()
	assert.Empty(r, r.lines("error", "lost"))

	var owners [groupPartitions]string
	received := map[int32][]ledgerEntry{}
	for _, e := range r.events() {
		switch e.kind {
		case "assigned":
			require.Empty(r, owners[e.partition], "the owner at %q", e.line)
			owners[e.partition] = e.member
		case "revoked", "lost":
			require.Equal(r, e.member, owners[e.partition], "the owner at %q", e.line)
			owners[e.partition] = ""
		case "received":
			require.Equal(r, e.member, owners[e.partition], "the owner at %q", e.line)
			received[e.partition] = append(received[e.partition], e.entry)
		}
	}
	for partition, acked := range r.acked {
		require.Equal(r, fmt.Sprint(acked), fmt.Sprint(received[partition]), "partition %d", partition)
	}
	r.Logf("audited %d records", groupPartitions*len(r.acked[0]))
}
