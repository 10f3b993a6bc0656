package kafka_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

// declare gives the topic exactly one setting, through the first broker.
func (p *producers) declare(name string, value int) {
	request := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: new(strconv.Itoa(value))}},
	}}}
	require.Zero(p, kafkatest.Do[*kmsg.AlterConfigsResponse](p.conns[0], request).Resources[0].ErrorCode)
}

func TestProduceKeepsToTheLimitsOfItsTopic(t *testing.T) {
	p := newProducers(t, 2)
	size := len(unsequenced("a").Topics[0].Partitions[0].Records)
	p.declare("max.message.bytes", size)

	// Requests in flight share an append, in which each batch has its own result.
	for _, value := range []string{"a", "b", "cc", "d"} {
		p.conns[1].Send(unsequenced(value))
	}
	for _, want := range []string{"0", "1", "MESSAGE_TOO_LARGE", "2"} {
		require.Equal(t, want, produced(p.conns[1].Receive(unsequenced())))
	}

	// There is no mesh, so the second broker still has the old limit in its cache.
	p.declare("max.message.bytes", size+1)
	p.expect("3", p.conns[1], unsequenced("ee"))
	require.Equal(t, []string{"a", "b", "d", "ee"}, p.log())

	const hour, refused = 3_600_000, "INVALID_TIMESTAMP"
	stamped := func(first, delta int64) *kmsg.ProduceRequest {
		batch := kafkatest.Batch(kmsg.Record{}, kmsg.Record{TimestampDelta64: delta}, kmsg.Record{})
		batch.FirstTimestamp = first
		return kafkatest.Produce("t", 1, kafkatest.Encode(batch))
	}
	for _, test := range []struct{ setting, past, future, none string }{
		{"message.timestamp.before.max.ms", refused, "0", "3"},
		{"message.timestamp.after.max.ms", "6", refused, "9"},
		{"message.timestamp.difference.max.ms", refused, refused, "12"},
	} {
		p.declare(test.setting, hour)
		p.expect(test.past, p.conns[0], stamped(time.Now().UnixMilli(), -2*hour))
		p.expect(test.future, p.conns[0], stamped(time.Now().UnixMilli(), 2*hour))
		p.expect(test.none, p.conns[0], stamped(-1, 0))
	}
}
