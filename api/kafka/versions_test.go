package kafka_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/internal/testkit/removal"
)

func TestOldRequestVersions(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 1)
	for name, run := range map[string]func(*producers){
		"every version commits and fetches offsets": (*producers).commitsInEveryVersion,
		"every version produces and fetches":        (*producers).exchangesRecordsInEveryVersion,
		"messages pass gaps and keep to the limit":  (*producers).fetchesMessagesWithinLimits,
		"AlterConfigs replaces all settings":        (*producers).replacesSettings,
		"the docs list the versions":                (*producers).documentsVersions,
	} {
		t.Run(name, func(t *testing.T) { run(producersOn(t, cluster)) })
	}
}

// commitIn commits an offset of partition 0, with its number as metadata.
func (p *producers) commitIn(version int16, group, member string, generation int32, offset int64) error {
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Offset = offset
	partition.Metadata = new(fmt.Sprint(offset))
	request := &kmsg.OffsetCommitRequest{Version: version, Group: group, MemberID: member, Generation: generation}
	request.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition},
	}}

	response := kafkatest.Do[*kmsg.OffsetCommitResponse](p.conns[0], request)
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func (p *producers) requireCommitted(version int16, group string, offset int64) {
	p.Helper()
	request := &kmsg.OffsetFetchRequest{Version: version, Group: group}
	request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	request.Groups = []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}
	response := kafkatest.Do[*kmsg.OffsetFetchResponse](p.conns[0], request)

	var found kmsg.OffsetFetchResponseTopicPartition
	if version < 8 {
		found = response.Topics[0].Partitions[0]
	} else {
		found = kmsg.OffsetFetchResponseTopicPartition(response.Groups[0].Topics[0].Partitions[0])
	}
	require.Zero(p, found.ErrorCode)
	require.Equal(p, offset, found.Offset)
	require.Equal(p, fmt.Sprint(offset), *found.Metadata)
}

func (p *producers) commitsInEveryVersion() {
	for version := range int16(10) {
		require.NoError(p, p.commitIn(version, "g", "", -1, int64(version)+1))
		p.requireCommitted(version, "g", int64(version)+1)
	}

	join := &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 600_000, ProtocolType: "consumer"}
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	joined := kafkatest.Do[*kmsg.JoinGroupResponse](p.conns[0], join)
	require.Zero(p, joined.ErrorCode)
	sync := &kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}
	require.Zero(p, kafkatest.Do[*kmsg.SyncGroupResponse](p.conns[0], sync).ErrorCode)

	// sarama 1.38 commits like this. Old versions are fenced like the others.
	require.NoError(p, p.commitIn(1, "g", joined.MemberID, joined.Generation, 20))
	require.Equal(p, kerr.IllegalGeneration, p.commitIn(1, "g", joined.MemberID, joined.Generation-1, 30))
	require.Equal(p, kerr.UnknownMemberID, p.commitIn(0, "g", "", 0, 40))
	p.requireCommitted(1, "g", 20)
}

func (p *producers) exchangesRecordsInEveryVersion() {
	headers := []kmsg.Header{{Key: "h", Value: []byte("1")}}
	for version, records := range [][]byte{
		kafkatest.Message(0, 0, []byte("k"), []byte("0")),
		kafkatest.Message(0, 0, []byte("k"), []byte("1")),
		kafkatest.Message(1, 0, []byte("k"), []byte("2")),
		kafkatest.Encode(kafkatest.Batch(kmsg.Record{Value: []byte("3"), Headers: headers})),
	} {
		request := kafkatest.Produce("t", 0, records)
		request.Version = int16(version)
		p.expect(strconv.Itoa(version), p.conns[0], request)
	}
	require.Equal(p, []string{"0", "1", "2", "3"}, p.log())

	for version, magic := range []byte{0, 0, 1, 1, 2} {
		request := fetchRequest("t", 1, 0)
		request.Version = int16(version)
		answers := fetchDo(p.T, p.conns[0], request)
		require.Empty(p, answers[1].RecordBatches)

		answer := answers[0]
		require.Equal(p, magic, answer.RecordBatches[16])
		require.Equal(p, []string{"1", "2", "3"}, answer.values())
		require.EqualValues(p, 4, answer.next)
		require.Equal(p, []byte("k"), answer.records[0].Key)
		require.Nil(p, answer.records[2].Key)
		require.Equal(p, magic > 0, answer.records[1].Timestamp.UnixMilli() == kafkatest.MessageTime)
	}
}

func (p *producers) fetchesMessagesWithinLimits() {
	fetchPush(p.T, p.cluster.Brokers[0], "gaps", 0, "0", "1", "2", "3", "4", "5")
	log := removal.Open(p, p.cluster.URL, "gaps", "0")
	log.Remove(func(offset int64) bool { return !slices.Contains([]int64{1, 3, 4}, offset) })
	conn := p.newBroker()

	const messageBytes = 35
	fetch := func(offset int64, limit int32) fetched {
		request := fetchRequest("gaps", offset)
		request.Version = 2
		request.Topics[0].Partitions[0].PartitionMaxBytes = limit
		return fetchDo(p.T, conn, request)[0]
	}
	require.Equal(p, []string{"1"}, fetch(0, 1).values())
	require.Equal(p, []string{"1"}, fetch(0, 2*messageBytes-1).values())
	require.Equal(p, []string{"1", "3"}, fetch(0, 2*messageBytes).values())
	require.Equal(p, []string{"3", "4"}, fetch(2, 1000).values())
	require.Empty(p, fetch(5, 1000).RecordBatches)
}

func (p *producers) replacesSettings() {
	replace := func(version int16, validateOnly bool, name, value string) error {
		request := &kmsg.AlterConfigsRequest{Version: version, ValidateOnly: validateOnly}
		request.Resources = []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}
		return kerr.ErrorForCode(kafkatest.Do[*kmsg.AlterConfigsResponse](p.conns[0], request).Resources[0].ErrorCode)
	}
	settings := func() []string {
		request := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			ConfigNames: []string{"delete.retention.ms", "retention.ms"},
		}}}
		found := kafkatest.Do[*kmsg.DescribeConfigsResponse](p.conns[0], request).Resources[0].Configs
		return []string{*found[0].Value, *found[1].Value}
	}

	require.NoError(p, replace(0, false, "retention.ms", "3600000"))
	require.NoError(p, replace(1, true, "retention.ms", "1000"))
	require.Equal(p, kerr.InvalidConfig, replace(1, false, "retention.bytes", "1"))
	require.Equal(p, []string{"86400000", "3600000"}, settings())

	require.NoError(p, replace(2, false, "delete.retention.ms", "5000"))
	require.Equal(p, []string{"5000", "-1"}, settings())
}

func (p *producers) documentsVersions() {
	var served []string
	for _, api := range kafkatest.Do[*kmsg.ApiVersionsResponse](p.conns[0], &kmsg.ApiVersionsRequest{}).ApiKeys {
		entry := fmt.Sprintf("%s %d–%d", kmsg.NameForKey(api.ApiKey), api.MinVersion, api.MaxVersion)
		served = append(served, strings.TrimSuffix(entry, "–0"))
	}

	page, err := os.ReadFile(testkit.Path(p, "docs/reference/kafka.md"))
	require.NoError(p, err)
	table := regexp.MustCompile(`(?s)### Request versions\n\n(.*?)\n\n`).FindSubmatch(page)
	require.NotNil(p, table)
	require.ElementsMatch(p, served, regexp.MustCompile(`\w+ \d+(–\d+)?`).FindAllString(string(table[1]), -1))

	p.conns[0].Send(&kmsg.ElectLeadersRequest{})
	p.conns[0].RequireClosed()
}
