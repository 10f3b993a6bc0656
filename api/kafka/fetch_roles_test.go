package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
)

// The server has no data plane, so a request that is not refused fails the test.
func TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge(t *testing.T) {
	t.Parallel()
	s := &Server{}
	codes := func(roles auth.Roles, partitions int) []int16 {
		fetch := kmsg.FetchRequestTopic{Topic: "t"}
		list := kmsg.ListOffsetsRequestTopic{Topic: "t"}
		for i := range int32(partitions) {
			fetch.Partitions = append(fetch.Partitions, kmsg.FetchRequestTopicPartition{Partition: i})
			list.Partitions = append(list.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: i})
		}

		c := &call{conn: &conn{}, roles: roles}
		fetched := s.fetch(t.Context(), c, &kmsg.FetchRequest{Topics: []kmsg.FetchRequestTopic{fetch}}).response
		listed := s.listOffsets(t.Context(), c, &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{list}})
		ends := &kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t", Partitions: make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, partitions)},
		}}
		ended := s.offsetForLeaderEpoch(t.Context(), c, ends)
		return []int16{
			ended.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode,
			fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode,
			listed.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode,
		}
	}

	denied, invalid := kerr.TopicAuthorizationFailed.Code, kerr.InvalidRequest.Code
	require.Equal(t, []int16{denied, denied, denied}, codes(auth.RoleWriteOnly, 1))
	require.Equal(t, []int16{invalid, invalid, invalid}, codes(auth.RoleReadOnly, maxReadPartitions+1))

	writer := &call{conn: &conn{}, roles: auth.RoleReadWrite}
	deleted := s.deletePartitionRecords(t.Context(), writer, "t", kmsg.DeleteRecordsRequestTopicPartition{})
	require.Equal(t, denied, deleted.ErrorCode)
}
