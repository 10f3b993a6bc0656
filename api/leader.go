package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/internal/domain/audit"
)

// LeaderControl is how operators steer the leader and its jobs, through whichever broker they ask.
type LeaderControl interface {
	// Jobs are as they were last known while the database does not answer.
	Jobs() []Job
	// SwitchJob switches a job on or off for the whole cluster. The error is ErrNoJob where there is none of the name.
	SwitchJob(ctx context.Context, name string, on bool) error
	// RunJob makes a job due now and tells the leader. Errors to tell apart: ErrNoJob, ErrJobOff.
	RunJob(ctx context.Context, name string, caller Caller) error
	// StepDown makes the leader resign and returns its name. Errors to tell apart: ErrNoLeader, ErrLeaderMoved.
	StepDown(ctx context.Context, caller Caller) (name string, err error)
}

// Caller is on whose behalf a broker turns to the leader.
type Caller struct {
	Authorization string
	// Forwarded says that another broker has sent the call here, taking this one for the leader.
	Forwarded bool
}

// ForwardedHeader marks calls that one broker passes to another.
const ForwardedHeader = "X-Waggle-Forwarded"

// Job is one of the leader's jobs.
type Job struct {
	Name        string
	Enabled     bool
	NextDue     time.Time
	LastStart   time.Time // zero for never, like the next two
	LastSuccess time.Time
	LastFailure time.Time
	LastError   string
	LastRows    int64
	RowsDone    int64
	MinBuild    int
}

// What steering may meet.
var (
	ErrNoJob       = errors.New("no such job")
	ErrJobOff      = errors.New("the job is disabled")
	ErrNoLeader    = errors.New("the cluster has no leader; retry shortly")
	ErrLeaderMoved = errors.New("the broker is no longer the leader; retry the request")
)

// showLeader is GET /api/v1/cluster/leader. It is always 200: that there is none is an answer too.
func (s *clusterHandlers) showLeader(x *web.Exchange) {
	leader, jobs := s.cluster.Leader(), s.cluster.Jobs()
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		if leader == nil {
			dst = append(dst, `{"name":null,"startId":null,"epoch":null,"since":null,"isSelf":false`...)
		} else {
			dst = appendField(dst, `{"name":`, leader.Name)
			dst = appendField(dst, `,"startId":`, leader.StartID)
			dst = appendCount(dst, `,"epoch":`, leader.Epoch)
			dst = appendMoment(dst, `,"since":`, leader.Since)
			dst = appendFlag(dst, `,"isSelf":`, leader.IsSelf)
		}
		dst = appendList(dst, `,"jobs":`, jobs, appendJob)
		return append(dst, '}')
	})
}

func appendJob(dst []byte, job *Job) []byte {
	dst = appendField(dst, `{"name":`, job.Name)
	dst = appendFlag(dst, `,"enabled":`, job.Enabled)
	for _, moment := range [...]struct {
		before string
		t      time.Time
	}{
		{`,"nextDue":`, job.NextDue},
		{`,"lastStart":`, job.LastStart},
		{`,"lastSuccess":`, job.LastSuccess},
		{`,"lastFailure":`, job.LastFailure},
	} {
		dst = appendMoment(dst, moment.before, moment.t)
	}
	dst = appendOptional(dst, `,"lastError":`, job.LastError)
	dst = appendCount(dst, `,"lastRows":`, job.LastRows)
	dst = appendCount(dst, `,"rowsDone":`, job.RowsDone)
	dst = appendCount(dst, `,"minBuild":`, int64(job.MinBuild))
	return append(dst, '}')
}

func callerOf(x *web.Exchange) Caller {
	return Caller{Authorization: x.R.Header.Get("Authorization"), Forwarded: x.R.Header.Get(ForwardedHeader) != ""}
}

// stepDown is POST /api/v1/system/cluster/leader/step-down.
func (s *clusterHandlers) stepDown(x *web.Exchange) {
	name, err := s.cluster.StepDown(x.Context(), callerOf(x))
	if name != "" { // also with an error, if the client did not wait for the end of the term
		recordChange(x, audit.Change{Cluster: true, Action: "leader.step-down", Target: name})
	}
	if failSteering(x, err) {
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		return append(jsonwire.AppendString(append(dst, `{"steppedDown":`...), name), '}')
	})
}

// runJob is POST /api/v1/system/cluster/leader/jobs/:job/run.
func (s *clusterHandlers) runJob(x *web.Exchange) {
	if failSteering(x, s.cluster.RunJob(x.Context(), x.Names[0], callerOf(x))) {
		return
	}
	recordChange(x, audit.Change{Cluster: true, Action: "leader.run-job", Target: x.Names[0]})
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		return append(jsonwire.AppendString(append(dst, `{"job":`...), x.Names[0]), `,"due":"now"}`...)
	})
}

// switchJob is POST /api/v1/system/cluster/leader/jobs/:job.
func (s *clusterHandlers) switchJob(x *web.Exchange) {
	on, ok := readEnabled(x)
	if !ok || failSteering(x, s.cluster.SwitchJob(x.Context(), x.Names[0], on)) {
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"job":`...), x.Names[0])
		return append(appendFlag(dst, `,"enabled":`, on), '}')
	})
}

// failSteering answers an error, if there is one.
func failSteering(x *web.Exchange, err error) bool {
	switch {
	case err == nil:
		return false
	case errors.Is(err, ErrNoJob):
		x.Fail(http.StatusNotFound, "unknown job; list jobs with GET /api/v1/cluster/leader", "")
	case errors.Is(err, ErrJobOff), errors.Is(err, ErrNoLeader), errors.Is(err, ErrLeaderMoved):
		x.Fail(http.StatusConflict, err.Error(), "")
	default:
		x.FailBroker("the leader cannot be reached", err)
	}
	return true
}
