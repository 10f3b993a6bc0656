package upgrade

import (
	"fmt"
	"strings"

	"waggle/feature/upgrade/store"
	"waggle/internal/domain/health"
	"waggle/internal/storage/compat"
)

// lastUnversioned is the last release whose SDKs do not name their version.
const lastUnversioned = "0.6.0"

// sortWorkers returns the workers that are or may be newer than the target, and those that are older.
func (p *planner) sortWorkers() (newer, older []Item) {
	for _, workers := range p.Workers {
		_, version, hasVersion := strings.Cut(workers.UserAgent, "/")
		if !hasVersion {
			version = lastUnversioned
		}

		order := compat.Compare(version, p.target.release())
		if order > 0 {
			newer = append(newer, describeWorkers(workers, hasVersion))
		} else if order < 0 {
			older = append(older, describeWorkers(workers, hasVersion))
		}
	}
	return newer, older
}

func describeWorkers(workers store.Workers, hasVersion bool) Item {
	sdk := fmt.Sprintf("%q", workers.UserAgent)
	if !hasVersion {
		sdk += " of " + lastUnversioned + " or earlier"
	}
	return Item{Text: fmt.Sprintf("%s on %s, as at %q", health.Counted(workers.Count, "worker"), sdk, workers.Host)}
}

func (p *planner) checkWorkers() {
	newer, older := p.sortWorkers()
	if len(newer) > 0 && p.Rollback {
		p.warn(Notice{
			Name: "workers", Text: "These workers may use an SDK that is newer than " + p.To, Items: newer,
			Remedy: "Return them to that release before the brokers, unless they use none of the later features",
		})
	}

	if len(older) > 0 {
		p.warn(Notice{
			Name: "workers", Text: "These workers use an older SDK, and keep working", Items: older,
			Remedy: "Upgrade them after the brokers, and all workers of an app together. If a worker of " +
				lastUnversioned + " retries a job that a newer one began, the flows of its handler start twice",
		})
	}
}
