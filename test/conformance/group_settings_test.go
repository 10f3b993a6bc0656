package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const groupSettingsForm = "{delivery:=partition|=key|=message,maxInFlight:int,ratePerSecond:any,paused:bool," +
	"topics:any,filter:string,maxOpen:int,fair:bool,maxInFlightPerPartition:int,historySeconds:int}"

func groupSettingsPath(queue string) string { return "/api/v1/consumer-groups/g/queues/" + queue }

// configureGroup changes the group g. If that is new, it starts at the first message.
func configureGroup(t testing.TB, s *server, queue string, settings object) *answer {
	t.Helper()
	settings["subscriptionMode"] = "all"
	return s.call(t, "PUT", groupSettingsPath(queue), settings).is(t, 200, groupSettingsForm)
}

func TestGroupSettingsAreMerged(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("settings")
	s.get(t, groupSettingsPath(q)).is(t, 404, "{error:string}")

	const others = `"topics":[],"filter":"",` +
		`"maxOpen":150000,"fair":false,"maxInFlightPerPartition":0,"historySeconds":0}`
	for _, step := range []struct {
		change object
		want   string
	}{
		{object{}, `{"delivery":"partition","maxInFlight":0,"ratePerSecond":0,"paused":false,` + others},
		{
			object{"delivery": "key", "maxInFlight": 5},
			`{"delivery":"key","maxInFlight":5,"ratePerSecond":0,"paused":false,` + others,
		},
		{
			object{"ratePerSecond": 0.25, "paused": true},
			`{"delivery":"key","maxInFlight":5,"ratePerSecond":0.25,"paused":true,` + others,
		},
		{
			object{"maxInFlight": nil, "paused": nil},
			`{"delivery":"key","maxInFlight":0,"ratePerSecond":0.25,"paused":false,` + others,
		},
	} {
		require.JSONEq(t, step.want, string(configureGroup(t, s, q, step.change).body))
		require.JSONEq(t, step.want, string(s.get(t, groupSettingsPath(q)).is(t, 200, groupSettingsForm).body))
	}
	s.get(t, "/api/v1/resources/queues/"+q).is(t, 200, "{id:uuid}")
}

func TestInvalidGroupSettingsChangeNothing(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("invalid")
	before := configureGroup(t, s, q, object{"delivery": "partition"})

	for name, value := range (object{"delivery": "keys", "ratePerSecond": -1, "maxInFlight": 1}) {
		s.call(t, "PUT", groupSettingsPath(q), object{name: value, "paused": true}).refuses(t, 400, name)
	}
	require.Equal(t, before.body, s.get(t, groupSettingsPath(q)).body)
}

func TestAConfiguredGroupStartsWhereItsFirstPopSays(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("start")
	push(t, s, q, "p", "before")
	s.call(t, "PUT", groupSettingsPath(q), object{"delivery": "message"}).is(t, 200, groupSettingsForm)
	push(t, s, q, "p", "after")

	require.Equal(t, []string{"before", "after"}, transactions(t, pop(t, s, q, inMode("message"))))
}

func TestAPausedGroupDoesNotPauseOthers(t *testing.T) {
	t.Parallel()
	for _, mode := range deliveryModes {
		s, q := plainServer.get(t), unique("paused")
		push(t, s, q, "p", "1")
		configureGroup(t, s, q, object{"delivery": mode, "paused": true})

		popsNothing(t, s, q, inMode(mode))
		pop(t, s, q, "consumerGroup=other&subscriptionMode=all")

		configureGroup(t, s, q, object{"paused": false})
		s.get(t, popPath(q, inMode(mode))).is(t, 200, poppedForm)
	}
}

func TestMaxInFlightHoldsOverAllBrokers(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("inflight")
	push(t, s, q, "p", "1", "2", "3", "4")
	configureGroup(t, s, q, object{"delivery": "message", "maxInFlight": 2})

	first := pop(t, s, q, inMode("message"))
	require.Equal(t, []string{"1", "2"}, transactions(t, first))
	popsNothingAnywhere(t, s, q, inMode("message"))

	settle(t, s, first, 1, "completed")
	require.Equal(t, []string{"3"}, transactions(t, pop(t, s, q, inMode("message"))))
}

func TestRatePerSecondHoldsOverAllBrokers(t *testing.T) {
	t.Parallel()
	for _, mode := range deliveryModes {
		s, q := plainServer.get(t), unique("rate")
		push(t, s, q, "p", "1", "2")
		configureGroup(t, s, q, object{"delivery": mode, "ratePerSecond": 0.0001})

		burst := pop(t, s, q, inMode(mode))
		require.Equal(t, []string{"1"}, transactions(t, burst), mode)
		ackAll(t, s, burst)
		popsNothingAnywhere(t, s, q, inMode(mode))

		configureGroup(t, s, q, object{"ratePerSecond": nil})
		require.Equal(
			t,
			[]string{"2"},
			transactions(t, s.get(t, popPath(q, inMode(mode))).is(t, 200, poppedForm)),
			mode,
		)
	}
}

func TestTheModeChangesOnlyIfNoMessageIsSkippedOrRepeated(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("change")
	push(t, s, q, "p", "1", "2", "3", "4")
	ackAll(t, s, pop(t, s, q, inMode("partition")+"&batch=1"))

	configureGroup(t, s, q, object{"delivery": "message"})
	popped := pop(t, s, q, inMode("message")+"&batch=2")
	require.Equal(t, []string{"2", "3"}, transactions(t, popped))

	settle(t, s, popped, 1, "completed")
	s.call(t, "PUT", groupSettingsPath(q), object{"delivery": "partition"}).
		is(t, 409, "{error:string,code:=delivery_change}")

	settle(t, s, popped, 0, "completed")
	configureGroup(t, s, q, object{"delivery": "partition"})
	require.Equal(t, []string{"4"}, transactions(t, pop(t, s, q, inMode("partition"))))
}

func TestGroupSettingsAndOpenMessagesBelongToATenant(t *testing.T) {
	t.Parallel()
	s, q, run := tenantServer.get(t), unique("own"), unique("")[1:13]
	ours := s.with("x-queen-tenant", "aaaaaaaa-0000-4000-8000-"+run)
	theirs := s.with("x-queen-tenant", "bbbbbbbb-0000-4000-8000-"+run)
	push(t, ours, q, "p", "1", "2")
	before := configureGroup(t, ours, q, object{"delivery": "message"})
	popped := pop(t, ours, q, inMode("message")+"&batch=1")

	theirs.get(t, groupSettingsPath(q)).is(t, 404, "{error:string}")
	got := ackAndPop(t, theirs, popped, object{"queue": q, "delivery": "message", "subscriptionMode": "all"})
	require.Equal(t, false, got.at(t, "results", 0, "success"))
	require.Nil(t, got.at(t, "pop"))
	configureGroup(t, theirs, q, object{"paused": true})

	require.Equal(t, before.body, ours.get(t, groupSettingsPath(q)).body)
	require.Equal(t, false, settle(t, ours, popped, 0, "completed").at(t, 0, "noop"))
}
