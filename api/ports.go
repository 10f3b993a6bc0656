package api

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/admin"
	"waggle/internal/domain/jobinfo"
)

// DataPlane moves messages. It is a *broker.Broker, or the spool in front of one. The baseline of `waggle bench` has
// one that stores nothing. Its methods may be called from many requests at once.
type DataPlane interface {
	// Push answers every item at its index. It copies what it keeps of the payloads.
	Push(ctx context.Context, tenant uuid.UUID, producerSub string, items []broker.PushItem) []broker.PushResult
	// Transact does all operations or, with an error of type *broker.Rollback, none.
	Transact(ctx context.Context, t broker.Transaction) ([]broker.OperationResult, error)
	// Cycle commits one step of a stream. It returns broker.ErrNotFound for what is not the tenant's.
	Cycle(ctx context.Context, c broker.Cycle) (broker.CycleAnswer, error)

	// Pop answers nil without an error when there is nothing; with Wait it parks first.
	Pop(ctx context.Context, request broker.PopRequest) (*broker.PopAnswer, error)
	// GiveBack returns an answer of which no byte was sent, at once and without charge.
	GiveBack(answer *broker.PopAnswer)
	// FilterVersion returns a text that changes with the filter of a pop's group. It needs no query.
	FilterVersion(request *broker.PopRequest) string
	// Ack answers every item at its index.
	Ack(ctx context.Context, tenant uuid.UUID, group string, items []broker.AckItem) []broker.AckResult
	// AdmitLargeResults fails unless acks may have results over jobinfo.LargeValueBytes.
	AdmitLargeResults(ctx context.Context) error
	// AckAndPop lets acks and a pop share a transaction. Its results are valid whatever becomes of the pop.
	AckAndPop(ctx context.Context, group string, items []broker.AckItem, request broker.PopRequest,
	) ([]broker.AckResult, *broker.PopAnswer, error)
	// ExtendJobs extends a lease, records the progress of its jobs, and finds those that were cancelled.
	ExtendJobs(ctx context.Context, tenant uuid.UUID, lease string, seconds int, progress []jobinfo.Progress,
	) (broker.ExtendResult, jobinfo.Renewal, error)

	// Fetch reads logs by offset; release must be called once the answer has been written.
	Fetch(ctx context.Context, request broker.FetchRequest) (answers []broker.Fetched, release func(), err error)
	// Changed lists the partitions of queues that have been written to.
	Changed(ctx context.Context, tenant uuid.UUID, entries []broker.ChangedEntry) (broker.Changes, error)
}

// Cluster is what this broker knows of the others.
type Cluster interface {
	// View counts the registered brokers as they were last known while the database does not answer.
	View() ClusterView
	// Leader is nil while there is none, as far as this broker knows.
	Leader() *Leader
	// Exchange is nil for a broker that talks to no other.
	Exchange() *Exchange
	Mesh() MeshStatus
	// Schema leaves out the queues if brief is set.
	Schema(ctx context.Context, brief bool) (*admin.SchemaStatus, error)
	LeaderControl
}

// Exchange is what this broker and its peers have told each other since it started.
type Exchange struct {
	Port int
	// Peers are the addresses of the others that are there. Alive counts them, Dead those that went without a word and are
	// still remembered.
	Peers []string
	Alive int
	Dead  int

	Sent     int64
	Received int64
	Dropped  int64
	// BadSignatures are packets that no key of this broker opens, BadHandshakes those of another cluster.
	BadSignatures int64
	BadHandshakes int64
}

// ClusterView is the answer of GET /api/v1/cluster. Members include this broker.
type ClusterView struct {
	Self       string
	ClusterID  string
	Members    []Member
	Leader     *Leader
	Registered int
	// IgnoresAPIKeys says that this broker has no authentication, although the cluster has API keys.
	IgnoresAPIKeys bool
}

// Member is one broker as this one sees it. State is alive, suspect, left or dead.
type Member struct {
	Name        string
	StartID     string
	State       string
	Version     string
	HTTP        string
	FrameMin    int
	FrameMax    int
	SchemaKnows int
	SchemaNeeds int
	Leader      bool
	Draining    bool
	// Kafka is the advertised address of the Kafka listener; empty unless one is open.
	Kafka string
}

// Leader is who does the background work.
type Leader struct {
	Name    string
	StartID string
	Epoch   int64
	Since   time.Time
	IsSelf  bool
}

// Health is how this broker is.
type Health interface {
	// Database returns an error if the broker cannot write to the database.
	Database(ctx context.Context) error
	Readiness() Readiness
}

// Readiness says whether this broker should get traffic, and if not, why: Code is a WG code where one applies.
type Readiness struct {
	Ready  bool
	Code   string
	Reason string
	// LacksDatabase is also set for a broker that stays in its load balancer during an outage.
	LacksDatabase bool
}
