package granttest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

var anHourAgo = time.Now().UTC().Add(-time.Hour).Format(time.RFC3339)

func TestEveryRouteNeedsItsGrant(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	own := s.newTeam(t, "own")
	const ownGrants = "manage:own kv:own "
	stranger := s.credential(t, ownGrants)

	for i, walk := range walks {
		values := s.newTeam(t, fmt.Sprint("queue", i))
		values["ownQuery"], values["ownPartition"], values["ownLetter"] = own["query"], own["partition"], own["letter"]
		needed := values.fill(walk.needs)
		weak := s.credential(t, ownGrants+values.fill(walk.others))
		enough := s.credential(t, ownGrants+needed)

		for _, request := range walk.requests {
			t.Run(request, func(t *testing.T) {
				if preparation, found := preparations[request]; found {
					s.succeeds(t, s.admin, values.fill(preparation))
				}
				told := s.refuses(t, stranger, values.fill(request))
				if storedSchedule.MatchString(request) {
					require.NotContains(t, told, values["q"])
				}

				named := needed
				if request == "GET schedules/{q}" {
					named = "inspect:QUEUE"
				}
				require.Equal(t, named, s.refuses(t, weak, values.fill(request)))
				s.succeeds(t, enough, values.fill(request))
			})
		}
	}
	t.Run("no route is left out", func(t *testing.T) { checkOtherRoutes(t, s) })
}

// storedSchedule matches the requests that reach a queue through a schedule's name.
var storedSchedule = regexp.MustCompile(`schedules/\{q\}|DELETE schedules/|"schedule","name":"\{q\}"`)

var placeholder = regexp.MustCompile(`\{[^}]+\}`)

// checkOtherRoutes requires a case for each route of the broker's OpenAPI document, unless it refuses all grants.
func checkOtherRoutes(t *testing.T, s site) {
	everything := s.credential(t, "manage:* kv:*")
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	require.NoError(t, json.Unmarshal([]byte(s.succeeds(t, everything, "GET openapi.json")), &document))
	require.Greater(t, len(document.Paths), 100)

	cases := slices.Concat(lists, open, taskRequests, slices.Collect(maps.Keys(sums)))
	for _, walk := range walks {
		cases = append(cases, walk.requests...)
	}

	for path, operations := range document.Paths {
		delete(operations, "parameters")
		pattern := regexp.MustCompile("^" + placeholder.ReplaceAllString(path, "[^/]+") + `(\?|$)`)
		isClosed := slices.ContainsFunc(closed, func(prefix string) bool { return strings.HasPrefix(path+"$", prefix) })

		for method := range operations {
			method = strings.ToUpper(method)
			if isClosed {
				got := s.call(t, everything, method+" "+placeholder.ReplaceAllString(path, "x"))
				assert.Equal(t, http.StatusForbidden, got.Status, "%s %s", method, path)
				assert.Regexp(t, "(role|operator)_required", got.Body)
				continue
			}

			covers := func(request string) bool {
				usedMethod, usedPath, _ := splitRequest(request)
				return usedMethod == method && pattern.MatchString(usedPath)
			}
			assert.True(t, slices.ContainsFunc(cases, covers), "add a case for %s %s", method, path)
		}
	}
}

func TestListsShowOnlyWhatIsGranted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const mine, theirs = "team_a", "team-a" // the first is a LIKE pattern for the second
	for _, queue := range []string{mine, theirs} {
		s.succeeds(t, s.admin, s.newTeam(t, queue).fill(`POST configure {"queue":"{q}","paused":true}`))
		s.succeeds(t, s.admin, `POST flows {"stages":[{"jobs":[{"queue":"`+queue+`","group":"jobs"}]}]}`)
	}
	s.succeeds(t, s.admin, "PUT consumer-groups/third/queues/"+theirs+" {}")
	s.succeeds(t, s.admin, "POST stats/refresh")

	conn := testkit.ConnectTo(t, s.database)
	testkit.RunSQL(t, conn, "update waggle.timer set due_at = null")
	testkit.RunSQL(t, conn, `insert into waggle.queue_metric
		select row.* from waggle.queue q, unnest(array[10, 180]) as age,
		jsonb_populate_record(null::waggle.queue_metric,
			(select jsonb_object_agg(attname, 1234) from pg_attribute where attrelid = 'waggle.queue_metric'::regclass)
			|| jsonb_build_object('queue_id', q.id, 'minutes', 1, 'pop_empty', 0,
				'bucket', date_trunc('minute', now()) - age * interval '1 minute')) as row`)

	const blind = "produce:* consume:*"
	reader, other := s.credential(t, blind+" inspect:team_a kv:team_a"), s.credential(t, blind)
	for _, request := range lists {
		assert.Contains(t, s.succeeds(t, s.admin, request), theirs, request)
		assert.NotContains(t, s.succeeds(t, other, request), "team", request)

		shown := s.succeeds(t, reader, request)
		assert.Contains(t, shown, mine, request)
		assert.NotContains(t, shown, theirs, request)
	}
	for request, want := range sums {
		assert.Contains(t, s.succeeds(t, reader, request), want, request)
		assert.NotContains(t, s.succeeds(t, s.admin, request), want, request)
	}
	for _, list := range []string{"dlq", "messages", "schedules", "resources/timers", "status/queues"} {
		assert.Contains(t, s.succeeds(t, reader, "GET "+list+"?limit=1"), mine, "the limit follows the filter")
	}

	// With many partitions, messages are found by time.
	testkit.RunSQL(t, conn, `insert into waggle.partition (queue_id, name)
		select id, n::text from waggle.queue, generate_series(1, 1001) n where name = $1`, mine)
	require.NotContains(t, s.succeeds(t, reader, "GET messages"), theirs)

	s.succeeds(t, s.admin, `POST configure {"queue":"team_a.retry.g"}`)
	require.Contains(t, s.succeeds(t, reader, "GET resources/queues"), "team_a.retry.g")
	require.Contains(t, s.succeeds(t, s.credential(t, "manage:team*"), "GET resources/queues"), theirs)
}
