package objecttest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/storage/objectread"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
)

func wrongSettings(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	require.Contains(t, s.run("serve", "--check", "--api-keys"), "configuration is valid")
	require.Contains(t, s.runExpecting(exitUsage, "serve", "--check", "--object-memory-bytes=256"), "at least")

	for remedy, fault := range map[string]s3test.Fault{
		"create the bucket":       s3test.Refusal(http.StatusNotFound, "NoSuchBucket"),
		"correct secretAccessKey": s3test.Refusal(http.StatusForbidden, "SignatureDoesNotMatch"),
		"check endpoint":          s3test.Outage,
	} {
		s.proxy.Inject(fault)
		require.Contains(t, s.runExpecting(exitUsage, "serve", "--check", "--api-keys"), remedy)
		b := s.start()
		require.Contains(t, b.Log.Await(t, "WG0966"), remedy)
		b.stop()
		require.NotContains(t, b.Log.String(), s3test.SecretKey)
	}
	s.proxy.Inject(nil)

	// Only the first use fixes the location.
	other := "WAGGLE_OBJECT_STORE=" + s.writeFile(strings.Replace(s.keys, "site/", "other/", 1))
	s.start(other).stop()
	s.startWithHistory()
	refused := testkit.NewMember(t, "refused", s.database.URL, other, s3test.NoMetadata)
	refused.Launch(t)
	require.NotZero(t, refused.ExitCode(t, testkit.Timeout))
	require.Contains(t, refused.Log.String(), s.store.Location())
}

func unavailable(fault s3test.Fault) scenario {
	return func(t *testing.T, endpoint string) {
		s := newSite(t, endpoint)
		leader, sent := s.startWithHistory("retryLimit=1", "deliveryLimit=1")
		leader.createGroup(queue, "message", client.PerMessage)

		s.proxy.Inject(fault)
		reader := s.startReader()
		for _, query := range []string{"leased", "auto&autoAck=true", "message&delivery=message"} {
			reader.requirePopFails(query, objectread.CodeUnavailable)
			reader.requirePopFails(query, objectread.CodeUnavailable)
		}
		require.NoError(t, reader.Admin().Ready(t.Context()))

		groups := []string{"leased", "auto", "message"}
		recent := leader.push(queue, nil, "recent")
		for _, group := range groups {
			reader.requireNext(queue, group, recent)
		}

		s.proxy.Inject(nil)
		for _, group := range groups {
			reader.requireNext(queue, group, sent)
		}
	}
}

func brokerWithoutStore(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	_, sent := s.startWithHistory()

	bare := s.startReader(noStore)
	bare.requirePopFails("g&autoAck=true", "--object-store")
	require.NoError(t, bare.Admin().Ready(t.Context()))
	require.Contains(t, s.report("queue", "configure", "another", "storage=tiered"), bare.Name)

	sent = bare.push(queue, sent, "a")
	s.startReader().requireNext(queue, "g", sent)
}

func (s *site) remove(name string, _ []byte) {
	require.NoError(s.t, s.store.Delete(s.t.Context(), name))
}

func (s *site) damage(name string, body []byte) {
	changed := append([]byte(nil), body...)
	changed[len(changed)/2] ^= 1
	require.NoError(s.t, s.store.Put(s.t.Context(), name, changed))
}

func lostObject(lose func(s *site, name string, body []byte)) scenario {
	return func(t *testing.T, endpoint string) {
		s := newSite(t, endpoint)
		leader := s.start()
		s.tier(queue)
		lost := leader.push(queue, nil, "broken")
		s.awaitTiered()
		name := s.objects()[0]
		body, err := storetest.Read(t.Context(), s.store, name, 0, 1<<20)
		require.NoError(t, err)

		later := leader.push(queue, nil, "broken")
		intact := leader.push(queue, nil, "intact")
		s.awaitTiered()
		lose(s, name, body)

		reader := s.startReader()
		for _, group := range []string{"seeks", "waits"} {
			reader.requireNext(queue, group, intact)
			reader.requirePopFails(group, objectread.CodeDamaged)
		}
		require.Contains(t, s.report("why", queue, "--group=seeks"), name)
		require.Contains(t, s.runExpecting(exitProblem, "objects", "verify", "--read"), "broken")

		past := client.SeekRequest{Queue: queue, Group: "seeks", Partition: "broken", Offset: new(int64(lost.count()))}
		_, err = reader.Seek(t.Context(), past)
		require.NoError(t, err)
		reader.requireNext(queue, "seeks", later)

		require.NoError(t, s.store.Put(t.Context(), name, body))
		reader.requireNext(queue, "waits", payloads{"broken": append(lost["broken"], later["broken"]...)})
		s.run("objects", "verify", "--read")
	}
}

func unreadableDeadLetter(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	leader, _ := s.startWithHistory("leaseTime=600")

	for _, group := range []string{"partition", "message"} {
		leader.createGroup(queue, group, client.DeliveryMode(group))
		request := client.PopRequest{Queue: queue, Group: group, Batch: 2, Delivery: client.DeliveryMode(group)}
		leased, err := leader.Pop(t.Context(), request)
		require.NoError(t, err)
		acks := leased.Completed()
		acks[1].Status = "dlq"
		letters := func() []client.DeadLetterMessage {
			found, err := leader.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: queue, Group: group})
			require.NoError(t, err)
			return found
		}

		s.proxy.Inject(s3test.Outage)
		cold := s.startReader()
		result, err := cold.Ack(t.Context(), group, acks[0])
		require.NoError(t, err)
		require.True(t, result.Success, "a completed ack needs no bucket: %+v", result)
		result, err = cold.Ack(t.Context(), group, acks[1])
		require.False(t, err == nil && result.Success)
		require.Empty(t, letters())

		s.proxy.Inject(nil)
		s.await("the same ack succeeds", func() bool {
			result, err := cold.Ack(t.Context(), group, acks[1])
			return err == nil && result.DLQ
		})
		require.Len(t, letters(), 1)
		require.Equal(t, leased.Messages[1].Data, letters()[0].Data)
	}
}
