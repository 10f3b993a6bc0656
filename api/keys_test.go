package api_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"waggle/node"
	"waggle/pg/pgtest"
)

func TestReadingByKey(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	other := s
	s.tenant, other.tenant = uuid.NewString(), uuid.NewString()
	push := func(fields string) { s.expect(`POST push {"items":[{"queue":"q",`+fields+`}]}`, `201 …"queued"`) }

	s.expect(`POST configure {"queue":"q","compaction":true,"compactionDelaySeconds":5,"tombstoneSeconds":7}`,
		`200 …"compaction":true,"compactionDelaySeconds":5…"tombstoneSeconds":7`)
	push(`"key":"a b/é","partition":"p","payload":1`)
	push(`"key":"a b/é","partition":"r","transactionId":"t","headers":{"h":"v"},"payload":{"n":1.10}`)
	push(`"key":"\ufffd","payload":2`)
	push(`"key":"gone","payload":3`)
	push(`"key":"gone","payload":null`)

	const read = `GET resources/keys?queue=q&key=a+b%2F%C3%A9`
	s.expect(read, `200 {"queue":"q","partition":"r","offset":0,…"transactionId":"t"…"h":"v"},"data":{"n":1.10}}`)
	s.expect(read+`&partition=p`, `200 …"partition":"p"…"data":1}`)
	other.expect(read, `404 …"queue_not_found"`)

	s.expect(`POST configure {"queue":"plain"}`, `200 …"compaction":false`)
	for query, want := range map[string]string{
		"queue=q&key=%EF%BF%BD":                    `200 …"data":2}`,
		"queue=q&key=%FF":                          `404 …"key_not_found"`,
		"queue=q&key=gone":                         `404 …"key_not_found"`,
		"queue=q&key=never":                        `404 …"key_not_found"`,
		"queue=q&key=gone&partition=none":          `404 …"key_not_found"`,
		"queue=none&key=k":                         `404 …"queue_not_found"`,
		"queue=plain&key=k":                        `409 …compaction…"not_compacted"`,
		"key=k":                                    `400 …queue is required`,
		"queue=q":                                  `400 …key is required`,
		"queue=q&key=":                             `400 …key is required`,
		"queue=q&key=a&key=b":                      `400 …duplicate field`,
		"queue=%00&key=k":                          `400 …queue`,
		"queue=q&key=k&partition=%00":              `400 …partition`,
		"queue=q&key=" + strings.Repeat("k", 1025): `400 …longer than 1024 bytes`,
	} {
		s.expect(`GET resources/keys?`+query, want)
	}
}
