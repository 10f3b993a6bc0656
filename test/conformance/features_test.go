package conformance

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// serving skips the test if the brokers lack an optional feature.
func serving(t *testing.T, path string) *server {
	t.Parallel()
	s := plainServer.get(t)
	if s.get(t, path).status == http.StatusNotFound {
		t.Skip("not served: " + path)
	}
	return s
}

func TestKeyValueStore(t *testing.T) {
	s, key := serving(t, "/api/v1/kv/conformance/k"), unique("a/b")
	path := "/api/v1/kv/conformance/" + key
	version := s.call(t, "PUT", path, object{"value": 5, "ttlSeconds": 600}).number(t, "version")
	require.Equal(t, fmt.Sprintf(`"%d"`, version), s.get(t, path).header.Get("ETag"))

	incr := object{"op": "incr", "ns": "conformance", "key": key, "delta": 2, "max": 8, "forever": true, "required": true}
	require.Equal(t, 7, s.post(t, "/api/v1/kv", list{incr}).number(t, "results", 0, "value"))
	s.post(t, "/api/v1/kv", object{"operations": list{incr}}).is(t, 200, "{ok:false,reason:=kv_precondition,failedIndex:int,kvReason:=limit,version:int,value:int}")
	require.Equal(t, "version", s.call(t, "DELETE", path, object{"expect": version}).text(t, "reason"))

	queue := unique("kv")
	rolledBack := s.post(t, "/api/v1/transaction", object{"operations": list{pushOperation(item(queue, "p", "t", 1))}, "kv": list{incr}})
	require.Equal(t, 1, rolledBack.number(t, "failedIndex"))
	popsNothing(t, s, queue, "")

	require.Len(t, s.post(t, "/api/v1/resources/kv/list", object{"namespace": "conformance", "prefix": key}).items(t, "rows"), 1)
	require.Equal(t, true, s.delete(t, path).at(t, "applied"))
	require.Equal(t, false, s.get(t, path).at(t, "found"))
}

func TestTimers(t *testing.T) {
	s, queue := serving(t, "/api/v1/timers/conformance"), unique("timers")
	schedule := func(key string, delay int) *answer {
		return s.post(t, "/api/v1/timers", list{object{"op": "schedule", "queue": queue, "timerKey": key, "txn": key, "delayMs": delay, "payload": "Nw=="}})
	}
	schedule("a", 600_000)
	schedule("b", 600_000)
	popsNothing(t, s, queue, "")
	require.Len(t, s.get(t, "/api/v1/timers/"+queue).items(t, "rows"), 2)
	require.Equal(t, "cancelled", s.delete(t, "/api/v1/timers/"+queue+"/b").text(t, "status"))

	again := schedule("a", 50)
	require.Equal(t, "rescheduled", again.text(t, "results", 0, "status"))
	popped := s.get(t, "/api/v1/pop/queue/"+queue+"?wait=true")
	require.Equal(t, again.text(t, "results", 0, "messageId"), popped.text(t, "messages", 0, "id"))
	require.Equal(t, 7, popped.number(t, "messages", 0, "data"))
	require.Equal(t, "absent", s.delete(t, "/api/v1/timers/"+queue+"/a").text(t, "status"))
}

func TestSchedules(t *testing.T) {
	s, name := serving(t, "/api/v1/schedules"), unique("schedule")
	next := s.call(t, "PUT", "/api/v1/schedules/"+name, object{"cron": "@every 1s", "queue": name, "catchUp": "all"}).text(t, "nextAt")
	defer s.delete(t, "/api/v1/schedules/"+name)
	require.Equal(t, "schedule:"+name+":"+next[:19]+"Z", s.get(t, "/api/v1/pop/queue/"+name+"?wait=true").text(t, "messages", 0, "transactionId"))
}

func TestEphemeralQueues(t *testing.T) {
	const path = "/api/v1/ephemeral/"
	s, queue := serving(t, path+"queues"), unique("ephemeral")
	defer s.delete(t, path+"queue/"+queue)
	eventually(t, 30*time.Second, "all brokers agree on the owner", func() bool {
		s.post(t, path+"reset", object{"queue": queue})
		pushed := s.post(t, path+"push", object{"queue": queue, "messages": list{object{"payload": 7}}}).status == http.StatusCreated
		for i := 0; pushed && i < 6; i++ {
			pushed = len(s.get(t, fmt.Sprint(path, "pop?partition=Default&queue=", queue, "&group=", i)).items(t, "messages")) == 1
		}
		return pushed
	})
	for attempt, step := range [][2]string{{"retry", "redelivered"}, {"completed", "acked"}} {
		popped := s.get(t, path+"pop?queue="+queue).is(t, 200, "{queue:string,messages:[{id:string,partition:=Default,attempts:int,payload:int}]}")
		require.Equal(t, attempt+1, popped.number(t, "messages", 0, "attempts"))
		acked := s.post(t, path+"ack", object{"queue": queue, "acks": list{object{"id": popped.text(t, "messages", 0, "id"), "status": step[0]}}})
		require.Equal(t, step[1], acked.text(t, "results", 0, "outcome"))
	}
	require.Empty(t, s.get(t, path+"pop?queue="+queue).items(t, "messages"))
}
