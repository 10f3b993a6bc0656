package explorer

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

// sample is a correct history: two jobs with one key, and then a flow of two stages. Job n is sent at 10n and runs at
// 100 + 10n.
type sample struct {
	history
	first, second, early, late *job
	flow                       *flow
}

func newSample() *sample {
	s := &sample{history: history{keepsOrder: true}}
	for n := range moment(4) {
		j := &job{marker: markerOf(0, int(n)), outcome: accepted, sent: span{10 * n, 10*n + 1}}
		j.runs = []*run{{messageID: j.marker, asked: 99 + 10*n, began: 100 + 10*n, verdict: succeed}}
		j.runs[0].confirmed, j.runs[0].settled = 101+10*n, 101+10*n
		s.jobs = append(s.jobs, j)
	}
	s.first, s.second, s.early, s.late = s.jobs[0], s.jobs[1], s.jobs[2], s.jobs[3]
	s.first.key, s.second.key = theKey, theKey

	s.flow = &flow{
		stages: [][]*job{{s.early}, {s.late}}, report: &client.Flow{State: client.FlowCompleted},
		outcomes: map[string]client.FlowJob{
			s.early.marker: {State: client.JobCompleted}, s.late.marker: {State: client.JobCompleted},
		},
	}
	s.early.flow, s.late.flow = s.flow, s.flow
	s.flows = []*flow{s.flow}
	return s
}

// failLate makes the flow report that its last job has failed.
func (s *sample) failLate(state client.JobState) {
	s.flow.report.State = client.FlowFailed
	s.flow.outcomes[s.late.marker] = client.FlowJob{State: state}
}

// lease gives the first jobs to these customers, and leases all of them in the same second.
func (s *sample) lease(customers ...string) {
	s.limits.isDeclared = true
	attempts := []client.JobAttempt{{StartedAt: time.Unix(1, 0), EndedAt: time.Unix(2, 0)}}
	for i, customer := range customers {
		s.jobs[i].customer = customer
		s.jobs[i].status = &client.JobStatus{State: client.JobCompleted, Attempts: attempts}
	}
}

func (s *sample) brokenRules() []rule {
	var rules []rule
	for _, found := range firstOfEachRule(judgeHistory(&s.history)) {
		rules = append(rules, found.rule)
	}
	return rules
}

func TestEachRuleIsBrokenUnlessAPermitCoversIt(t *testing.T) {
	t.Parallel()
	require.Empty(t, newSample().brokenRules())

	for _, c := range []struct {
		broken rule
		// excuse is zero if nothing permits it.
		excuse effect
		spoil  func(*sample)
	}{
		{lostJob, loses, func(s *sample) { s.second.runs = nil }},
		{lostFlow, rewinds, func(s *sample) { s.flow.report = nil }},
		{lostFlowJob, loses, func(s *sample) {
			s.late.runs = nil
			s.failLate(client.JobDropped)
		}},
		{lostInCopy, loses, func(s *sample) {
			s.copies = []copied{{span{15, 16}, map[string]bool{s.first.marker: true}}}
		}},
		{lostIncrement, rewinds, func(s *sample) { s.counter.tried, s.counter.confirmed = 1, 1 }},
		{noReason, forgets, func(s *sample) {
			s.second.runs, s.second.status = nil, &client.JobStatus{State: client.JobSettled}
			s.permits = []*permit{{effects: loses, span: span{0, never}}}
		}},
		{noReason, 0, func(s *sample) {
			s.second.runs, s.second.status = nil, &client.JobStatus{State: client.JobDropped, Reason: "seek"}
			s.permits = []*permit{{effects: loses, reason: "purged", span: span{0, never}}}
		}},

		{refusedRan, 0, func(s *sample) { s.second.outcome = refused }},
		{cancelledRan, repeats, func(s *sample) { s.second.cancelled = 50 }},
		{falseSuccess, 0, func(s *sample) { s.late.runs = nil }},
		{falseResult, 0, func(s *sample) {
			s.first.status = &client.JobStatus{State: client.JobCompleted, Result: encode(s.second.result())}
		}},
		{falseFailure, buries, func(s *sample) { s.second.runs, s.second.isDeadLetter = nil, true }},
		{falseFailure, cancels, func(s *sample) {
			s.second.runs[0].confirmed, s.second.status = 0, &client.JobStatus{State: client.JobCancelled}
		}},
		{falseFlowState, cancels, func(s *sample) { s.flow.report.State = client.FlowCancelled }},
		{falseFlowState, 0, func(s *sample) { s.flow.report.State = client.FlowFailed }},
		{falseDuplicate, rewinds, func(s *sample) { s.duplicateTicks = []string{"tick"} }},
		{wrongLimit, rewinds, func(s *sample) { s.limitRemovals = []limitRemoval{{task: retiredTask}} }},
		{wrongLimit, rewinds, func(s *sample) {
			s.limitRemovals = []limitRemoval{{task: "run", removed: &client.TaskRule{Rate: 1}}}
		}},
		{wrongLimit, rewinds, func(s *sample) {
			s.limitRemovals = []limitRemoval{{task: "run", removed: &limitToRemove, left: &limitToRemove}}
		}},
		{wrongFigures, 0, func(s *sample) { s.reportedCompletions = 5 }},

		{storedTwice, duplicates, func(s *sample) { s.first.runs = append(s.first.runs, &run{messageID: "other"}) }},
		{completedTwice, repeats, func(s *sample) {
			s.first.runs = append(s.first.runs, &run{messageID: s.first.marker, asked: 200})
		}},
		{overtaken, reorders, func(s *sample) { s.second.runs[0].began = 50 }},
		{notUnique, revives, func(s *sample) { s.first.unique, s.second.unique = true, true }},
		{earlyStage, rewinds, func(s *sample) { s.late.runs[0].began = 50 }},
		{extraIncrement, 0, func(s *sample) { s.counter.final = 1 }},
		{exceededLimit, shifts, func(s *sample) { s.lease("a", "a", "a") }},
		{exceededLimit, rewinds, func(s *sample) { s.lease("a", "a", "b", "b") }},
		{exceededLimit, shifts, func(s *sample) {
			s.lease("")
			s.limits.holds = map[string][]time.Time{"omitted": {time.Unix(2, 0)}}
		}},

		{stuck, 0, func(s *sample) { s.first.status = &client.JobStatus{State: client.JobLeased} }},
		{stuckFlow, discards, func(s *sample) {
			s.late.runs = []*run{{began: 130, verdict: reject}}
			s.failLate(client.JobDeadLettered)
		}},
	} {
		s := newSample()
		c.spoil(s)
		require.Equal(t, []rule{c.broken}, s.brokenRules())

		if c.excuse != 0 {
			s.permits = append(s.permits, &permit{effects: c.excuse, span: span{0, never}})
			require.Empty(t, s.brokenRules(), c.broken)
		}
	}
}

func TestAPermitCoversOnlyJobsThatCanHaveBeenStored(t *testing.T) {
	t.Parallel()
	s := newSample()
	covered := func(end moment) []*job {
		s.permits = []*permit{{effects: loses, span: span{0, end}}}
		return filter(s.jobs, func(j *job) bool { return s.may(loses, j) })
	}

	require.Equal(t, []*job{s.first}, covered(5))
	require.NotContains(t, covered(110), s.late, "its stage began after 120")
	require.Contains(t, covered(125), s.late)
}

func TestAJobIsSecretOnlyWhileEncryptionIsCertain(t *testing.T) {
	t.Parallel()
	s := newSample()
	s.late.late = true
	s.permits = []*permit{{effects: encrypts, span: span{2, 3}}, {effects: reveals, span: span{40, 41}}}
	require.Equal(t, []string{s.second.payloadMarker(), s.early.payloadMarker()}, s.secrets())

	s.permits = s.permits[:1]
	require.Contains(t, s.secrets(), s.late.result())

	s.permits[0].end = never
	require.Empty(t, s.secrets())
}

func TestMarkersAreFoundInCompressedValuesOfADump(t *testing.T) {
	t.Parallel()
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	j := &job{marker: markerOf(1, 2)}
	payload := j.payloadMarker() + hex.EncodeToString(j.payload())
	body := slices.Concat([]byte{1, 2}, encoder.EncodeAll([]byte(payload+payload), nil), []byte("index"))
	require.Empty(t, markerIn(body), "compression hides it")

	values := byteaValues([]byte("7\t\\\\x" + hex.EncodeToString(body) + "\t\\N\n"))
	require.Contains(t, markersIn(values[0]), j.payloadMarker())
}

func TestOnlyAnOutageOrASlowMachineExplainsAServerError(t *testing.T) {
	t.Parallel()
	response := func(reason string, took time.Duration) errorResponse {
		return errorResponse{span: span{time.Minute, time.Minute + took}, body: []byte(`{"reason":"` + reason + `"}`)}
	}
	recent := span{50 * time.Second, 55 * time.Second}

	require.False(t, response("contention", 0).isExplained([]outage{{span: span{0, time.Second}}}))
	require.True(t, response("contention", 0).isExplained([]outage{{span: recent}}))
	require.True(t, response("database_timeout", 5*time.Second).isExplained(nil))
	require.False(t, response("internal", 5*time.Second).isExplained([]outage{{span: recent}}))
	require.True(t, response("database_error", 0).isExplained([]outage{{span: recent, isRewind: true}}))
}
