package topicconfig_test

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/topicconfig"
	"waggle/broker"
)

// edits reads edits separated by spaces: name=value, name+=value, name-=value, or a name alone to delete it.
func edits(text string) []topicconfig.Edit {
	var all []topicconfig.Edit
	for field := range strings.FieldsSeq(text) {
		name, value, hasValue := strings.Cut(field, "=")
		edit := topicconfig.Edit{Name: strings.TrimRight(name, "+-"), Value: &value}
		switch {
		case !hasValue:
			edit.Op, edit.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		case strings.HasSuffix(name, "+"):
			edit.Op = kmsg.IncrementalAlterConfigOpAppend
		case strings.HasSuffix(name, "-"):
			edit.Op = kmsg.IncrementalAlterConfigOpSubtract
		}
		all = append(all, edit)
	}
	return all
}

// queue holds a queue's stored options.
type queue map[string]any

func (q queue) options(t testing.TB) broker.Options {
	plain := maps.Clone(q)
	delete(plain, broker.TopicSettingsKey)
	document, err := json.Marshal(plain)
	require.NoError(t, err)
	_, err = broker.ParseQueueDefaults(string(document)) // checks each option's range
	require.NoError(t, err)

	document, err = json.Marshal(q)
	require.NoError(t, err)
	options, err := broker.ParseOptions(document)
	require.NoError(t, err)
	return options
}

func (q queue) apply(t testing.TB, edits []topicconfig.Edit) error {
	changes, err := topicconfig.Apply(q.options(t), queue{}.options(t), edits)
	maps.Copy(q, changes)
	return err
}

func (q queue) settings(t testing.TB) map[string]string {
	values := map[string]string{}
	for _, setting := range topicconfig.Describe(q.options(t), queue{}.options(t)) {
		values[setting.Name] = setting.Value
	}
	return values
}

func TestCleanupPolicyAndRetention(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		// requests are separated by semicolons.
		requests          string
		policy, retention string
		// deletesAfter is the effective retention in seconds, or 0 for none.
		deletesAfter int
	}{
		{"", "delete", "-1", 0},
		{"retention.ms=0", "delete", "0", 1},
		{"retention.ms=1001", "delete", "1001", 2},
		{"retention.ms=9223372036854775807", "delete", "9223372036854775807", 0},
		{"retention.ms=5000; retention.ms=-1", "delete", "-1", 0},
		{"retention.ms=5000; retention.ms", "delete", "-1", 0},
		{"cleanup.policy=compact retention.ms=5000", "compact", "5000", 0},
		{"cleanup.policy=compact; retention.ms=5000", "compact", "5000", 0},
		{"retention.ms=5000; cleanup.policy=compact", "compact", "5000", 0},
		{"cleanup.policy=delete,compact; retention.ms=5000", "delete,compact", "5000", 5},
		{"cleanup.policy=compact retention.ms=5000; cleanup.policy", "delete", "5000", 5},
		{"retention.ms=5000; cleanup.policy+=compact", "delete,compact", "5000", 5},
		{"retention.ms=5000 cleanup.policy=compact,delete; cleanup.policy-=delete", "compact", "5000", 0},
	} {
		q := queue{}
		for request := range strings.SplitSeq(test.requests, ";") {
			require.NoError(t, q.apply(t, edits(request)), test.requests)
		}

		settings, options := q.settings(t), q.options(t)
		require.Equal(t, test.policy, settings["cleanup.policy"], test.requests)
		require.Equal(t, test.retention, settings["retention.ms"], test.requests)
		require.Equal(t, strings.Contains(test.policy, "compact"), options.Compaction, test.requests)
		if !options.RetentionEnabled {
			options.RetentionSeconds = 0
		}
		require.Equal(t, test.deletesAfter, options.RetentionSeconds, test.requests)
	}
}

func TestRetentionLeavesCompletedRetentionAsItWas(t *testing.T) {
	t.Parallel()
	dormant := queue{"completedRetentionSeconds": 5, "retentionSeconds": 7}
	require.Equal(t, "-1", dormant.settings(t)["retention.ms"])
	require.NoError(t, dormant.apply(t, edits("retention.ms=60000")))
	require.Zero(t, dormant.options(t).CompletedRetentionSeconds)

	active := queue{"completedRetentionSeconds": 5, "retentionEnabled": true}
	require.NoError(t, active.apply(t, edits("retention.ms=-1")))
	require.True(t, active.options(t).RetentionEnabled)
	require.Equal(t, 5, active.options(t).CompletedRetentionSeconds)
}

func TestChangedOptionsReplaceDeclaredValues(t *testing.T) {
	t.Parallel()
	q := queue{}
	require.NoError(t, q.apply(t, edits("delete.retention.ms=1 min.compaction.lag.ms=1001 cleanup.policy=compact")))
	require.Equal(t, 1, q.options(t).TombstoneSeconds)
	require.Equal(t, 2, q.options(t).CompactionDelaySeconds)

	q["tombstoneSeconds"], q["compaction"] = 7, false
	require.NoError(t, q.apply(t, edits("retention.ms=-1")))
	require.Subset(t, q.settings(t), map[string]string{
		"delete.retention.ms": "7000", "min.compaction.lag.ms": "1001", "cleanup.policy": "delete",
	})
}

func TestAListCannotGrowWithoutBound(t *testing.T) {
	t.Parallel()
	q := queue{}
	add := "leader.replication.throttled.replicas+=" + strings.Repeat("1", 3000)
	require.NoError(t, q.apply(t, edits(add+":1")))
	require.ErrorContains(t, q.apply(t, edits(add+":2")), "more than 4096 bytes")
}

func TestWhatRelease040AcceptedIsAccepted(t *testing.T) {
	t.Parallel()
	const highest = "9223372036854775807"
	for _, test := range []struct{ name, value, reported string }{
		{"min.insync.replicas", highest, highest},
		{"index.interval.bytes", highest, highest},
		{"segment.bytes", highest, highest},
		{"segment.index.bytes", highest, highest},
		{"retention.ms", strings.Repeat("0", 32<<10-1) + "5", "5"},
		{"cleanup.policy", strings.Repeat("compact,", 4<<10), "compact"},
		{"min.cleanable.dirty.ratio", "0." + strings.Repeat("1", 5000), "0.5"},
		{"leader.replication.throttled.replicas", "0:" + strings.Repeat("1", 5000), ""},
		{"leader.replication.throttled.replicas", "none", ""},
		{"follower.replication.throttled.replicas", "\x00", ""},
	} {
		q := queue{}
		require.NoError(t, q.apply(t, edits("leader.replication.throttled.replicas=*")))
		if assert.NoError(t, q.apply(t, edits(test.name+"="+test.value))) {
			assert.Equal(t, test.reported, q.settings(t)[test.name], test.name)
		}
	}
	require.Equal(t, highest, queue{}.settings(t)["message.timestamp.difference.max.ms"])

	tooLong := "retention.ms=" + strings.Repeat("0", 32<<10+1)
	require.ErrorContains(t, queue{}.apply(t, edits(tooLong)), "at most 32768 bytes")
}

func TestWritingSettingsBackKeepsTheTimestampLimits(t *testing.T) {
	t.Parallel()
	q := queue{}
	require.NoError(t, q.apply(t, edits("message.timestamp.difference.max.ms=5 message.timestamp.after.max.ms=7")))

	for name, value := range q.settings(t) {
		require.NoError(t, q.apply(t, edits(name+"="+value)))
	}
	limits := topicconfig.Limits(q.options(t).TopicSettings())
	require.EqualValues(t, 5, limits.Before)
	require.EqualValues(t, 7, limits.After)
}

func TestRefusalsNameTheSettingAndWhatIsAccepted(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{
		"colour=blue":                          `"colour" is not a topic setting`,
		"retention.ms=-2":                      "at least -1",
		"retention.ms=1h":                      "whole number",
		"retention.ms+=1":                      "set or delete it",
		"retention.ms=1 retention.ms=2":        "more than once",
		"cleanup.policy=archive":               "must be delete, compact or",
		"cleanup.policy-=delete":               "must be delete, compact or",
		"retention.bytes=1000":                 "can only be -1",
		"max.message.bytes=8388609":            "from 0 to 8388608",
		"message.timestamp.type=LogAppendTime": "can only be CreateTime",
		"compression.type=brotli":              "can only be producer or uncompressed",
		"min.insync.replicas=0":                "at least 1",
		"min.cleanable.dirty.ratio=NaN":        "from 0 to 1",

		"min.compaction.lag.ms=2 max.compaction.lag.ms=1": "must not exceed",
		"leader.replication.throttled.replicas+=\x00":     "list of partition:broker",
	} {
		err := queue{}.apply(t, edits(request))
		require.ErrorAs(t, err, new(*topicconfig.Error), request)
		require.ErrorContains(t, err, want)
	}
	require.ErrorContains(t, queue{}.apply(t, []topicconfig.Edit{{Name: "retention.ms"}}), "needs a value")
}

// checkEdits requires that edits are refused or give valid options, and that a tool can write back what it reads.
func checkEdits(t *testing.T, q queue, text string) {
	if err := q.apply(t, edits(text)); err != nil {
		require.ErrorAs(t, err, new(*topicconfig.Error))
	}

	described := q.settings(t)
	var all []topicconfig.Edit
	for name, value := range described {
		all = append(all, topicconfig.Edit{Name: name, Value: &value})
	}
	copied := queue{}
	require.NoError(t, copied.apply(t, all))
	require.Equal(t, described, copied.settings(t))
	require.Equal(t, described, copied[broker.TopicSettingsKey])
}

func TestDescribedSettingsCanBeWrittenBack(t *testing.T) {
	t.Parallel()
	names := []string{"retention.ms", "cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms"}
	changes := []string{
		"", "=", "=-1", "=0", "=999", "=2147483647000", "=2147483647001", "=9223372036854775807",
		"=compact", "=delete", "+=compact", "+=delete", "-=compact", "-=delete",
	}
	random := rand.New(rand.NewPCG(1, 2))
	q := queue{}
	for range 500 {
		checkEdits(t, q, names[random.IntN(len(names))]+changes[random.IntN(len(changes))])
	}
}

func FuzzApply(f *testing.F) {
	f.Add("retention.ms=1500 cleanup.policy+=compact delete.retention.ms")
	f.Fuzz(func(t *testing.T, text string) { checkEdits(t, queue{}, text) })
}
