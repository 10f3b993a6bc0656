package action_test

import (
	"maps"
	"strconv"
	"strings"
	"sync"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/broker/seal"
)

func TestQueueAttributesHaveTheDefaultsOfSQS(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q", "q.fifo")
	r.exec(`update waggle.queue set created_at = to_timestamp(1700000000.9)`)

	want := textMap{
		"QueueArn": r.arn("q"), "CreatedTimestamp": "1700000000", "LastModifiedTimestamp": "1700000000",
		"VisibilityTimeout": "30", "MessageRetentionPeriod": "345600", "MaximumMessageSize": "1048576",
		"DelaySeconds": "0", "ReceiveMessageWaitTimeSeconds": "0", "SqsManagedSseEnabled": "false",
		"ApproximateNumberOfMessages": "0", "ApproximateNumberOfMessagesNotVisible": "0",
		"ApproximateNumberOfMessagesDelayed": "0",
	}
	require.Equal(t, want, r.attributes("q"))

	maps.Copy(want, textMap{
		"QueueArn": r.arn("q.fifo"), "FifoQueue": "true", "ContentBasedDeduplication": "false",
		"DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue",
	})
	require.Equal(t, want, r.attributes("q.fifo"))

	for _, name := range types.QueueAttributeNameAll.Values()[1:] {
		got, err := r.tryGet("q.fifo", name)
		require.NoError(t, err, name)
		require.Equal(t, want[string(name)], got[string(name)], name)
		require.LessOrEqual(t, len(got), 1, name)
	}
	none, err := r.tryGet("q")
	require.NoError(t, err)
	require.Empty(t, none)
	_, err = r.tryGet("q", "All", "Colour")
	r.refused(protocol.InvalidAttributeName, err)

	r.set("q", textMap{"DelaySeconds": "1"})
	require.Equal(t, "1700000000", r.attributes("q")["CreatedTimestamp"])
	require.Greater(t, r.attributes("q")["LastModifiedTimestamp"], "1700000000")
}

func TestQueueAttributesHaveTheRangesOfSQS(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q", "q.fifo")

	for name, bounds := range map[string][2]int{
		"VisibilityTimeout": {0, 43200}, "MessageRetentionPeriod": {60, 1209600}, "DelaySeconds": {0, 900},
		"MaximumMessageSize": {1024, 1048576}, "ReceiveMessageWaitTimeSeconds": {0, 20},
		"KmsDataKeyReusePeriodSeconds": {60, 86400},
	} {
		for _, queue := range []string{"q", "q.fifo"} {
			for _, valid := range bounds {
				r.set(queue, textMap{name: strconv.Itoa(valid)})
				require.Equal(t, strconv.Itoa(valid), r.attributes(queue)[name], name)
			}
		}
		for _, invalid := range []string{strconv.Itoa(bounds[0] - 1), strconv.Itoa(bounds[1] + 1), "", "60.5", "x"} {
			r.refused(protocol.InvalidAttributeValue, r.trySet("q", textMap{name: invalid}), name, invalid)
			r.refused(protocol.InvalidAttributeValue, r.tryCreate("new", textMap{name: invalid}), name, invalid)
		}
	}

	before := r.stored("q")
	for _, name := range []string{"Colour", "All", "QueueArn", "ContentBasedDeduplication", "DeduplicationScope"} {
		r.refused(protocol.InvalidAttributeName, r.trySet("q", textMap{"DelaySeconds": "1", name: "true"}), name)
	}
	for _, name := range []string{"Policy", "KmsMasterKeyId", "FifoQueue", "SqsManagedSseEnabled"} {
		r.refused(protocol.InvalidAttributeValue, r.trySet("q", textMap{"DelaySeconds": "1", name: "true"}), name)
	}
	r.refused(protocol.MissingParameter, r.trySet("q", textMap{}))
	require.Equal(t, before, r.stored("q"))
	require.Empty(t, r.list("new"))

	r.set("q", textMap{"Policy": "", "KmsMasterKeyId": "", "FifoQueue": "false", "SqsManagedSseEnabled": "false"})
}

func TestFIFOQueueAttributes(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	fast := textMap{"FifoQueue": "true", "FifoThroughputLimit": "perMessageGroupId"}
	r.refused(protocol.InvalidAttributeValue, r.tryCreate("q.fifo", fast))

	fast["DeduplicationScope"] = "messageGroup"
	fast["ContentBasedDeduplication"] = "true"
	require.NoError(t, r.tryCreate("q.fifo", fast))
	require.NoError(t, r.tryCreate("q.fifo", fast))
	require.Subset(t, r.attributes("q.fifo"), fast)

	r.refused(protocol.InvalidAttributeValue, r.trySet("q.fifo", textMap{"DeduplicationScope": "queue"}))
	r.refused(protocol.InvalidAttributeValue, r.trySet("q.fifo", textMap{"ContentBasedDeduplication": "yes"}))
	r.refused(protocol.InvalidAttributeValue, r.trySet("q.fifo", textMap{"FifoQueue": "false"}))

	plain := textMap{"DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue"}
	r.set("q.fifo", plain)
	require.Subset(t, r.attributes("q.fifo"), plain)
}

func TestManagedEncryptionIsTheQueuesEncryption(t *testing.T) {
	t.Parallel()
	key, err := seal.ParseKey(strings.Repeat("0123456789abcdef", 4))
	require.NoError(t, err)
	keys, err := seal.NewKeyring([]seal.Key{key}, uuid.UUID{1})
	require.NoError(t, err)
	r := newQueueRig(t, func(c *broker.Config) { c.Keys = keys })

	require.NoError(t, r.tryCreate("q", textMap{"SqsManagedSseEnabled": "true"}))
	require.Equal(t, true, r.stored("q")["encryptionEnabled"])
	require.Equal(t, "true", r.attributes("q")["SqsManagedSseEnabled"])

	r.set("q", textMap{"SqsManagedSseEnabled": "false"})
	require.Equal(t, "false", r.attributes("q")["SqsManagedSseEnabled"])
}

func TestQueueAttributesOfAnHTTPQueue(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.configure("q.fifo", map[string]any{
		"leaseTime": 100_000, "delayedProcessing": 5000, "retentionSeconds": 100, "completedRetentionSeconds": 5,
	})
	require.Subset(t, r.attributes("q.fifo"),
		textMap{"VisibilityTimeout": "43200", "DelaySeconds": "900", "MessageRetentionPeriod": "1209600"})

	want := r.stored("q.fifo")
	r.set("q.fifo", textMap{"VisibilityTimeout": "9"})
	want["leaseTime"] = 9.0
	want["sqs"] = r.stored("q.fifo")["sqs"]
	require.Equal(t, want, r.stored("q.fifo"))

	r.set("q.fifo", textMap{"MessageRetentionPeriod": "600"})
	require.Subset(t, r.stored("q.fifo"), map[string]any{"retentionEnabled": true, "retentionSeconds": 600.0})
	require.NotContains(t, r.stored("q.fifo"), "completedRetentionSeconds", "it would have begun to delete")
}

func TestSQSSettingsSurviveOtherWriters(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	require.NoError(t, r.tryCreate("q", textMap{"DelaySeconds": "5", "ReceiveMessageWaitTimeSeconds": "7"}))
	r.exec(`update waggle.queue set options = jsonb_set(options, '{sqs,future}', '{"a": [1]}')`)

	r.set("q", textMap{"DelaySeconds": "0"})
	require.NoError(t, r.tryTag("q", textMap{"a": "b"}))
	replace := broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: "q", Replace: true}
	_, err := r.second.Env.Broker.Configure(t.Context(), replace)
	require.NoError(t, err)

	require.Subset(t, r.stored("q")["sqs"], map[string]any{"future": map[string]any{"a": []any{1.0}}})
	require.Subset(t, r.attributes("q"), textMap{"DelaySeconds": "0", "ReceiveMessageWaitTimeSeconds": "7"})
	require.Equal(t, textMap{"a": "b"}, r.tags("q"))
}

func TestRedrivePolicyAttribute(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("dead", "dead.fifo")
	r.otherTenant().create("foreign")

	foreignARN := textMap{"RedrivePolicy": `{"maxReceiveCount": "3", "deadLetterTargetArn": "arn:aws:sqs:x:1:dead"}`}
	require.NoError(t, r.tryCreate("q", foreignARN))
	require.NoError(t, r.tryCreate("q", r.redriveTo("dead")))
	r.set("q", r.redriveTo("dead"))
	require.Subset(t, r.attributes("q"), r.redriveTo("dead"))

	for _, target := range []string{"missing", "foreign", "dead.fifo", "q", "", "a.b"} {
		r.refused(protocol.InvalidParameterValue, r.trySet("q", r.redriveTo(target)), target)
	}
	r.refused(protocol.InvalidParameterValue, r.tryCreate("new", r.redriveTo("missing")))
	const start = `{"deadLetterTargetArn":"dead","maxReceiveCount":`
	for _, end := range []string{`0}`, `1001}`, `1.5}`, `"x"}`, `true}`, `1`, `1}{}`, `1,"other":1}`} {
		r.refused(protocol.InvalidParameterValue, r.trySet("q", textMap{"RedrivePolicy": start + end}), end)
	}
	require.Subset(t, r.attributes("q"), r.redriveTo("dead"))

	// A target that is gone does not block other changes.
	require.NoError(t, r.tryDelete("dead"))
	r.set("q", textMap{"DelaySeconds": "1"})
	r.set("q", textMap{"RedrivePolicy": ""})
	require.NotContains(t, r.attributes("q"), "RedrivePolicy")
}

func TestRedriveAllowPolicyAttribute(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("dead", "a", "b")
	allow := func(policy string) textMap { return textMap{"RedriveAllowPolicy": policy} }
	byQueue := func(arns string) textMap {
		return allow(`{"redrivePermission":"byQueue","sourceQueueArns":[` + arns + `]}`)
	}

	r.set("dead", allow(`{"redrivePermission":"denyAll"}`))
	r.refused(protocol.InvalidParameterValue, r.trySet("a", r.redriveTo("dead")))

	onlyA := byQueue(`"arn:aws:sqs:eu-west-1:123456789012:a"`)
	r.set("dead", onlyA)
	require.Subset(t, r.attributes("dead"), onlyA)
	r.set("a", r.redriveTo("dead"))
	r.refused(protocol.InvalidParameterValue, r.trySet("b", r.redriveTo("dead")))

	for _, invalid := range []textMap{
		allow(`[]`), allow(`{"redrivePermission":"some"}`), allow(`{"sourceQueueArns":["a"]}`),
		byQueue(``), byQueue(strings.Repeat(`"a",`, 10) + `"a"`), byQueue(`"\u0000:a"`),
		byQueue(`"` + strings.Repeat("x", 255) + `:a"`),
	} {
		r.refused(protocol.InvalidParameterValue, r.trySet("dead", invalid), invalid)
	}

	r.set("dead", allow(""))
	require.NotContains(t, r.attributes("dead"), "RedriveAllowPolicy")
	r.set("b", r.redriveTo("dead"))
}

func TestQueueTags(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	want := textMap{"empty": "", "<&\"'>": "a\r\nb", strings.Repeat("é", 128): strings.Repeat("🐝", 256)}
	_, err := r.writer.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: new("q"), Tags: want})
	require.NoError(t, err)
	require.Equal(t, want, r.tags("q"))

	for _, invalid := range []textMap{
		{"": "a"},
		{strings.Repeat("a", 129): ""},
		{"a": strings.Repeat("a", 257)},
		{"a\x00": ""},
		{"a": "\uffff"},
		{"AWS:a": ""},
	} {
		r.refused(protocol.InvalidParameterValue, r.tryTag("q", invalid), invalid)
		_, err := r.writer.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: new("new"), Tags: invalid})
		r.refused(protocol.InvalidParameterValue, err, invalid)
	}

	var taggers sync.WaitGroup
	for i := range 47 {
		want[strconv.Itoa(i)] = "v"
		taggers.Go(func() {
			input := &sdk.TagQueueInput{QueueUrl: r.url("q"), Tags: textMap{strconv.Itoa(i): "v"}}
			_, err := []*sdk.Client{r.writer, r.reader}[i%2].TagQueue(t.Context(), input)
			assert.NoError(t, err)
		})
	}
	taggers.Wait()
	require.Equal(t, want, r.tags("q"))

	r.refused(protocol.InvalidParameterValue, r.tryTag("q", textMap{"one too many": ""}))
	require.NoError(t, r.tryTag("q", textMap{"0": "replaced"}))
	_, err = r.writer.UntagQueue(t.Context(), &sdk.UntagQueueInput{QueueUrl: r.url("q"), TagKeys: []string{"1", "x"}})
	require.NoError(t, err)
	want["0"] = "replaced"
	delete(want, "1")
	require.Equal(t, want, r.tags("q"))

	want["51"], want["52"] = "", ""
	_, err = r.writer.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: new("new"), Tags: want})
	r.refused(protocol.InvalidParameterValue, err)
}

func TestWritingBackWhatWasReadChangesNoOption(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)

	for name, options := range map[string]map[string]any{
		"forever":    {"leaseTime": 100_000},
		"dormant":    {"retentionSeconds": 100, "completedRetentionSeconds": 5},
		"year":       {"retentionEnabled": true, "retentionSeconds": 365 * 24 * 3600},
		"later.fifo": {"delayedProcessing": 5000},
	} {
		r.configure(name, options)
		want := r.stored(name)

		shown, err := r.tryGet(name, "MessageRetentionPeriod", "VisibilityTimeout", "DelaySeconds")
		require.NoError(t, err)
		r.set(name, shown)
		want["sqs"] = r.stored(name)["sqs"]
		require.Equal(t, want, r.stored(name), name)
	}

	// The ends of the ranges are stored like other values.
	require.NoError(t, r.tryCreate("new", textMap{"MessageRetentionPeriod": "1209600", "VisibilityTimeout": "0"}))
	require.Subset(t, r.stored("new"), map[string]any{"retentionSeconds": 1209600.0, "leaseTime": 0.0})
}

// Terraform waits until it reads the policy that it has written.
func TestRedrivePolicyKeepsItsARN(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("dead", "other")
	policy := func(arn string) textMap {
		return textMap{"RedrivePolicy": `{"deadLetterTargetArn":"` + arn + `","maxReceiveCount":3}`}
	}

	written := policy("arn:aws:sqs:eu-west-1:123456789012:dead")
	require.NoError(t, r.tryCreate("q", written))
	require.Subset(t, r.attributes("q"), written)

	require.NoError(t, r.tryCreate("q", r.redriveTo("dead")), "both ARNs name one queue")
	r.refused(protocol.QueueNameExists, r.tryCreate("q", r.redriveTo("other")))
	for _, arn := range []string{`\u0000:dead`, strings.Repeat("x", 252) + ":dead"} {
		r.refused(protocol.InvalidParameterValue, r.trySet("q", policy(arn)), arn)
	}
	require.Subset(t, r.attributes("q"), written)
}
