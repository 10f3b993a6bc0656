package decode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func frameOf(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 7)[4:]
}

// measure returns the bytes that decoding allocates, and the highest charge. Tests that use it are not parallel.
func measure(frame []byte) (allocated, charged int, err error) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, _, err = Request(frame, func(bytes int) error {
		charged = max(charged, bytes)
		return nil
	})
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc), charged, err
}

func tagged() (tags kmsg.Tags) {
	tags.Set(99, nil)
	return tags
}

func repeat[T any](element T, count int) []T {
	elements := make([]T, count)
	for i := range elements {
		elements[i] = element
	}
	return elements
}

// The smallest elements with an unknown tag each are the most expensive input for kmsg.
func TestTheChargeCoversWhatKmsgAllocates(t *testing.T) {
	const count = 5000
	for _, request := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 9, Topics: repeat(
			kmsg.MetadataRequestTopic{Topic: new(string), UnknownTags: tagged()}, count,
		)},
		&kmsg.FetchRequest{Version: 12, Topics: repeat(kmsg.FetchRequestTopic{UnknownTags: tagged()}, count)},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: repeat(
			kmsg.OffsetFetchRequestGroup{UnknownTags: tagged()}, count,
		)},
		&kmsg.LeaveGroupRequest{Version: 4, Members: repeat(
			kmsg.LeaveGroupRequestMember{UnknownTags: tagged()}, count,
		)},
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: make([]string, count)},
		&kmsg.ProduceRequest{Version: 9, Topics: repeat(kmsg.ProduceRequestTopic{UnknownTags: tagged()}, count)},
		&kmsg.ProduceRequest{Version: 3, Topics: make([]kmsg.ProduceRequestTopic, count)},
	} {
		allocated, charged, err := measure(frameOf(request))
		require.NoError(t, err)
		require.LessOrEqual(t, allocated, charged, "%T", request)
	}
}

func TestAProduceRequestIsCountedBeforeItIsDecoded(t *testing.T) {
	empty := frameOf(&kmsg.ProduceRequest{Version: 9})
	beforeTopics := empty[:len(empty)-2]
	manyTags := binary.AppendUvarint(bytes.Clone(empty[:len(empty)-1]), MaxElements)
	for key := range MaxElements {
		manyTags = append(binary.AppendUvarint(manyTags, uint64(key)), 0)
	}
	manyPartitions := &kmsg.ProduceRequest{Version: 3, Topics: []kmsg.ProduceRequestTopic{
		{Partitions: make([]kmsg.ProduceRequestTopicPartition, MaxElements)},
	}}

	for name, frame := range map[string][]byte{
		"topics":     append(binary.AppendUvarint(bytes.Clone(beforeTopics), 1<<20), make([]byte, 4<<20)...),
		"partitions": frameOf(manyPartitions),
		"tags":       manyTags,
	} {
		allocated, _, err := measure(frame)
		require.ErrorIs(t, err, ErrTooManyElements, name)
		require.Less(t, allocated, 64<<10, name)
	}
}

func TestOtherRequestsAreRefusedBeyondTheElementLimit(t *testing.T) {
	_, _, err := measure(frameOf(&kmsg.DescribeGroupsRequest{Version: 5, Groups: make([]string, MaxElements+1)}))
	require.ErrorIs(t, err, ErrTooManyElements)
}

func TestNothingIsDecodedWithoutMemory(t *testing.T) {
	full := errors.New("full")
	for _, request := range []kmsg.Request{
		&kmsg.ProduceRequest{Version: 9, Acks: 1},
		&kmsg.HeartbeatRequest{Group: "g"},
	} {
		_, decoded, err := Request(frameOf(request), func(int) error { return full })
		require.ErrorIs(t, err, full)
		require.NotEqual(t, frameOf(request), frameOf(decoded))
	}
}

func TestUnknownTagsAreAcceptedAndDropped(t *testing.T) {
	topic := kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr("a"), UnknownTags: tagged()}
	sent := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{topic}, UnknownTags: tagged()}
	header, decoded, err := Request(frameOf(sent), func(int) error { return nil })
	require.NoError(t, err)
	require.Equal(t, Header{Key: 3, Version: 12, Correlation: 7, ClientID: "test"}, header)

	request := decoded.(*kmsg.MetadataRequest)
	require.Equal(t, "a", *request.Topics[0].Topic)
	require.Zero(t, request.UnknownTags.Len()+request.Topics[0].UnknownTags.Len())
}

func TestAHugeTagCountEndsWithTheInput(t *testing.T) {
	for _, request := range []kmsg.Request{
		&kmsg.ProduceRequest{Version: 9},
		&kmsg.FetchRequest{Version: 12, ReplicaState: kmsg.NewFetchRequestReplicaState()},
		&kmsg.ApiVersionsRequest{Version: 3},
	} {
		frame := frameOf(request)
		const headerTags = 14
		for _, at := range []int{headerTags, len(frame) - 1} {
			_, _, err := measure(binary.AppendUvarint(bytes.Clone(frame[:at]), 1<<32-1))
			require.Error(t, err, "%T", request)
		}
	}
}
