package objecttest

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/storetest"
)

const bodies = "select count(body) from waggle.segment"

func failedUpload(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	leader, sent := s.startWithHistory()
	moved := s.number(references)

	s.proxy.Inject(s3test.Only(s3test.Put, s3test.Refusal(http.StatusServiceUnavailable, "SlowDown")))
	sent = leader.push(queue, sent, "a", "b")
	s.await("an upload has failed", func() bool { return leader.Metric(t, "waggle_object_upload_failures_total") > 0 })
	require.Equal(t, moved, s.number(references))
	s.startReader().requireMessages(queue, sent)
	require.Contains(t, s.report("doctor"), "SlowDown")

	s.proxy.Inject(nil)
	s.awaitTiered()
	s.startReader().requireMessages(queue, sent)
}

// holdUpload makes the queue tiered, and returns once its first object is stored. The leader learns of that only when
// confirm is called.
func (s *site) holdUpload() (object string, confirm func()) {
	var isHeld atomic.Bool
	confirmed := make(chan struct{})
	s.proxy.Inject(s3test.Only(s3test.Put, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		response := httptest.NewRecorder()
		store.ServeHTTP(response, r)
		if holdsBodies(r.URL.Path) && !isHeld.Swap(true) {
			select {
			case <-confirmed:
			case <-r.Context().Done():
			}
		}
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
	}))

	s.tier(queue)
	s.await("an object is stored", isHeld.Load)
	require.Zero(s.t, s.number(references), "a reference needs the store's confirmation")
	return s.objects()[0], func() { close(confirmed) }
}

// expireUploads ends the ten minutes that an upload gets before it counts as unused.
func (s *site) expireUploads() {
	testkit.RunSQL(s.t, s.conn, "update waggle.object set created_at = created_at - interval '11 minutes'")
}

func (s *site) awaitDeleted(object string) {
	s.t.Helper()
	s.await(object+" is deleted", func() bool { return !slices.Contains(s.objects(), object) })
}

func leaderLostInUpload(lose accident) scenario {
	return func(t *testing.T, endpoint string) {
		s := newSite(t, endpoint)
		s.shortenDeleteDelay()
		leader := s.start()
		sent := leader.push(queue, nil, "a", "b")
		orphan, confirm := s.holdUpload()
		bringBack := lose(leader)
		confirm()

		// The successor cannot upload, so a late commit would still find the bodies that it read.
		s.proxy.Inject(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			if r.Method == http.MethodPut && holdsBodies(r.URL.Path) {
				s3test.Outage(w, r, store)
			}
			store.ServeHTTP(w, r)
		})
		s.expireUploads()
		s.start().requireMessages(queue, sent)
		s.awaitNone("select count(*) from waggle.object where delete_after is null and name = '" + orphan + "'")
		bringBack()
		s.awaitDeleted(orphan)
		require.Zero(t, s.number(references))

		s.proxy.Inject(nil)
		s.awaitTiered()
		s.startReader().requireMessages(queue, sent)
		s.run("objects", "verify", "--read")
	}
}

// uploadOvertaken removes the messages with a subcommand of `waggle queue`.
func uploadOvertaken(removal ...string) scenario {
	return func(t *testing.T, endpoint string) {
		s := newSite(t, endpoint)
		s.shortenDeleteDelay()
		s.start().push(queue, nil, "a", "b")
		orphan, confirm := s.holdUpload()

		s.run(append([]string{"queue"}, removal...)...)
		s.awaitNone(bodies)
		testkit.RunSQL(t, s.conn, "create table waggle_returned (body bytea)")
		testkit.RunSQL(t, s.conn, recordReferences)
		confirm()

		s.expireUploads()
		s.awaitDeleted(orphan)
		require.Zero(t, s.number("select count(*) from waggle_returned"))
	}
}

// recordReferences notices a body that returns, which retention would remove again at once.
const recordReferences = `
	create function public.record_reference() returns trigger language plpgsql
		as 'begin insert into public.waggle_returned values (new.body); return null; end';
	create trigger record_reference after update on waggle.segment
		for each row when (new.body is not null) execute function public.record_reference()`

func purgeLeavesBeacons(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	s.shortenDeleteDelay()
	s.startWithHistory()

	s.run("queue", "purge", queue)
	took := testkit.Eventually(t, "no object is left", func() bool {
		testkit.BackOff(t.Context())
		return s.number("select count(*) from waggle.object") == 0
	})
	t.Logf("the last object was deleted %.1f delays after the purge", took.Seconds()/10)
	for _, name := range storetest.Names(t, s.store, "") {
		require.Contains(t, name, "/beacons/")
	}
}

func rollback(buildOld func() (string, error)) scenario {
	return func(t *testing.T, endpoint string) {
		old, err := buildOld()
		require.NoError(t, err)
		s := newSite(t, endpoint)
		leader, sent := s.startWithHistory()

		queueDown := []string{"migrate", "queue", "down", "--all", "--target-version=4"}
		schemaDown := []string{"migrate", "down", "--target-version=27"}
		leader.stop()
		require.Contains(t, s.runExpecting(exitRefused, queueDown...), "storage=database")

		leader = s.start()
		s.run("queue", "configure", queue, "storage=database")
		sent = leader.push(queue, sent, "a")
		s.run(queueDown...)
		s.awaitNone("select count(*) from waggle.gate where record_floor > 4")
		leader.stop()
		s.run(schemaDown...)

		previous := s.startBuild(old)
		require.Contains(t, previous.Log.String(), `"0.6.0"`)
		previous.requireMessages(queue, previous.push(queue, sent, "b"))
	}
}
