package alert

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/alert/store"
	"waggle/internal/domain/health"
)

// maxOrphans is the most that pg.DB.OrphanedSpools returns.
const maxOrphans = 100

// member is a broker process that has neither shut down cleanly nor been restarted.
type member struct {
	store.Broker
	// report is nil if it has stored none, as a 0.3.0 broker never does.
	report *report
	// lost is nil unless it is lost.
	lost *health.Finding
}

func (m *member) running() bool { return m.SeenAgo < health.RecentHeartbeat }

// current reports whether the member's report describes the present.
func (m *member) current() bool { return m.report != nil && m.running() && m.ReportAge < staleAfter }

// checkCluster judges the registry and the brokers' reports.
func (j *Job) checkCluster(ctx context.Context, settings Settings, s *state) (map[string]*observation, error) {
	db := j.service.env.DB
	rows, err := store.Brokers(ctx, db, maxListed)
	if err != nil {
		return nil, err
	}
	members, err := j.membersOf(rows)
	if err != nil {
		return nil, err
	}

	var alive []string
	for _, m := range members {
		if m.lost == nil {
			alive = append(alive, m.StartID.String())
		}
	}
	orphans, err := db.OrphanedSpools(ctx, alive)
	if err != nil {
		return nil, err
	}

	spools := observeSpools(members)
	spools.partial = len(orphans) == maxOrphans
	for _, o := range orphans {
		spools.add(subjectOf(o.Broker), health.OrphanedSpool(o.Broker, o.Path))
	}

	observations := observeConnectors(members, settings)
	observations[kindSpool] = spools
	observations[kindBrokerLost] = observeBrokers(rows, members, s.Alerts[kindBrokerLost])
	return observations, nil
}

// membersOf leaves out the brokers that have shut down cleanly, and those whose name another process has taken.
func (j *Job) membersOf(rows []store.Broker) ([]*member, error) {
	lastStart, running := map[string]time.Time{}, map[string]bool{}
	for _, row := range rows {
		if row.StartedAt.After(lastStart[row.Name]) {
			lastStart[row.Name] = row.StartedAt
		}
		if !row.Left && row.SeenAgo < health.RecentHeartbeat {
			running[row.Name] = true
		}
	}

	mesh := j.service.config.Mesh()
	var members []*member
	for _, row := range rows {
		m := &member{Broker: row}
		replaced := !m.running() && (running[row.Name] || lastStart[row.Name].After(row.StartedAt))
		if row.Left || replaced {
			continue
		}

		if row.Report != nil {
			if err := json.Unmarshal(row.Report, &m.report); err != nil {
				return nil, fmt.Errorf("decode the report of %s: %w", row.Name, err)
			}
		}
		m.lost = j.checkLost(m, mesh)
		members = append(members, m)
	}

	slices.SortFunc(members, func(a, b *member) int { return cmp.Compare(a.Name, b.Name) })
	return members, nil
}

func (j *Job) checkLost(m *member, mesh map[uuid.UUID]bool) *health.Finding {
	alive, known := mesh[m.StartID]
	dead := known && !alive

	// After an outage every heartbeat is old, until the brokers have had time to reconnect.
	reconnecting := time.Since(j.connectedAt) < health.RecentHeartbeat
	if m.running() || reconnecting && !dead {
		return nil
	}

	address := cmp.Or(m.URL, "embedded")
	return health.Broker{Name: m.Name, Address: address, SeenAgo: m.SeenAgo, Responds: alive, Dead: dead}.Check()
}

func observeBrokers(rows []store.Broker, members []*member, alerts map[string]*alert) *observation {
	seen := newObservation()
	for _, m := range members {
		subject := subjectOf(m.Name)
		seen.add(subject, m.lost)
		if !m.running() {
			seen.unknown[subject] = true
		}
	}

	// The registry forgets a broker after ten minutes. That ends its alert, but not before the alert has fired.
	listed := map[string]bool{overflowSubject: true}
	for _, row := range rows {
		listed[subjectOf(row.Name)] = true
	}
	for subject, a := range alerts {
		if !a.Firing && !listed[subject] {
			seen.add(subject, &health.Finding{Summary: a.Summary, Remedy: a.Remedy})
		}
	}
	return seen
}

func observeSpools(members []*member) *observation {
	seen := newObservation()
	for _, m := range members {
		subject := subjectOf(m.Name)
		if m.lost != nil && m.SeenAgo > health.LostAfter {
			continue // by now its spool is listed as orphaned, or has been adopted
		}
		if !m.current() {
			seen.unknown[subject] = true
			continue
		}

		for _, finding := range m.report.Spool.Check(m.Name) {
			seen.add(subject, finding)
		}
	}
	return seen
}

// observeConnectors returns the observations of connectors and outboxes. Each has one alert for the whole cluster,
// because its work, and so its error, moves between brokers.
func observeConnectors(members []*member, settings Settings) map[string]*observation {
	type id struct{ kind, subject string }
	observations := map[string]*observation{kindConnector: newObservation(), kindOutbox: newObservation()}
	reported, failedOnLost := map[id]bool{}, map[id]bool{}

	for _, m := range members {
		if m.report == nil {
			continue
		}
		for _, c := range m.report.Connectors {
			if settings.carriesAlerts(broker.DefaultTenant, c.Queue) {
				continue
			}
			key := id{kindConnector, subjectOf(c.Kind, c.Name)}
			if c.Kind == "outbox" {
				key = id{kindOutbox, subjectOf(c.Name)}
			}

			seen, finding := observations[key.kind], c.Check(m.Name)
			switch {
			case m.current():
				reported[key] = true
				if seen.problems[key.subject] == nil {
					seen.add(key.subject, finding)
				}
			case finding != nil && m.lost != nil:
				failedOnLost[key] = true
			case finding != nil:
				seen.unknown[key.subject] = true
			}
		}
	}

	// Another broker takes over the work of a lost one, if it has that connector.
	for key := range failedOnLost {
		if !reported[key] {
			observations[key.kind].unknown[key.subject] = true
		}
	}
	return observations
}
