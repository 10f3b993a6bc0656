package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFilterSkipsMessagesInEveryMode(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"partition", "key", "message"} {
		s, q := plainServer.get(t), unique("filter")
		configureGroup(t, s, q, object{"delivery": mode, "topics": []string{"order.*"}, "filter": "@.payload.n > 1"})

		item := func(id, topic string, n int) object {
			return object{
				"queue": q, "partition": "p", "transactionId": id,
				"headers": object{"waggle-topic": topic}, "payload": object{"n": n},
			}
		}
		items := []object{
			item("small", "order.paid", 1), item("first", "order.paid", 2),
			item("other", "user.created", 2), item("second", "order.sent", 3),
		}
		s.call(t, "POST", "/api/v1/push", object{"items": items}).is(t, 201, "[{status:string}]")

		require.Equal(t, []string{"first", "second"}, transactions(t, pop(t, s, q, inMode(mode))), mode)
	}
}

func TestAnInvalidFilterIsRefusedWithItsPosition(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("filter")
	before := configureGroup(t, s, q, object{"filter": "@.key"})

	got := s.call(t, "PUT", groupSettingsPath(q), object{"filter": "@.key = 'a'"})
	got.is(t, 400, "{error:string,position:int}")
	require.Contains(t, string(got.body), `"position":7`)
	require.Equal(t, before.body, s.get(t, groupSettingsPath(q)).body)
}
