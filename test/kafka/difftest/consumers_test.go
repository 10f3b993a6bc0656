package difftest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

type heartbeat = kmsg.ConsumerGroupHeartbeatRequest

// consumer is a member in the consumer protocol. Its generation is its epoch.
type consumer struct {
	member
	owned []kmsg.ConsumerGroupHeartbeatRequestTopic
}

func newConsumer(group, id string) consumer { return consumer{member: member{group: group, id: id}} }

func (c consumer) withEpoch(epoch int32) consumer {
	c.generation = epoch
	return c
}

// brief returns a heartbeat that reports no change.
func (c consumer) brief() *heartbeat {
	return &heartbeat{
		Version: 1, Group: c.group, MemberID: c.id, MemberEpoch: c.generation, InstanceID: c.instance,
		RebalanceTimeoutMillis: -1,
	}
}

// owning returns a heartbeat that confirms the last assignment.
func (c consumer) owning() *heartbeat {
	request := c.brief()
	request.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, c.owned...)
	return request
}

// full returns the heartbeat for a join or after an error. The range assignor leaves the broker no choice.
func (c consumer) full() *heartbeat {
	request := c.owning()
	request.RebalanceTimeoutMillis = timeoutMillis
	request.SubscribedTopicNames = []string{c.group}
	request.ServerAssignor = new("range")
	return request
}

// beat sends a heartbeat, and returns what the member knows afterwards.
func (s *session) beat(c consumer, request *heartbeat) consumer {
	response := s.do(request).(*kmsg.ConsumerGroupHeartbeatResponse)
	if response.ErrorCode != 0 {
		return c
	}

	if s.firstEpochs[c.group] == 0 {
		s.firstEpochs[c.group] = response.MemberEpoch
	}
	s.countEpochs(c.group)
	c.id, c.generation = *response.MemberID, response.MemberEpoch
	if response.Assignment == nil {
		return c
	}

	c.owned = nil
	for _, topic := range response.Assignment.Topics {
		c.owned = append(c.owned, kmsg.ConsumerGroupHeartbeatRequestTopic(topic))
	}
	return c
}

// countEpochs makes the epochs of the last response relative to the group's first, which each broker chooses.
func (s *session) countEpochs(group string) {
	for path, value := range s.last().fields {
		epoch, _ := strconv.Atoi(value)
		if strings.HasSuffix(path, "Epoch") && epoch > 0 {
			s.last().fields[path] = fmt.Sprintf("first%+d", epoch-int(s.firstEpochs[group]))
		}
	}
}

// awaitShare sends heartbeats until the member has confirmed that many partitions. It records none of them.
func (s *session) awaitShare(c consumer, count int) consumer {
	s.await(func() bool {
		owned := 0
		for _, topic := range c.owned {
			owned += len(topic.Partitions)
		}
		c = s.beat(c, c.owning())
		return owned == count
	})
	return c
}

func (s *session) describeConsumers(group string) {
	request := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{group}}
	response := kafkatest.Do[*kmsg.ConsumerGroupDescribeResponse](s.conn, request)
	slices.SortFunc(response.Groups[0].Members, func(a, b kmsg.ConsumerGroupDescribeResponseGroupMember) int {
		return strings.Compare(a.MemberID, b.MemberID)
	})
	s.record(response)
	s.countEpochs(group)
}

// useOffsets commits to the partitions in one request, and fetches the group's offsets.
func (s *session) useOffsets(m member, numbers ...int32) {
	request := commitment(m, partition{m.group, numbers[0]}, 1, "")
	request.Version = 9
	topic := &request.Topics[0]
	for _, number := range numbers[1:] {
		further := topic.Partitions[0]
		further.Partition = number
		topic.Partitions = append(topic.Partitions, further)
	}
	s.do(request)

	wanted := kmsg.OffsetFetchRequestGroup{Group: m.group, MemberEpoch: m.generation}
	if m.id != "" {
		wanted.MemberID = &m.id
	}
	s.do(&kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{wanted}})
}

// tryEpochs uses the offsets of both partitions with the member's epoch, the two before it and the next one.
func (s *session) tryEpochs(step string, c consumer) {
	s.at("%s", step).describeConsumers(c.group)
	sender := s.initProducer(newProducer(step), timeoutMillis)
	s.addGroup(sender, c.group)

	for epoch := max(c.generation-2, s.firstEpochs[c.group]); epoch <= c.generation+1; epoch++ {
		m := c.withEpoch(epoch).member
		s.at("%s, epoch %+d", step, epoch-c.generation).useOffsets(m, 0, 1)
		for number := range int32(2) {
			s.useOffsets(m, number)
			s.commitAs(sender, m, partition{c.group, number}, 1)
		}
	}
	s.at("member in a transaction").end(sender, false)
}

func (s *session) handOver() {
	const group = "hand-over"
	s.at("first consumer").create(group, 2)
	s.describeConsumers(group)
	a, b := newConsumer(group, "a"), newConsumer(group, "b")
	s.beat(a, a.full())
	a = s.at("repeated join").beat(a, a.full())
	s.at("unchanged").beat(a, a.owning())
	s.beat(a, a.brief())
	s.beat(a, a.full())

	b = s.at("second consumer").beat(b, b.full())
	s.describeConsumers(group)
	s.do(&kmsg.ListGroupsRequest{Version: 5, StatesFilter: []string{"reconciling"}})
	s.at("lost revocation").beat(a, a.brief())
	s.beat(a, a.brief())
	s.beat(a, a.owning())
	owner := a
	a = s.beat(a, a.full())
	s.beat(b, b.brief())
	s.tryEpochs("revoking", a)

	s.at("lost epoch").beat(a, a.owning())
	s.beat(a, a.brief())
	s.beat(owner, owner.full())
	s.beat(a, a.owning())
	a = s.beat(a, a.full())
	b = s.at("handed over").beat(b, b.brief())
	s.beat(b, b.withEpoch(b.generation+1).full())
	s.tryEpochs("old owner", a)
	s.tryEpochs("new owner", b)

	s.at("consumer left").beat(b, b.withEpoch(-1).brief())
	s.beat(b, b.withEpoch(-1).brief())
	s.beat(b, b.full())
	s.useOffsets(b.member, 1)
	s.at("assigning").describeConsumers(group)
	s.at("lost assignment").beat(a, a.brief())
	s.at("brief retry").beat(a, a.owning())
	a = s.at("full retry").beat(a, a.full())
	s.beat(owner, owner.full())
	s.tryEpochs("owner again", a)

	s.at("fenced consumer joins").beat(a, newConsumer(group, "a").full())
	s.beat(b, newConsumer(group, "b").full())
	a = s.beat(a, a.brief())
	s.tryEpochs("revoking again", a)
	s.at("revoking consumer joins").beat(a, newConsumer(group, "a").full())
	s.describeConsumers(group)
}

func (s *session) consumerAdministration() {
	const group = "administered"
	p := s.at("administered consumer").create(group, 1)
	other := s.create("unsubscribed", 1)
	c := newConsumer(group, "")
	request := c.full()
	request.Version = 0
	request.RackID = new("rack")
	request.ServerAssignor = nil
	c = s.beat(c, request)
	s.useOffsets(c.member, 0, 1)
	s.useOffsets(outsider(group), 0)
	s.do(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{group, "static", ""}})
	s.countEpochs(group)
	s.do(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"Consumer"}})
	s.deleteGroup(group)
	s.deleteOffset(group, p)
	s.deleteOffset(group, other)
	s.at("consumer without an epoch").useOffsets(c.withEpoch(-1).member, 0)

	s.at("classic requests of a consumer").heartbeat(c.member)
	s.sync(c.member)
	s.commit(c.member, p, 1, "")
	s.describeGroup(group)

	s.at("removed consumer").leave(c.member)
	s.beat(c, c.full())
	s.useOffsets(c.member, 0)
	s.useOffsets(outsider(group), 0)
	s.do(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"Consumer"}})
	s.describeConsumers(group)
	s.at("deleted consumer group").deleteOffset(group, p)
	s.deleteGroup(group)
	s.describeConsumers(group)
	s.at("no consumer group").beat(c, c.full())
	s.beat(c, c.withEpoch(-1).brief())
	s.useOffsets(c.member, 0)
}

func (s *session) staticConsumers() {
	const group = "static-consumers"
	s.at("static consumer").create(group, 2)
	old, next := newConsumer(group, "old"), newConsumer(group, "next")
	old.instance, next.instance = new("instance"), new("instance")
	old = s.beat(old, old.full())
	s.beat(next, next.full())

	s.at("static consumer away").beat(old, old.withEpoch(-2).brief())
	s.beat(old, old.withEpoch(-2).brief())
	s.describeConsumers(group)
	s.beat(old, old.full())
	s.useOffsets(old.member, 0)

	next = s.at("static consumer back").beat(next, next.full())
	s.tryEpochs("static successor", next)
	s.at("replaced static consumer").beat(old, old.full())
	s.beat(old, old.withEpoch(-2).brief())
	s.useOffsets(old.member, 0)
	stranger := next
	stranger.instance = new("unknown")
	s.beat(stranger, stranger.full())

	anonymous := next.withEpoch(-2).brief()
	anonymous.InstanceID = nil // as franz-go sends it
	s.at("away without an instance ID").beat(next, anonymous)

	s.at("removed static consumer").leave(member{group: group, instance: next.instance})
	s.beat(next, next.full())
	next.owned = nil
	s.beat(next, next.withEpoch(0).full())
	s.beat(next, next.withEpoch(-1).brief())
	s.deleteGroup(group)
}

func (s *session) subscriptions() {
	const group = "subscribed"
	a := newConsumer(group, "a")
	a = s.at("missing topic").beat(a, a.full())
	s.at("created topic").create(group, 1)
	a = s.awaitShare(a, 1)
	s.at("grown topic").grow(group, 4)
	a = s.awaitShare(a, 4)
	s.describeConsumers(group)

	request := a.brief()
	request.ServerAssignor = new("uniform")
	a = s.at("other assignor").beat(a, request)
	s.describeConsumers(group)

	request = a.brief()
	request.SubscribedTopicNames = []string{}
	a = s.at("unsubscribed").beat(a, request)
	s.beat(a, a.owning())

	// Kafka resolves a pattern in the background, in an epoch of its own.
	s.at("pattern").create("subscribed-too", 1)
	b := newConsumer("pattern", "b")
	request = b.full()
	request.SubscribedTopicNames = nil
	request.SubscribedTopicRegex = new("sub.*ed")
	b = s.awaitShare(s.beat(b, request), 4)
	s.firstEpochs[b.group] = b.generation
	s.describeConsumers(b.group)

	request = b.brief()
	request.SubscribedTopicRegex = new("")
	s.at("no pattern").beat(b, request)
}

func (s *session) badHeartbeats() {
	for i, fault := range []func(*heartbeat){
		func(r *heartbeat) { r.Group = "" },
		func(r *heartbeat) { r.MemberID = "" },
		func(r *heartbeat) { r.MemberEpoch = -3 },
		func(r *heartbeat) { r.InstanceID = new("") },
		func(r *heartbeat) { r.RackID = new("") },
		func(r *heartbeat) { r.RebalanceTimeoutMillis = -1 },
		func(r *heartbeat) { r.Topics = nil },
		func(r *heartbeat) { r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{Partitions: []int32{0}}} },
		func(r *heartbeat) { r.SubscribedTopicNames = nil },
		func(r *heartbeat) { r.SubscribedTopicNames = []string{} },
		func(r *heartbeat) { r.SubscribedTopicNames = []string{"a b", ""} },
		func(r *heartbeat) { r.SubscribedTopicRegex = new("[") },
		func(r *heartbeat) { r.SubscribedTopicRegex = new("a)(b") },
		func(r *heartbeat) { r.SubscribedTopicRegex = new("(?=a)") },
		func(r *heartbeat) { r.ServerAssignor = new("sticky") },
		func(r *heartbeat) { r.ServerAssignor = new("") },
	} {
		c := newConsumer(fmt.Sprint("bad-", i), "a")
		request := c.full()
		fault(request)
		s.at("bad heartbeat %d", i).beat(c, request)
	}
}

func (s *session) protocolChanges() {
	const group = "converted"
	p := s.at("classic before consumers").create(group, 1)
	classic := s.join(s.join(member{group: group}))
	s.sync(classic)
	s.useOffsets(classic, 0)
	s.useOffsets(member{group: group, id: "stranger", generation: 1}, 0)
	s.leave(classic)

	c := newConsumer(group, "a")
	c = s.at("consumer after classic").beat(c, c.full())
	s.committed(group, p)
	worker := outsider(group).joining()
	worker.ProtocolType = "connect"
	s.do(worker)
	s.at("other protocol").record(kafkatest.Do[kmsg.Response](s.conn, outsider(group).joining()))
	s.at("classic after consumers").beat(c, c.withEpoch(-1).brief())
	classic = s.join(s.join(member{group: group}))
	delete(s.last().fields, "JoinGroup.Generation") // Kafka starts again at 1
	s.sync(classic)
	s.committed(group, p)
	s.describeConsumers(group)
	s.at("other protocol").record(kafkatest.Do[kmsg.Response](s.conn, newConsumer(group, "b").full()))

	worker.Group, worker.InstanceID = "workers", new("worker")
	s.at("consumer among workers").do(worker)
	s.do(newConsumer(worker.Group, "a").full())
}
