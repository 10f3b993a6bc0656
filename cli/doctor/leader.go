package doctor

import (
	"slices"
	"strings"
	"time"

	"waggle/pg"
	"waggle/pg/cluster"
)

// leaderSilence is a lease and a half: by then another broker leads, if one can.
const leaderSilence = 15 * time.Second

// sessionOfOurs begins the application name of the sessions that brokers campaign with.
const sessionOfOurs = "waggle leader "

// leadership finds out whether somebody leads, and who is in the way. The database knows best.
func leadership(f *Facts) []Finding {
	if f.Database == nil || f.Database.Leader == nil {
		if f.Leader != nil && f.Leader.Name == "" {
			return []Finding{found("no-leader", "the cluster has no leader: cleanup jobs are not running")}
		}
		return nil
	}
	l := f.Database.Leader
	if l.Leads && l.SeenAgo < leaderSilence {
		return nil
	}
	ours := f.schema.Application(sessionOfOurs)
	stranger := slices.IndexFunc(l.Holders, func(h pg.LockHolder) bool {
		return !strings.HasPrefix(h.Application, ours)
	})
	if stranger >= 0 {
		h := l.Holders[stranger]
		return []Finding{found("foreign-lock-holder", "no broker can become leader: session %d (user %s, application %q) holds the leader lock",
			h.PID, h.Role, h.Application).with("Terminate the session: select pg_terminate_backend(%d);", h.PID)}
	}
	if len(f.live()) == 0 {
		return []Finding{found("no-leader", "the cluster has no leader and the registry lists no live brokers").with("Start brokers on this database.")}
	}
	return []Finding{found("no-leader", "the cluster has no leader: cleanup jobs are not running")}
}

const (
	// jobLate is how long after its time a job is overdue: far longer than a change of leaders takes.
	jobLate = 2 * time.Minute
	// longestRun is how long a run may take: that of the job that builds indexes. It is due again long before it ends.
	longestRun = time.Hour
)

// jobs judges the leader's jobs. While nobody leads they are all late, which leadership has said.
func jobs(f *Facts) []Finding {
	now, all := time.Now(), fromBrokers(f)
	if f.Database != nil && f.Database.Jobs != nil && f.Database.Server != nil {
		now, all = f.Database.Server.Clock, f.Database.Jobs
	}
	led := len(leadership(f)) == 0
	var out []Finding
	for _, j := range all {
		late := now.Sub(j.NextDue)
		switch {
		case !j.Enabled:
			out = append(out, found("job-off", "leader job %s is disabled", j.Name).with("`waggle leader enable %s`", j.Name))
		case j.LastError != "":
			out = append(out, found("job-failing", "leader job %s failed: %s", j.Name, strings.ReplaceAll(j.LastError, "\n", " ")))
		case led && late > jobLate && !underWay(j, now):
			out = append(out, found("job-overdue", "leader job %s should have run %v ago", j.Name, late.Round(time.Second)).
				with("Check the leader's log. `waggle leader step-down` moves the jobs to another broker. A job added by a newer release "+
					"does not run until the brokers are upgraded to that release."))
		}
	}
	return out
}

// underWay tells whether a run has begun and not ended.
func underWay(j cluster.JobState, now time.Time) bool {
	ended := func(at *time.Time) bool { return at != nil && at.After(*j.LastStart) }
	return j.LastStart != nil && now.Sub(*j.LastStart) < longestRun && !ended(j.LastSuccess) && !ended(j.LastFailure)
}

func fromBrokers(f *Facts) []cluster.JobState {
	if f.Leader == nil {
		return nil
	}
	var all []cluster.JobState
	for _, j := range f.Leader.Jobs {
		job := cluster.JobState{
			Name: j.Name, Enabled: j.Enabled, NextDue: time.Now(), LastStart: j.LastStart, LastSuccess: j.LastSuccess, LastFailure: j.LastFailure,
		}
		if j.NextDue != nil {
			job.NextDue = *j.NextDue
		}
		if j.LastError != nil {
			job.LastError = *j.LastError
		}
		all = append(all, job)
	}
	return all
}
