package api_test

import (
	"testing"

	"github.com/google/uuid"

	"waggle/node"
	"waggle/pg/pgtest"
)

const openMessages = "consumer-groups/g/queues/q/messages"

// seedOpenMessages leaves the group g with the offset 0 leased, and the offset 1 behind it.
func seedOpenMessages(s featureServer) {
	s.Helper()
	s.expect(`POST push {"items":[{"queue":"q","partition":"p","key":"k","transactionId":"t0","payload":0},`+
		`{"queue":"q","partition":"p","key":"k","transactionId":"t1","payload":1}]}`, `201 `)
	s.expect(`GET pop/queue/q?consumerGroup=g&subscriptionMode=all&delivery=key&batch=10`, `200 …"t0"`)
}

func TestOpenMessageRoutes(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	seedOpenMessages(s)

	s.expect(`GET `+openMessages, `200 {"delivery":"key"…"counts":{"leased":1,"retryWait":0,"behindKey":1,"ready":0}`+
		`…"transactionId":"t0","key":"k","state":"leased"…"leaseExpiresAt"…"state":"behind_key"…"behindOffset":0`)
	s.expect(`GET `+openMessages+`?limit=1`, `200 …"t0"…"nextAfter"`)
	s.expect(`GET `+openMessages+`?state=behind_key&partition=p`, `200 …"messages":[{"partition":"p"…"t1"`)
	s.expect(`GET status/delivery?queue=q&group=g&partition=p&transactionId=t1`,
		`200 …"blocker":…"settings":{"delivery":"key"…`+
			`"open":{"total":2,"inFlight":1,"limit":150000,"readAheadLimit":125000`)
	s.expect(`GET consumer-groups`,
		`200 …"settings":{"delivery":"key","maxInFlight":0,"ratePerSecond":0,"paused":false}`)
	s.expect(`GET consumer-groups/g`, `200 …"settings":{"delivery":"key"`)

	s.expect(`GET `+openMessages+`?state=stuck`, `400 …state must be`)
	s.expect(`GET `+openMessages+`?after=x`, `400 …nextAfter`)
	s.expect(`GET `+openMessages+`?limit=x`, `400 …limit`)
	s.expect(`GET `+openMessages+`?partition=%00`, `400 …partition`)
	s.expect(`GET `+openMessages+`?partition=none`, `404 …partition_not_found`)
	s.expect(`GET consumer-groups/none/queues/q/messages`, `404 …group_not_found`)

	for _, action := range []string{"/retry ", "/dead-letter "} {
		for _, body := range []string{
			``, `[]`, `{"partition":"p"}`, `{"offset":0}`,
			`{"partition":"p","offset":-1}`, `{"partition":"p","offset":"0"}`,
		} {
			s.expect(`POST `+openMessages+action+body, `400 `)
		}
		s.expect(`POST `+openMessages+action+`{"partition":"p","offset":9}`, `404 …message_not_open`)
	}

	s.expect(`POST `+openMessages+`/retry {"partition":"p","offset":0}`, `409 …message_leased`)
	s.expect(`POST `+openMessages+`/dead-letter {"partition":"p","offset":0}`, `200 {"success":true}`)
	s.expect(`GET dlq`, `200 …"transactionId":"t0"`)
	s.expect(`POST `+openMessages+`/retry {"partition":"p","offset":1}`, `200 {"success":true}`)
	s.expect(`GET `+openMessages, `200 …"counts":{"leased":0,"retryWait":0,"behindKey":0,"ready":1}`)
}

// Neither tenant is the default one, so a handler that ignores the request's tenant fails for one of them.
func TestOpenMessageRoutesUseTheTenantOfTheRequest(t *testing.T) {
	owner := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	other := owner
	owner.tenant, other.tenant = uuid.NewString(), uuid.NewString()
	seedOpenMessages(owner)

	for _, request := range []string{
		`GET ` + openMessages,
		`POST ` + openMessages + `/retry {"partition":"p","offset":1}`,
		`POST ` + openMessages + `/dead-letter {"partition":"p","offset":1}`,
	} {
		other.expect(request, `404 `)
		owner.expect(request, `200 `)
	}
}
