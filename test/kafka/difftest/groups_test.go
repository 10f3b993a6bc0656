package difftest

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

// member is what a consumer knows about itself. It subscribes to the topic that has its group's name.
type member struct {
	group, id  string
	instance   *string
	generation int32
	// name is in its metadata, and tells members apart in a response.
	name string
}

func outsider(group string) member { return member{group: group, generation: -1} }

func commitment(m member, p partition, offset int64, metadata string) *kmsg.OffsetCommitRequest {
	offsets := []kmsg.OffsetCommitRequestTopicPartition{
		{Partition: p.number, Offset: offset, LeaderEpoch: -1, Metadata: &metadata},
	}
	return &kmsg.OffsetCommitRequest{
		Version: 8, Group: m.group, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: p.topic, Partitions: offsets}},
	}
}

func (s *session) commit(m member, p partition, offset int64, metadata string) {
	s.do(commitment(m, p, offset, metadata))
}

// committed asks for the stable offset of one partition, and then for all offsets.
func (s *session) committed(group string, p partition) {
	topics := []kmsg.OffsetFetchRequestTopic{{Topic: p.topic, Partitions: []int32{p.number}}}
	s.do(&kmsg.OffsetFetchRequest{Version: 7, Group: group, Topics: topics, RequireStable: true})
	s.do(&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group}}})
}

func (s *session) deleteOffset(group string, p partition) {
	s.do(&kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: p.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: p.number}},
	}}})
}

func (s *session) deleteGroup(group string) {
	s.do(&kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}})
}

func (s *session) describeGroup(group string) {
	s.do(&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{group}})
}

func (m member) joining() *kmsg.JoinGroupRequest {
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{m.group}, UserData: []byte(m.name)}
	return &kmsg.JoinGroupRequest{
		Version: 9, Group: m.group, MemberID: m.id, InstanceID: m.instance, ProtocolType: "consumer",
		SessionTimeoutMillis: 10 * timeoutMillis, RebalanceTimeoutMillis: timeoutMillis,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata.AppendTo(nil)}},
	}
}

func (s *session) join(m member) member {
	response := s.do(m.joining()).(*kmsg.JoinGroupResponse)
	m.id, m.generation = response.MemberID, response.Generation
	return m
}

// sync assigns each of the given members its name.
func (s *session) sync(m member, assigned ...member) {
	request := &kmsg.SyncGroupRequest{
		Version: 5, Group: m.group, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
		ProtocolType: new("consumer"), Protocol: new("range"),
	}
	for _, other := range assigned {
		assignment := kmsg.SyncGroupRequestGroupAssignment{MemberID: other.id, MemberAssignment: []byte(other.name)}
		request.GroupAssignment = append(request.GroupAssignment, assignment)
	}
	s.do(request)
}

func (s *session) heartbeat(m member) {
	s.do(&kmsg.HeartbeatRequest{
		Version: 4, Group: m.group, MemberID: m.id, InstanceID: m.instance, Generation: m.generation,
	})
}

func (s *session) leave(m member) {
	members := []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}
	s.do(&kmsg.LeaveGroupRequest{Version: 5, Group: m.group, Members: members})
}

// act sends what a running consumer sends, and describes its group.
func (s *session) act(m member, p partition) {
	s.heartbeat(m)
	s.commit(m, p, 1, s.step)
	s.committed(m.group, p)
	s.describeGroup(m.group)
	s.sync(m, m)
}

func (s *session) offsets() {
	const group = "offsets"
	p := s.at("no group").create(group, 2)
	stranger := member{group: group, id: "stranger", generation: 1}
	s.act(stranger, p)
	s.leave(stranger)
	s.deleteOffset(group, p)
	s.deleteGroup(group)

	for _, offset := range []int64{0, 100, -1, -5, 3} {
		s.at("commit of %d", offset).commit(outsider(group), p, offset, "é")
		s.committed(group, p)
	}
	for _, size := range []int{4096, 4097} {
		s.at("metadata of %d bytes", size).commit(outsider(group), p, int64(size), strings.Repeat("m", size))
		s.committed(group, p)
	}

	s.at("group without members").describeGroup(group)
	for number := range int32(3) {
		s.deleteOffset(group, partition{p.topic, number})
	}
	s.committed(group, p)
	s.commit(outsider(group), p, 1, "")
	s.at("deleted group").deleteGroup(group)
	s.committed(group, p)
	s.describeGroup(group)

	s.at("empty group name").join(outsider(""))
	s.commit(outsider(""), p, 1, "")
}

func (s *session) membership() {
	const group = "members"
	p := s.at("first join").create(group, 1)
	first := s.join(s.join(member{group: group, name: "first"}))
	s.at("before the assignment").act(first, p)
	s.at("stable").act(first, p)
	s.do(&kmsg.ListGroupsRequest{Version: 5, StatesFilter: []string{"Stable"}, TypesFilter: []string{"Classic"}})
	s.do(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"consumer"}})
	s.deleteGroup(group)
	s.deleteOffset(group, p)
	s.at("outsider").act(outsider(group), p)
	s.at("unknown member").join(member{group: group, id: "stranger"})

	for i, fault := range []func(*kmsg.JoinGroupRequest){
		func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 5999 },
		func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1_800_001 },
		func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" },
		func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Name = "sticky" },
		func(r *kmsg.JoinGroupRequest) { r.Protocols = nil },
	} {
		request := outsider(group).joining()
		fault(request)
		s.at("bad join %d", i).do(request)
	}

	second := s.at("second join").join(member{group: group, name: "second"})
	waiting := kafkatest.Dial(s, s.conn.RemoteAddr().String())
	waiting.Send(second.joining())
	s.await(func() bool {
		s.heartbeat(first)
		return s.last().has(kerr.RebalanceInProgress)
	})
	s.at("rebalancing").act(first, p)

	outdated := first
	first = s.at("two members").join(first)
	s.record(waiting.Receive(second.joining()))
	second.generation = first.generation
	s.sync(first, first, second)
	s.act(second, p)
	s.join(second)
	s.at("old generation").act(outdated, p)

	s.at("leader left").leave(first)
	s.leave(first)
	s.act(second, p)
	second = s.join(second)
	s.at("all left").leave(second)
	s.act(second, p)
	s.deleteGroup(group)
}

func (s *session) staticMembers() {
	static := member{group: "static", name: "static", instance: new("instance")}
	p := s.at("static member").create(static.group, 1)
	old := s.join(static)
	s.act(old, p)

	s.at("restarted static member").act(s.join(static), p)
	s.at("replaced static member").act(old, p)
	s.join(old)
	s.leave(old)
	s.at("removed static member").leave(static)
	s.describeGroup(static.group)
}
