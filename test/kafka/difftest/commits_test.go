package difftest

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// commitTarget is the partition of all commits in the scenario commitsByState.
var commitTarget = partition{"committing", 0}

// commitRule gives the responses to the commits in some steps of commitsByState.
type commitRule struct {
	// state and sender are patterns for the two parts of a step.
	state, sender        string
	plain, transactional string
}

const (
	accepted          = "ok"
	unknownMember     = "UNKNOWN_MEMBER_ID"
	fencedInstance    = "FENCED_INSTANCE_ID"
	illegalGeneration = "ILLEGAL_GENERATION"

	statesWithoutMembers = "absent|simple|pending|empty classic|empty consumer"
	classicStates        = "completing|stable classic|preparing"
	consumerStates       = "stable consumer|reconciling|away"
)

// commitRules apply in order. TestResponsesMatchApacheKafka runs the same scenario against Apache Kafka.
var commitRules = []commitRule{
	{statesWithoutMembers, `.*, generation -[12]`, accepted, accepted},
	{statesWithoutMembers, `.*`, unknownMember, unknownMember},

	{classicStates, `no member, no instance, generation -[12]`, unknownMember, accepted},
	{classicStates, `(no|other) member, own instance, .*`, fencedInstance, fencedInstance},
	{classicStates, `(no|other) member, .*|.*other instance.*`, unknownMember, unknownMember},
	{"completing", `.*, current generation`, "REBALANCE_IN_PROGRESS", accepted},
	{classicStates, `.*, current generation`, accepted, accepted},
	{classicStates, `.*`, illegalGeneration, illegalGeneration},

	{consumerStates, `no member, no instance, generation -1`, unknownMember, accepted},
	{consumerStates, `(no|other) member, .*`, unknownMember, unknownMember},
	{"stable consumer|reconciling", `.*, current generation`, accepted, accepted},
	{"away", `.*, generation -2`, accepted, accepted},
	{consumerStates, `.*`, "STALE_MEMBER_EPOCH", illegalGeneration},
}

func (r commitRule) matches(step string) bool {
	return regexp.MustCompile("^commit to (" + r.state + ") group: (" + r.sender + ")$").MatchString(step)
}

func TestCommitsInEveryStateOfAGroup(t *testing.T) {
	t.Parallel()
	cluster := testkit.StartKafkaCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)
	s := &session{T: t, conn: kafkatest.Dial(t, cluster.KafkaAddresses()[0]), firstEpochs: map[string]int32{}}
	s.commitsByState()

	const result = ".Topics[committing].Partitions[0]"
	isUsed := make([]bool, len(commitRules))
	for _, response := range s.transcript {
		plain, isPlain := response.fields["OffsetCommit"+result]
		transactional, isTransactional := response.fields["TxnOffsetCommit"+result]
		if !isPlain && !isTransactional {
			continue
		}

		i := slices.IndexFunc(commitRules, func(r commitRule) bool { return r.matches(response.step) })
		require.GreaterOrEqual(t, i, 0, "no rule for %s", response.step)
		isUsed[i] = true
		if isPlain {
			assert.Equal(t, commitRules[i].plain, plain, "plain %s", response.step)
		} else {
			assert.Equal(t, commitRules[i].transactional, transactional, "transactional %s", response.step)
		}
	}
	require.NotContains(t, isUsed, false)
}

// commitsByState takes a group of each protocol through its states, and commits in each as every kind of sender.
func (s *session) commitsByState() {
	s.at("commits by state").create(commitTarget.topic, 2)
	s.tryCommits("absent", member{id: "former", instance: new("own"), generation: 1})

	s.consumerStates()
	s.classicStates()
}

func (s *session) classicStates() {
	m := member{group: "committing-classic", id: "former", instance: new("own"), generation: 1}
	s.at("commit to simple group: no member, no instance, generation -1").commit(outsider(m.group), commitTarget, 1, "")
	s.tryCommits("simple", m)

	second := s.at("pending member").join(member{group: m.group})
	s.tryCommits("pending", member{group: m.group, id: second.id, instance: m.instance, generation: 1})
	s.leave(second)

	m = s.at("static join").join(member{group: m.group, instance: m.instance})
	s.tryCommits("completing", m)
	s.sync(m, m)
	s.tryCommits("stable classic", m)

	second = s.at("second join").join(member{group: m.group})
	waiting := kafkatest.Dial(s, s.conn.RemoteAddr().String())
	waiting.Send(second.joining())
	s.await(func() bool {
		s.heartbeat(m)
		return s.last().has(kerr.RebalanceInProgress)
	})
	s.tryCommits("preparing", m)

	s.at("all leave").leave(m)
	waiting.Receive(second.joining())
	s.leave(second)
	s.tryCommits("empty classic", m)
}

func (s *session) consumerStates() {
	a, b := newConsumer(commitTarget.topic, "a"), newConsumer(commitTarget.topic, "b")
	a.instance = new("own")
	a = s.at("static consumer").awaitShare(s.beat(a, a.full()), 2)
	s.tryCommits("stable consumer", a.member)

	b = s.at("second consumer").beat(b, b.full())
	a = s.beat(a, a.owning())
	s.tryCommits("reconciling", a.member)

	s.at("static consumer away").beat(a, a.withEpoch(-2).brief())
	s.tryCommits("away", a.member)

	s.at("all leave").leave(member{group: a.group, instance: a.instance})
	s.beat(b, b.withEpoch(-1).brief())
	s.tryCommits("empty consumer", a.member)
}

// namedSender is a sender of commits, with a description of how it differs from a member.
type namedSender struct {
	member
	description string
}

// sendersLike returns every combination of member ID, instance ID and generation, each missing, right or wrong.
func sendersLike(m member) []namedSender {
	kinds := []string{"no", "own", "other"}
	ids := []string{"", m.id, "other"}
	instances := []*string{nil, m.instance, new("other")}
	ages := []string{"generation -2", "generation -1", "previous generation", "current generation", "next generation"}
	generations := []int32{-2, -1, m.generation - 1, m.generation, m.generation + 1}

	var senders []namedSender
	for i, id := range ids {
		for j, instance := range instances {
			for k, generation := range generations {
				senders = append(senders, namedSender{
					member:      member{group: m.group, id: id, instance: instance, generation: generation},
					description: fmt.Sprintf("%s member, %s instance, %s", kinds[i], kinds[j], ages[k]),
				})
			}
		}
	}
	return senders
}

// tryCommits commits as all senders like m, without and within a transaction. If m has no group, each gets a new one.
func (s *session) tryCommits(state string, m member) {
	p := s.at("member in a transaction").initProducer(newProducer("commits to "+state), timeoutMillis)
	if m.group != "" {
		s.addGroup(p, m.group)
	}

	for _, sender := range sendersLike(m) {
		s.at("commit to %s group: %s", state, sender.description)
		if m.group == "" {
			sender.group = sender.description
			s.addGroup(p, sender.group)
		}

		s.commitAs(p, sender.member, commitTarget, 2)
		request := commitment(sender.member, commitTarget, 1, "")
		request.Version = 9
		s.do(request)
	}
	s.at("member in a transaction").end(p, false)
}
