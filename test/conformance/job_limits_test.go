package conformance

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJobSettingsAreMergedAndResetByNull(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("settings")
	defaults := configureGroup(t, s, q, object{"delivery": "key"})
	highest := object{
		"maxOpen": json.Number("5000000"), "fair": true,
		"maxInFlightPerPartition": json.Number("2147483647"), "historySeconds": json.Number("2592000"),
	}

	for name, value := range highest {
		require.Equal(t, value, configureGroup(t, s, q, object{name: value}).at(t, name))
	}
	for name, value := range highest {
		require.Equal(t, value, s.get(t, groupSettingsPath(q)).at(t, name))
		configureGroup(t, s, q, object{name: nil})
	}
	require.Equal(t, defaults.body, s.get(t, groupSettingsPath(q)).body)
}

func TestInvalidJobSettingsNameTheirLimitAndChangeNothing(t *testing.T) {
	t.Parallel()
	s, q, absent := plainServer.get(t), unique("invalid"), unique("absent")
	before := configureGroup(t, s, q, object{"delivery": "key", "maxOpen": 10, "historySeconds": 60})

	for _, setting := range []struct {
		name, limit string
		values      list
	}{
		{"maxOpen", "5000000", list{-1, 0, 5_000_001, 1.5, 1e30, "many", true}},
		{"maxInFlightPerPartition", "2147483647", list{-1, int64(1) << 31, 0.5, list{}}},
		{"historySeconds", "2592000", list{-1, 2_592_001, "1h"}},
		{"fair", "", list{1, "yes", object{}}},
	} {
		for _, value := range setting.values {
			body := object{setting.name: value, "paused": true, "delivery": "key"}
			s.call(t, "PUT", groupSettingsPath(q), body).refuses(t, 400, setting.name, setting.limit)
			s.call(t, "PUT", groupSettingsPath(absent), body).refuses(t, 400, setting.name, setting.limit)
		}
	}
	require.Equal(t, before.body, s.get(t, groupSettingsPath(q)).body)
	s.get(t, "/api/v1/resources/queues/"+absent).refuses(t, 404)
}

func TestJobSettingsNeedKeyOrMessageDelivery(t *testing.T) {
	t.Parallel()
	for name, value := range (object{"maxOpen": 9, "fair": true, "maxInFlightPerPartition": 1, "historySeconds": 1}) {
		s, q := plainServer.get(t), unique("mode")
		before := configureGroup(t, s, q, object{"delivery": "partition"})
		s.call(t, "PUT", groupSettingsPath(q), object{name: value}).refuses(t, 400, name, "delivery")

		configureGroup(t, s, q, object{"delivery": "message", name: value})
		s.call(t, "PUT", groupSettingsPath(q), object{"delivery": "partition"}).refuses(t, 400, name, "delivery")
		require.Equal(t, before.body, s.call(t, "PUT", groupSettingsPath(q), string(before.body)).body)
	}
}

// perPartition counts the popped messages.
func perPartition(t testing.TB, popped *answer) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for i := range popped.items(t, "messages") {
		counts[popped.text(t, "messages", i, "partition")]++
	}
	return counts
}

func TestJobsThatWaitForARetryStopOnlyTheirPartition(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, object{"delivery": "message", "maxOpen": 4}).onOneBroker()
	q.push("a", "b", "c", "d", "e", "f")
	popped := q.pop("", "a", "b", "c", "d")
	for i := range 4 {
		q.ack(popped, i, "failed", object{"delayMs": hourMs})
	}
	q.popsNothing()

	push(t, q.s, q.name, "other", "first", "second")
	ackAll(t, q.s, q.pop("", "first"))
	ackAll(t, q.s, q.pop("", "second"))

	q.cancel("a", "cancelled")
	q.pop("", "e")
	configureGroup(t, q.s, q.name, object{"maxOpen": nil})
	q.pop("", "f")
}

func TestJobsBehindAFailingKeyStopOnlyTheirPartition(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, object{"maxOpen": 24})
	q.push(append(numbered("a", 40), "b")...)
	q.ack(q.pop("", "a-0"), 0, "failed", object{"delayMs": hourMs})
	q.popsNothing()
	q.status("a-24", "state:=unread")

	push(t, q.s, q.name, "other", "healthy")
	q.pop("", "healthy")
	configureGroup(t, q.s, q.name, object{"maxOpen": 100})
	q.pop("", "b")
}

func TestOpenJobsDoNotStarveAnUnreadPartition(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t, nil).onOneBroker()
	q.push(numbered("a", 50)...)
	ackAll(t, q.s, q.pop("", "a-0"))
	q.status("a-49", "state:=behind_key")
	push(t, q.s, q.name, "other", "late")

	var delivered []string
	for range 4 {
		popped := pop(t, q.s, q.name, inMode("key")+"&batch=1")
		delivered = append(delivered, transactions(t, popped)...)
		ackAll(t, q.s, popped)
	}
	require.Contains(t, delivered, "late")
}

func TestFairSplitsAPopOverOpenAndUnreadJobs(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"key", "message"} {
		q := newJobQueue(t, object{"delivery": mode, "fair": true}).onOneBroker()
		push(t, q.s, q.name, "open", numbered("o", 10)...)
		popped := q.pop("", numbered("o", 10)...)
		for i := range 10 {
			q.ack(popped, i, "retry", nil)
		}
		push(t, q.s, q.name, "large", numbered("l", 100)...)
		push(t, q.s, q.name, "small", numbered("s", 4)...)

		for _, want := range []map[string]int{
			{"open": 3, "large": 3, "small": 3}, {"open": 4, "large": 4, "small": 1}, {"open": 3, "large": 6},
		} {
			require.Equal(t, want, perPartition(t, pop(t, q.s, q.name, inMode(mode)+"&batch=9")), mode)
		}
	}
}

func TestJobsInFlightPerPartitionAreLimitedOverAllBrokers(t *testing.T) {
	t.Parallel()
	for _, fair := range []bool{false, true} {
		q := newJobQueue(t, object{"maxInFlightPerPartition": 2, "fair": fair})
		q.push("a1", "a2", "a3", "b", "c")
		first := q.pop("perKey=3", "a1", "a2")
		q.popsNothing()
		push(t, q.s, q.name, "other", "x", "y", "z")
		q.pop("", "x", "y")

		waiting := q.startGet(popPath(q.name, inMode("key")+"&wait=true"))
		q.cancel("a2", "cancelling")
		q.popsNothing()
		q.ack(first, 0, "completed", nil)
		require.Equal(t, []string{"b"}, transactions(t, waiting().is(t, 200, poppedForm)))
		q.popsNothing()
	}
}

func TestJobSettingsOutlastTheChoiceOfAMode(t *testing.T) {
	t.Parallel()
	s := plainServer.get(t)
	for name, choose := range map[string]func(queue string){
		"by a pop":     func(q string) { popsNothing(t, s, q, inMode("key")) },
		"by a setting": func(q string) { configureGroup(t, s, q, object{"delivery": "key"}) },
	} {
		q := unique("unset")
		configureGroup(t, s, q, object{"historySeconds": 600, "fair": true})
		choose(q)

		got := s.get(t, groupSettingsPath(q)).is(t, 200, "{delivery:=key,fair:true}")
		require.Equal(t, 600, got.number(t, "historySeconds"), name)
	}
}
