package cli

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/cli/internal/show"
	"waggle/feature/tiering"
	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

type objectsStatusCmd struct{ objectAccess }

// objectStatus is the output of `waggle objects status`.
type objectStatus struct {
	Location           string           `json:"location"`
	DatabaseBytes      int64            `json:"databaseBytes"`
	TieredBytes        int64            `json:"tieredBytes"`
	LagSeconds         int64            `json:"lagSeconds"`
	Objects            objectAmount     `json:"objects"`
	Pending            objectAmount     `json:"pendingDeletion"`
	Inherited          objectAmount     `json:"inherited"`
	NextDeletion       *time.Time       `json:"nextDeletion"`
	DeleteDelaySeconds int64            `json:"deleteDelaySeconds"`
	IndexMissing       bool             `json:"indexMissing"`
	Queues             []tieredQueue    `json:"queues"`
	Findings           []objectFinding  `json:"findings"`
	Fallbacks          []directFallback `json:"fallbacks"`
}

type directFallback struct {
	Broker string `json:"broker"`
	Reason string `json:"reason"`
}

type tieredQueue struct {
	Tenant        uuid.UUID    `json:"tenant"`
	Queue         string       `json:"queue"`
	Storage       string       `json:"storage"`
	DatabaseBytes int64        `json:"databaseBytes"`
	TieredBytes   int64        `json:"tieredBytes"`
	Objects       objectAmount `json:"objects"`
	LagSeconds    int64        `json:"lagSeconds"`
}

type objectFinding struct {
	Name    string `json:"name"`
	Summary string `json:"text"`
	Remedy  string `json:"remedy"`
}

// Run implements the command.
func (c *objectsStatusCmd) Run(ctx context.Context, s *Session) error {
	return c.use(ctx, s, func(ctx context.Context, db *pg.DB) error {
		status, err := readObjectStatus(ctx, db)
		if err != nil {
			return databaseError(err)
		}
		return c.print(s.Stdout, status, status.write)
	})
}

func readObjectStatus(ctx context.Context, db *pg.DB) (*objectStatus, error) {
	r, err := tiering.Status(ctx, db)
	if err != nil {
		return nil, err
	}
	if err := tiering.Measure(ctx, db, r); err != nil {
		return nil, err
	}
	findings, err := tiering.Findings(ctx, db, r)
	if err != nil {
		return nil, err
	}

	status := &objectStatus{
		Location: r.Location, DatabaseBytes: r.DatabaseBytes, TieredBytes: r.TieredBytes,
		Objects: objectAmount(r.Objects), Pending: objectAmount(r.Pending), Inherited: objectAmount(r.Inherited),
		LagSeconds: wholeSeconds(r.Lag), NextDeletion: r.NextDeletion, DeleteDelaySeconds: wholeSeconds(r.DeleteDelay),
		IndexMissing: r.IndexMissing, Queues: []tieredQueue{}, Findings: []objectFinding{},
		Fallbacks: []directFallback{},
	}
	for _, fallback := range r.Fallbacks {
		status.Fallbacks = append(status.Fallbacks, directFallback(fallback))
	}
	for _, q := range r.Queues {
		status.Queues = append(status.Queues, tieredQueue{
			Tenant: q.Tenant, Queue: q.Name, Storage: q.Storage, DatabaseBytes: q.DatabaseBytes,
			TieredBytes: q.TieredBytes, Objects: objectAmount(q.Objects), LagSeconds: wholeSeconds(q.Lag),
		})
	}
	for _, finding := range findings {
		status.Findings = append(status.Findings, objectFinding(*finding))
	}
	return status, nil
}

func (o *objectStatus) write(w io.Writer) {
	pending := o.Pending.String()
	if o.NextDeletion != nil {
		pending += ", from " + show.Time(*o.NextDeletion)
	}
	rows := [][]string{
		{"store", cmp.Or(o.Location, "none used yet")},
		{"in use", o.Objects.String()},
		{"to be deleted", pending},
		{"delete delay", secondsText(o.DeleteDelaySeconds)},
	}
	for _, fallback := range o.Fallbacks {
		rows = append(rows, []string{"fallback", fallback.Broker + " writes to PostgreSQL: " + fallback.Reason})
	}
	table(w, rows)

	printf(w, "\n")
	o.writeQueues(w)
	if o.IndexMissing {
		printf(w, "\ntiering waits for an index, which the leader builds; see `waggle leader status`\n")
	}
	for _, finding := range o.Findings {
		printf(w, "\nwarning: %s. %s\n", strings.TrimSuffix(finding.Summary, "."), finding.Remedy)
	}
}

func (o *objectStatus) writeQueues(w io.Writer) {
	if len(o.Queues) == 0 {
		printf(w, "no queue is tiered; use `waggle queue configure QUEUE storage=tiered`\n")
		return
	}

	rows := [][]string{{"QUEUE", "STORAGE", "IN DATABASE", "IN STORE", "OBJECTS", "LAG"}}
	for _, q := range o.Queues {
		rows = append(rows, []string{
			queueOfTenant(q.Tenant, q.Queue), q.Storage, queuesize.Format(q.DatabaseBytes),
			queuesize.Format(q.TieredBytes), number(q.Objects.Count), secondsText(q.LagSeconds),
		})
	}
	table(w, rows)
}

// queueOfTenant names the tenant unless it is the default one.
func queueOfTenant(tenant uuid.UUID, queue string) string {
	if tenant == defaultTenant {
		return queue
	}
	return queue + " (tenant " + tenant.String() + ")"
}
